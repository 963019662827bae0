package dvr

import (
	"context"
	"encoding/json"
	"log/slog"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/internal/base/retry"
)

// announcer keeps this node's holderRecord up to date.
type announcer struct {
	node      *node.Node
	inventory *diskInventory
	writers   *writers
	uploader  *uploader // nil without a store
	log       *slog.Logger

	written time.Time // belongs to run
}

// run announces until ctx is done.
func (a *announcer) run(ctx context.Context) {
	for a.node.Clustered() && retry.Sleep(ctx, holderInterval) == nil {
		if err := a.announce(ctx); err != nil {
			a.log.Debug("the cluster was not told which DVR video this node holds, will retry", "err", err)
		}
	}
}

func (a *announcer) announce(ctx context.Context) error {
	registry := a.node.Registry
	if self := registry.Self(); self.Incarnation == 0 || self.State == cluster.Dead {
		return nil
	}
	e, exists := registry.Entry(holderTable, a.node.ID)
	held, err := a.held(ctx)
	switch stored := parseHolderRecord(e); {
	case len(held.Series) == 0 && exists && err == nil:
		return registry.DeleteEntry(ctx, cluster.Request{}, holderTable, a.node.ID)
	case len(held.Series) == 0:
		return err
	case exists && stored.covers(held) && (err != nil || held.covers(stored) || time.Since(a.written) < holderRenewal):
		return err
	}
	whole := holderRecord{held.Voter, map[string]period{}}
	for _, p := range held.Series {
		whole.add(allSeries, p)
	}
	value, _ := json.Marshal(held) // strings and numbers always encode
	if len(value) > maxHolderRecord {
		value, _ = json.Marshal(whole)
	}
	a.written = time.Now()
	// Readers apply the room's keep, which may be raised while this node is away.
	expires := max(whole.periodOf(allSeries).To, millisOf(a.written)).add(retained(longestKeep)).time()
	_, err = registry.PutEntry(ctx, cluster.Request{}, cluster.Entry{Table: holderTable, Key: a.node.ID, Value: value, Expires: expires})
	return err
}

// held returns what only this node has. With an error, it lacks the folders that could not be read.
func (a *announcer) held(ctx context.Context) (holderRecord, error) {
	r := holderRecord{a.node.Registry.Self().Voter, map[string]period{}}
	now := millisOf(time.Now().Truncate(holderRenewal))
	for s := range a.writers.openBytes() { // first, because its chunk may be closed meanwhile
		// The period has the open chunk, the one that is being uploaded, and all until the next renewal.
		r.add(s.seriesName(), period{now.add(-2 * chunkLength), now.add(2 * holderRenewal)})
	}
	if a.uploader != nil && !a.uploader.isPending() {
		return r, nil
	}
	inv, err := a.inventory.read(ctx)
	for f, batches := range inv {
		for _, b := range batches {
			r.add(f.seriesName(), period{b.oldest.from, max(b.newest.to, b.newest.last+1)})
		}
	}
	return r, err
}

// withdraw tells the cluster that a stopping node has left everything in the store, if it has.
func (s *Service) withdraw(ctx context.Context) {
	if s.Pending() > 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, holderInterval)
	defer cancel()
	_ = s.ForgetNode(ctx, s.node.ID) // otherwise its last minutes count as unreachable
}
