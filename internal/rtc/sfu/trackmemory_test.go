package sfu

import (
	"encoding/binary"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/internal/base/memory"
)

// chargeCamera charges the camera's video to a ledger of 40 MiB, and returns its publisher's account.
func chargeCamera(t *testing.T, c *testCamera) *memory.Account {
	t.Helper()
	limits := func() memory.Limits { return memory.Limits{Total: 80 << 20, Process: 80 << 20} }
	ledger := memory.New(memory.Config{Limits: limits, Log: nopLog()})
	go ledger.Run(t.Context())
	publisher := ledger.Open(memory.Owner{Room: "r"}, memory.Sessions)
	c.video.claim.cfg.Memory = publisher
	c.video.openAccount()
	c.video.account.OnShrink(c.video.shrink)
	return publisher
}

// wantExplained compares the charge for the camera's video with the heap that dropping it frees.
func wantExplained(t *testing.T, c *testCamera) {
	t.Helper()
	with, charged := liveHeap(), int(c.video.account.Size())
	c.video.account.Close()
	c.video.claim.running.Store(&[]*Track{})
	c.video = nil
	if held := with - liveHeap(); held > charged*5/4 || charged > held*5/4+2*trackOverhead {
		t.Errorf("got %d KiB charged for %d KiB of heap", charged>>10, held>>10)
	}
}

func TestTrackChargesItsPackets(t *testing.T) {
	for _, c := range []struct{ perFrame, keyInterval int }{{2, 60}, {40, 180}, {40, 0}} {
		synctest.Test(t, func(t *testing.T) {
			cam := newTestCamera(t, c.perFrame, c.keyInterval)
			chargeCamera(t, cam)
			cam.run(11 * time.Second)
			wantExplained(t, cam)
		})
	}
}

// A publisher that chooses its sequence numbers could keep one packet of each slab in the ring.
func TestSkippedNumbersKeepNoSlabs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cam := newTestCamera(t, 1, 0)
		chargeCamera(t, cam)
		cam.buf[12], cam.buf[13] = 0, 1
		var seq uint16
		send := func(step uint16) {
			seq += step
			binary.BigEndian.PutUint16(cam.buf[2:], seq)
			cam.video.receive(cam.buf, time.Now())
		}
		for range 300 {
			for range 14 {
				send(videoRing)
			}
			send(1)
		}
		wantExplained(t, cam)
	})
}

func TestIdleTrackGivesUpItsCache(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cam := newTestCamera(t, 40, 300)
		publisher := chargeCamera(t, cam)
		cam.run(9 * time.Second)
		time.Sleep(time.Minute)
		if got := cam.video.account.Size(); got < 10<<20 {
			t.Fatalf("got %d KiB while there is enough memory, want the whole cache", got>>10)
		}
		publisher.Set(35 << 20)
		time.Sleep(time.Second)
		if got := cam.video.account.Size(); got > 256<<10 {
			t.Errorf("got %d KiB, want only the last frame", got>>10)
		}

		publisher.Set(0)
		cam.run(15 * time.Second)
		if cam.video.cache.keyframe() == nil {
			t.Error("the cache stays empty although there is enough memory again")
		}
	})
}
