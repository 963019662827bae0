//go:build e2e

package adapt_test

import (
	"context"
	"testing"
	"time"

	"github.com/pion/rtp"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// plain returns a publisher of one layer that ignores keyframe requests.
func plain() []*gatewaytest.Encoder {
	e := gatewaytest.FakeEncoder("", high, 2500)
	e.Deaf.Store(true)
	return []*gatewaytest.Encoder{e}
}

// derive adds a layer that is 30 ms behind the first encoder, until stop is called. Like a
// transcoder with a long group of pictures, it sends a keyframe first and then every 10 s.
func (w *simulation) derive(rid string, layer, kbps int) (stop func()) {
	e := gatewaytest.FakeEncoder(rid, layer, kbps)
	from, edit, n := time.Since(w.epoch), e.Edit, 0
	e.Late = 30*ms + time.Duration(layer+5)*37*time.Microsecond
	e.Edit = func(at time.Duration, f *recordingtest.Frame) {
		f.Data = nil
		if at < from {
			return
		}
		edit(at, f)
		if n%300 != 0 && n%60 == 0 { // make the keyframe an ordinary frame
			f.Data = f.Data[len(f.Data)*4/5:]
			f.Data[0] |= 1
		}
		n++
	}
	src := &source{actor: w.newActor(), packets: make(chan *rtp.Packet, 256), request: func() {}}
	src.track = must(w.tracks[0].Derive(sfu.TrackConfig{Codec: e.Clip.Codec, RID: rid}, src))
	ctx, stop := context.WithCancel(w.Context())
	w.wg.Go(func() {
		e.Run(ctx, w.epoch, src)
		close(src.packets)
	})
	return stop
}

func TestDerivedLayersAdapt(t *testing.T) {
	simulate(t, plain(), func(w *simulation) {
		good, weak := w.addViewer(constrained(5000)), w.addViewer(constrained(400))
		from := time.Now()
		sleep(500 * ms)
		w.derive("t360", middle, 700)
		w.derive("t180", low, 200)
		w.want("join", weak.watch(10*second), 2*second, 2*second, low)
		w.want("up", weak.watchOver(constrained(5000), 15*second), 12*second, 300*ms, low, high)
		w.want("the other viewer", good.player.Seen(from, time.Now()), second, 300*ms, high)
	})
}

func TestPausedViewerTakesNewLayer(t *testing.T) {
	for phase := range time.Duration(4) {
		simulate(t, plain(), func(w *simulation) {
			v := w.addViewer(constrained(500))
			v.watch(10*second + phase*1100*ms)
			if !v.reception().Paused {
				w.Fatalf("got %+v, want a pause", v.reception())
			}
			w.derive("t180", low, 200)
			w.want("a layer appears", v.watch(8*second), 3*second, 3*second, low)
		})
	}
}

// The viewer is back on its layer without having to find the limit of its link again.
func TestViewerReturnsToRestartedLayer(t *testing.T) {
	for _, outage := range []time.Duration{400 * ms, 5 * second} {
		simulate(t, plain(), func(w *simulation) {
			stop, v := w.derive("t180", low, 200), w.addViewer(constrained(500))
			v.watch(5 * second)
			stop()
			sleep(outage)
			w.derive("t180", low, 200)
			if seen := v.watch(8 * second); seen.Until(low) > 3*second || v.reception().RID != "t180" {
				w.Errorf("outage of %v: got the layers %v after %v, and %+v", outage, seen.Layers(), seen.Until(low), v.reception())
			}
		})
	}
}

// A viewer that is between two layers takes along the one that its link carries.
func TestResumeDuringSwitch(t *testing.T) {
	simulate(t, plain(), func(w *simulation) {
		stop, v := w.derive("t180", low, 200), w.addViewer(constrained(500))
		v.watch(5 * second)
		stop()
		sleep(50 * ms)
		from := v.Resume()
		w.derive("t180", low, 200)
		sleep(3 * second)
		if r := w.resumeViewer(from, constrained(500)).reception(); r.RID != "t180" {
			w.Errorf("got %+v from %+v, want t180", r, from)
		}
	})
}

func TestMovedViewerKeepsLayer(t *testing.T) {
	simulate(t, simulcast(), func(w *simulation) {
		old := w.addViewer(constrained(800))
		old.watch(10 * second)
		from := old.Resume()
		old.Close()
		v := w.resumeViewer(from, constrained(800))
		if r := v.reception(); r.RID != "m" || r.Estimate < 640_000 || r.Estimate > 880_000 {
			w.Errorf("got %+v from %+v", r, from)
		}
		w.want("moved", v.watch(10*second), 500*ms, 500*ms, middle)
		w.want("up", v.watchOver(constrained(5000), 12*second), 10*second, 300*ms, middle, high)

		for _, c := range []struct {
			name string
			from sfu.Resume
			want string
		}{
			{"another RID", sfu.Resume{Limited: true, RID: "gone", Rate: from.Rate}, "m"},
			{"paused", sfu.Resume{Limited: true, Estimate: 100_000}, "l"},
			{"pinned", sfu.Resume{Selection: sfu.Selection{RID: "l"}}, "l"},
			{"not limited", v.Resume(), "h"},
			{"nonsense", sfu.Resume{Limited: true, RID: "?", Rate: 1 << 62, Estimate: -1}, "h"},
		} {
			v := w.resumeViewer(c.from, constrained(5000))
			if seen := v.watch(second); v.reception().RID != c.want || len(seen.Layers()) != 1 {
				w.Errorf("%s: got %+v and the layers %v, want %q", c.name, v.reception(), seen.Layers(), c.want)
			}
			v.Close()
		}
	})
}

// A new publisher has no rungs at first, and its source overflows the link.
func TestWeakLinkTakesNewPublishersRung(t *testing.T) {
	for _, delay := range []time.Duration{600 * ms, 2500 * ms} {
		simulate(t, plain(), func(w *simulation) {
			w.derive("t180", low, 200)
			v := w.addViewer(constrained(500))
			v.watch(12 * second)
			w.publish(plain())
			sleep(100*ms + delay)
			w.derive("t360", middle, 700)
			w.derive("t180", low, 200)
			w.want("takeover", afterPause(v.watch(8*second)), 1500*ms, 1500*ms, low)
		})
	}
}
