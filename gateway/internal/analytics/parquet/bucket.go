package parquet

import (
	"context"
	"time"

	"github.com/sluicemedia/sluice/internal/base/objectstore"
)

// An upload gets a few attempts in quick succession, because the first may only reveal the
// bucket's region or that the server rejects checksums. The Exporter handles longer outages.
const (
	uploadAttempts   = 3
	uploadRetryDelay = 20 * time.Millisecond
)

// bucket is a destination in S3. It may share its prefix with recordings: it deletes only
// its own test object, and no key of a recording contains the "=" of a partition.
type bucket struct{ store *objectstore.Store }

func (b bucket) put(ctx context.Context, key, file string) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var failures int
	var failure error
	_, err := b.store.Put(ctx, objectstore.Upload{
		Key: key, File: file, Type: "application/vnd.apache.parquet",
		Trouble: func(err error, _ time.Duration) {
			failures++
			if failures == uploadAttempts {
				failure = err
				cancel()
			}
		},
	})
	if failure != nil {
		return failure
	}
	return err
}

func (b bucket) check(ctx context.Context) error { return b.store.Check(ctx) }

func (b bucket) close() { b.store.Close() }
