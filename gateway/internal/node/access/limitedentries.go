package access

import (
	"context"
	"errors"

	"github.com/sluicemedia/sluice/cluster"
)

// putWithinLimit stores a new entry. If limit older entries share its key's prefix, it deletes the
// entry again and returns errFull. Concurrent requests on any node all pass a count that precedes
// their writes, but they agree on the order of revisions.
func putWithinLimit(ctx context.Context, registry *cluster.Node, entry cluster.Entry, prefix string, limit int, errFull error) error {
	ctx = context.WithoutCancel(ctx) // a client that disconnects must not skip the count
	stored, err := registry.PutEntry(ctx, cluster.Request{}, entry)
	if err != nil {
		return err
	}
	older := 0
	for _, other := range registry.Entries(entry.Table, prefix, "", 0) {
		if other.Revision < stored.Revision {
			older++
		}
	}
	if older < limit {
		return nil
	}
	if err := registry.DeleteEntry(ctx, cluster.Request{}, entry.Table, entry.Key); err != nil && !errors.Is(err, cluster.ErrNotFound) {
		return err
	}
	return errFull
}
