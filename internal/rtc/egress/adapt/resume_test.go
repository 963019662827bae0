//go:build e2e

package adapt_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// A static screen share sends frames rarely, or only on request.
func TestPauseEndsOnStaticScreen(t *testing.T) {
	for name, c := range map[string]struct {
		encoders []*gatewaytest.Encoder
		every    int // frames
	}{
		"every 2 s":             {[]*gatewaytest.Encoder{gatewaytest.FakeEncoder("", middle, 500)}, 60},
		"on request":            {[]*gatewaytest.Encoder{gatewaytest.FakeEncoder("", middle, 500)}, 1e6},
		"simulcast, every 2 s":  {simulcast()[:2], 60},
		"simulcast, on request": {simulcast()[:2], 1e6},
	} {
		t.Run(name, func(t *testing.T) {
			var still atomic.Bool
			for _, e := range c.encoders {
				encode, n, answered := e.Edit, 0, int64(0)
				e.Edit = func(at time.Duration, f *recordingtest.Frame) {
					f.Data = nil
					n++
					if !still.Load() || n%c.every == 0 || e.Requests.Load() > answered {
						answered = e.Requests.Load()
						encode(at, f)
					}
				}
			}
			simulate(t, c.encoders, func(w *simulation) {
				v := w.addViewer(constrained(5000))
				v.watch(3 * second)
				v.watchOver(constrained(100), 8*second)
				if !v.reception().Paused {
					w.Fatalf("got %+v", v.reception())
				}
				still.Store(true)
				from := time.Now()
				v.watch(2 * second)
				v.watchOver(constrained(5000), 70*second)
				if seen := v.player.Seen(from, time.Now()); len(seen.Frames) == 0 || v.reception().Paused {
					w.Errorf("got %d frames and %+v", len(seen.Frames), v.reception())
				}
			})
		})
	}
}

func TestMuteWhileAwaitingKeyframe(t *testing.T) {
	simulate(t, simulcast(), func(w *simulation) {
		for _, e := range w.encoders {
			e.Deaf.Store(true)
		}
		v := w.addViewer(constrained(5000))
		v.watch(3800 * ms)
		v.watchOver(constrained(800), 1200*ms)
		if w.rooms.Stats().Lowered != 1 || v.reception().RID != "h" {
			w.Fatalf("got %+v and %+v", v.reception(), w.rooms.Stats())
		}
		must(w.rooms.Mute("demo", "main", sfu.Muted{Video: true}))
		v.watch(3300 * ms)
		must(w.rooms.Mute("demo", "main", sfu.Muted{Audio: true, Video: true})) // forces a ladder lookup
		must(w.rooms.Mute("demo", "main", sfu.Muted{}))
		if got := w.rooms.Stats(); got.Lowered != 1 {
			w.Errorf("got %+v", got)
		}
		w.want("unmuted", v.watch(6*second), 2500*ms, 2500*ms, middle)
	})
}
