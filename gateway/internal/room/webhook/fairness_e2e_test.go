//go:build e2e

package webhook_test

import (
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/sluicemedia/sluice/internal/base/diskspace"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testenv"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// On a small disk, floods for several endpoints leave the registry's reserve and the events
// of other rooms, and the file shrinks once it is delivered.
func TestFloodLeavesTheReserve(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		dir := testenv.SmallDisk(t, "80m")
		r := newReceiver(t)
		r.overlap = true
		r.respondWith(status(http.StatusServiceUnavailable))
		cfg := fastConfig(t, r.server.URL+"/a", r.server.URL+"/b")
		cfg.Path = filepath.Join(dir, "webhooks.db")
		o := open(t, cfg)
		o.Put(event("quiet", 1))
		for n := 1; n <= 300; n++ {
			o.Put(paddedEvent("loud", n, 40<<10))
			if n%20 == 0 {
				syncOutbox(t, o)
			}
		}
		if free, _ := diskspace.Free(dir); free < diskspace.Reserve {
			t.Errorf("got %d MiB free, want at least %d", free>>20, diskspace.Reserve>>20)
		}
		o.Put(event("quiet", 2))
		wantQuietRoom(t, r, o, 2)
		testwait.Eventually(t, "the file shrinks", func() bool {
			info, err := os.Stat(cfg.Path)
			return err == nil && info.Size() < 4<<20
		})
	})
}
