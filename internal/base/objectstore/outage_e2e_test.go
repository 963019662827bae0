//go:build e2e

package objectstore_test

import (
	"context"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/base/objectstore"
	"github.com/sluicemedia/sluice/internal/base/objectstore/storetest"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// TestE2EStoreDown takes the server away during the second of three parts: for a second,
// or with SLUICE_LONG for ten minutes and with the default backoff.
func TestE2EStoreDown(t *testing.T) {
	r := newFixture(t, partSize+twoParts)
	outage, cfg, defaults := testwait.Size(time.Second, 10*time.Minute), r.cfg, objectstore.DefaultConfig()
	cfg.MinWait, cfg.MaxWait = testwait.Size(cfg.MinWait, defaults.MinWait), testwait.Size(100*time.Millisecond, defaults.MaxWait)
	r.Inject(func(q storetest.Request) storetest.Fault {
		if q.Op != storetest.UploadPart || q.N != 2 {
			return storetest.Pass
		}
		r.Down()
		return storetest.Stall
	})
	var back time.Time
	failures := 0
	r.upload.Trouble = func(err error, next time.Duration) {
		failures++
		if failures == 1 {
			back = time.Now().Add(outage)
			time.AfterFunc(outage, r.Up)
		}
		if refused(err) || next > cfg.MaxWait {
			t.Errorf("got %v and a wait of %v, want a transient error and at most %v", err, next, cfg.MaxWait)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), outage+cfg.MaxWait+time.Minute)
	defer cancel()
	o, err := open(t, cfg).Put(ctx, r.upload)
	must(t, err)
	late := time.Since(back)
	if late < 0 {
		t.Errorf("the upload ended %v before the outage did", -late)
	}
	r.verify(o)
	r.wantCount(storetest.UploadPart, 4)
	t.Logf("R9: down for %v: %d failed attempts, done %v after the outage, %d requests for 3 parts, SHA-256 equal, no orphan uploads",
		outage, failures, late.Round(time.Millisecond), r.Count(storetest.UploadPart))
}
