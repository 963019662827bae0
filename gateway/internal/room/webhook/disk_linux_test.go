package webhook_test

import (
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/room/webhook"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testenv"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// While the disk is full, events wait in memory, Put does not block, and events that do
// not fit are counted. The rest arrive in order once there is space.
func TestDiskFull(t *testing.T) {
	sim.Run(t, func(t *testing.T) {
		r := newReceiver(t)
		r.respondWith(status(http.StatusServiceUnavailable))
		dir := testenv.SmallDisk(t, "2m")
		cfg := fastConfig(t, r.server.URL)
		cfg.Path, cfg.MaxQueue = filepath.Join(dir, "webhooks.db"), 200*1024
		o := open(t, cfg)
		o.Put(event("a", 1))
		if err := o.Sync(t.Context()); err != nil {
			t.Fatal(err)
		}
		filler := filepath.Join(dir, "filler")
		fill(t, filler)
		n := 1
		testwait.Eventually(t, "writes fail and the queue is full", func() bool {
			for range 100 {
				if o.Stats().Lost > 0 {
					return true
				}
				n++
				start := time.Now()
				o.Put(event("a", n))
				if took := time.Since(start); took > time.Second {
					t.Fatalf("Put took %v", took)
				}
			}
			return false
		})
		kept := n - int(o.Stats().Lost)
		testwait.Eventually(t, "failed writes are counted", func() bool { return o.Stats().FailedWrites > 1 })
		if err := os.Remove(filler); err != nil {
			t.Fatal(err)
		}
		if err := o.Sync(t.Context()); err != nil {
			t.Fatal(err)
		}
		r.respondWith(nil)
		testwait.Eventually(t, "the queued events arrive", func() bool { return endpointStatus(t, o).Backlog == 0 && r.acceptedCount() == kept })
		if got := r.checkOrder()["a"]; got != kept {
			t.Errorf("the last is %d, want %d", got, kept)
		}
		t.Logf("%d kept, %d lost, %d writes failed", kept, o.Stats().Lost, o.Stats().FailedWrites)
	})
}

// fill uses up all space on a disk.
func fill(t *testing.T, path string) {
	t.Helper()
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	for size := 64 << 10; size > 0; size /= 2 {
		for err = nil; err == nil; {
			_, err = f.Write(make([]byte, size))
		}
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
}

// Close does not wait for a full disk.
func TestStopWithAFullDisk(t *testing.T) {
	sim.Run(t, func(t *testing.T) {
		r := newReceiver(t)
		dir := testenv.SmallDisk(t, "1m")
		cfg := fastConfig(t, r.server.URL)
		cfg.Path, cfg.Recover = filepath.Join(dir, "webhooks.db"), time.Hour
		r.respondWith(status(http.StatusServiceUnavailable))
		o, err := webhook.Open(cfg)
		if err != nil {
			t.Fatal(err)
		}
		fill(t, filepath.Join(dir, "filler"))
		for n := 1; o.Stats().FailedWrites == 0; n++ {
			o.Put(event("a", n))
			time.Sleep(cfg.Gather)
		}
		start := time.Now()
		if err := o.Close(); err != nil {
			t.Error(err)
		}
		if took := time.Since(start); took > 5*time.Second {
			t.Errorf("Close took %v", took)
		}
		if o.Stats().Lost == 0 {
			t.Error("the events in memory were not counted as lost")
		}
	})
}
