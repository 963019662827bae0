//go:build e2e && long

package adapt_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// Earlier changes of a link do not slow the reaction to later ones.
func TestRepeatedLinkChanges(t *testing.T) {
	simulate(t, simulcast(), func(w *simulation) {
		v := w.addViewer(constrained(5000))
		v.watch(6 * second)
		for range 3 {
			w.want("down", v.watchOver(constrained(800), 10300*ms), 2*second, 500*ms, high, middle)
			w.want("up", v.watchOver(constrained(5000), 12*second), 10*second, 500*ms, middle, high)
		}
		w.want("still enough", v.watchOver(constrained(3000), 5*second), second, 500*ms, high)
		w.want("far down", v.watchOver(constrained(500), 63*second), 2*second, 800*ms, high, low)
		w.want("far up", v.watchOver(constrained(3000), 12*second), 10*second, 500*ms, low, high)
	})
}

// Loss without queueing is repaired, and causes no layer switch.
func TestLossIsRepaired(t *testing.T) {
	// A browser counts a freeze if a frame is 150 ms late (freezeCount in W3C webrtc-stats).
	const minFreeze, maxFreezes = second/30 + 150*ms, 4
	simulate(t, simulcast(), func(w *simulation) {
		v := w.addViewer(constrained(0))
		v.watch(6 * second)
		for _, link := range []gatewaytest.Impairment{{Loss: 0.01}, {Loss: 0.05}, {Loss: 0.1}, {BurstEnter: 0.0006, BurstLeave: 0.03}} {
			link.Delay = 25 * ms
			what, seen := fmt.Sprintf("loss %v, bursts %v", link.Loss, link.BurstEnter), v.watchOver(link, time.Minute)
			w.want(what, seen, second, 700*ms, high)
			if link.BurstEnter > 0 {
				continue // a browser's jitter buffer hides some of these freezes; see TestE2EBurstLossFigures
			}
			freezes := 0
			for i := 1; i < len(seen.Frames); i++ {
				if seen.Frames[i].At.Sub(seen.Frames[i-1].At) > minFreeze {
					freezes++
				}
			}
			if freezes > maxFreezes {
				w.Errorf("%s: got %d freezes in a minute, want at most %d", what, freezes, maxFreezes)
			}
		}
	})
}

// encoderWithGOP returns an encoder of 800 kbit/s that sends a keyframe every gop frames, and none on request.
func encoderWithGOP(gop int) *gatewaytest.Encoder {
	e := gatewaytest.FakeEncoder("", middle, 800)
	e.Deaf.Store(true)
	encode := e.Edit
	var key, delta recordingtest.Frame
	encode(0, &key)
	encode(0, &delta)
	e.Edit = func(_ time.Duration, f *recordingtest.Frame) {
		f.Data = delta.Data
		if e.Sent()%gop == 0 {
			f.Data = key.Data
		}
	}
	return e
}

// The keyframe cache, which is sent faster than real time, is not mistaken for congestion.
func TestBacklogIsNotCongestion(t *testing.T) {
	for _, gop := range []int{30, 60, 120, 300} {
		for _, link := range []gatewaytest.Impairment{constrained(3000), {}} {
			e := encoderWithGOP(gop)
			simulate(t, []*gatewaytest.Encoder{e}, func(w *simulation) {
				for e.Sent()%gop != gop/2 {
					sleep(10 * ms)
				}
				seen := w.addViewer(link).watch(6 * second)
				if len(seen.Frames) < 150 {
					w.Fatalf("GOP %d, %d bit/s: got %d frames, want 150", gop, link.Rate, len(seen.Frames))
				}
				took, changes := seen.Frames[0].At.Sub(seen.From), w.rooms.Stats().Changes
				if took > second || slices.Max(changes[:]) > 0 {
					w.Errorf("GOP %d, %d bit/s: got the first frame after %v and the changes %v, want at most 1s and none", gop, link.Rate, took, changes)
				}
			})
		}
	}
}

// p99Delay returns the 99th percentile of the time from the encoder to the viewers' screens in the
// next d. The viewers must show 98 % of the best layer's frames.
func (w *simulation) p99Delay(viewers []*viewer, d time.Duration) time.Duration {
	w.Helper()
	from := time.Now()
	sleep(d)
	var delays []time.Duration
	for _, v := range viewers {
		for _, f := range v.player.Seen(from, time.Now()).Frames {
			if f.Layer == high {
				delays = append(delays, f.At.Sub(w.epoch)-time.Duration(f.Number)*second/30)
			}
		}
	}
	if sent := len(viewers) * int(30*d/second); 100*len(delays) < 98*sent {
		w.Fatalf("got %d of %d frames of the best layer, want 98 %%", len(delays), sent)
	}
	slices.Sort(delays)
	return delays[len(delays)*99/100]
}

// Viewers on bad links do not affect the others, and keyframe requests are merged.
func TestBadLinksAreIsolated(t *testing.T) {
	simulate(t, simulcast(), func(w *simulation) {
		var healthy []*viewer
		for range 8 {
			healthy = append(healthy, w.addViewer(constrained(0)))
		}
		bad := []*viewer{w.addViewer(constrained(0)), w.addViewer(constrained(0))}
		sleep(2 * second)
		without := w.p99Delay(healthy, 4*second)
		for i, v := range bad {
			v.set(gatewaytest.BadLink(uint64(i))[0].Impairment)
		}
		if with := w.p99Delay(healthy, 15*second); with > without+5*ms {
			w.Errorf("got a p99 delay of %v beside bad links, want within 5 ms of %v", with, without)
		}
		if stats := w.rooms.Stats(); stats.Lowered+stats.Paused != 2 {
			w.Errorf("got %+v, want the two viewers on bad links lowered or paused", stats)
		}

		before := w.encoders[high].Requests.Load()
		for _, v := range healthy {
			v.media.RequestKeyframe()
			script.awaitTurn()
		}
		sleep(second)
		if got := w.encoders[high].Requests.Load() - before; got < 1 || got > 2 {
			w.Errorf("got %d keyframe requests at the publisher in a second, want 1 or 2", got)
		}
	})
}
