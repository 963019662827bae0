//go:build e2e

package adapt_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/pion/rtp"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/rtc/egress/adapt"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// want checks the sequence of layers shown, the time until the last one, and the
// longest freeze.
func (w *simulation) want(what string, v gatewaytest.Viewing, within, freeze time.Duration, layers ...int) {
	w.Helper()
	until := v.Until(layers[len(layers)-1])
	w.Logf("%s: layers %v after %v, longest freeze %v", what, v.Layers(), until, v.Freeze())
	got := v.Layers()
	if len(got) == 3 && got[1] == middle && got[0] != got[2] && len(layers) == 2 {
		got = slices.Delete(got, 1, 2) // allow an intermediate step
	}
	if !slices.Equal(got, layers) || until > within || v.Freeze() > freeze {
		w.Errorf("want %v within %v, and %v at most", layers, within, freeze)
	}
}

// afterPause removes the single keyframes that a viewer gets until its video resumes.
func afterPause(v gatewaytest.Viewing) gatewaytest.Viewing {
	for len(v.Frames) > 1 && (v.Frames[1].Number != v.Frames[0].Number+1 || v.Frames[1].Layer != v.Frames[0].Layer) {
		v.Frames = v.Frames[1:]
	}
	return v
}

// isSendingKeyframe reports whether a regular keyframe of the encoders is on its way to the viewers.
func (w *simulation) isSendingKeyframe() bool { return time.Since(w.epoch)%(2*second) < 100*ms }

func TestDownAndUp(t *testing.T) {
	const longestFreeze = 800 * ms
	for _, c := range []struct {
		fast, slow    int
		queue, freeze time.Duration
		layer         int
	}{
		{5000, 800, 200 * ms, 500 * ms, middle},
		{3000, 500, 200 * ms, longestFreeze, low},
		{5000, 2200, 200 * ms, longestFreeze, middle},
		{5000, 800, 60 * ms, longestFreeze, middle},
		{5000, 800, 2 * second, longestFreeze, middle},
	} {
		for phase := range time.Duration(testwait.Size(1, 8)) { // vary the phase of keyframes and feedback
			t.Run(fmt.Sprint(c.fast, c.slow, c.queue), func(t *testing.T) {
				simulate(t, simulcast(), func(w *simulation) {
					link := constrained(c.slow)
					link.Queue = c.queue
					v := w.addViewer(constrained(c.fast))
					before, freeze := v.watch(5*second+phase*237*ms), c.freeze
					if w.isSendingKeyframe() { // it fills the queue alone, so no more of its layer arrives
						freeze = longestFreeze
					}
					down := v.watchOver(link, 20*second+phase*300*ms)
					down.Frames = append(before.Frames[len(before.Frames)-1:], down.Frames...) // what was on the screen
					w.want("down", down, 2*second+c.queue/2, freeze, high, c.layer)
					if r := v.reception(); r.Estimate < int64(c.slow)*800 || r.Estimate > int64(c.slow)*1100 || w.rooms.Stats().Lowered != 1 {
						w.Errorf("got %+v and %+v", r, w.rooms.Stats())
					}
					w.want("up", v.watchOver(constrained(c.fast), 12*second), 10*second, 300*ms, c.layer, high)
				})
			})
		}
	}
}

// None of these impairments causes a downgrade.
func TestNoFalseAlarm(t *testing.T) {
	for name, link := range map[string]gatewaytest.Impairment{
		"10 % loss":      {Delay: 25 * ms, Loss: 0.1},
		"20 % loss":      {Delay: 25 * ms, Loss: 0.2},
		"bursts of loss": {Delay: 25 * ms, BurstEnter: 0.0006, BurstLeave: 0.03},
		"a longer route": {Delay: 175 * ms, Loss: 0.05},
		"jitter":         {Delay: 45 * ms, Jitter: 20 * ms},
		"heavy jitter":   {Delay: 125 * ms, Jitter: 100 * ms},
		"stalls":         {Delay: 25 * ms, Stall: 200 * ms},
		"just enough":    constrained(2900),
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, simulcast(), func(w *simulation) {
				v := w.addViewer(constrained(0))
				v.watch(2 * second)
				w.want(name, v.watchOver(link, time.Duration(testwait.Size(20, 300))*second), 3*second, 5*second, high)
			})
		})
	}
}

func TestJitterHidesNeitherCongestionNorRecovery(t *testing.T) {
	jittery := func(kbps int) gatewaytest.Impairment {
		link := constrained(kbps)
		link.Delay, link.Jitter = 125*ms, 100*ms
		return link
	}
	simulate(t, simulcast(), func(w *simulation) {
		v := w.addViewer(jittery(0))
		v.watch(3 * second)
		for _, step := range []struct{ kbps, layer int }{{1000, middle}, {0, high}} {
			v.watchOver(jittery(step.kbps), 15*second)
			w.want(fmt.Sprint(step.kbps, " kbit/s"), v.watch(10*second), second, second, step.layer)
		}
	})
}

func TestRetransmissionsAreDoubledOnLossyLink(t *testing.T) {
	for kbps, twice := range map[int]bool{0: true, 800: false} {
		simulate(t, simulcast(), func(w *simulation) {
			link := constrained(kbps)
			link.Loss = 0.08
			v := w.addViewer(link)
			v.watch(5 * second)
			before := v.media.Stats()
			v.watch(10 * second)
			after := v.media.Stats()
			if nacks, sent := after.NACKs-before.NACKs, after.Retransmitted-before.Retransmitted; sent == 0 || sent > nacks*5/4 != twice {
				w.Errorf("%d kbit/s: got %d retransmissions for %d NACKs", kbps, sent, nacks)
			}
		})
	}
}

func TestJoinOnConstrainedLink(t *testing.T) {
	simulate(t, simulcast(), func(w *simulation) {
		v := w.addViewer(constrained(400))
		w.want("join", v.watch(10*second), 1500*ms, 1500*ms, low)
	})
}

// An unsaturated link is not probed, and its estimate does not exceed its traffic.
func TestApplicationLimited(t *testing.T) {
	simulate(t, simulcast()[:2], func(w *simulation) {
		v := w.addViewer(constrained(1_000_000))
		for v.watch(3 * second); len(v.watch(second).Frames) > 0 && v.audioPackets.Load() < 60*50; {
			if got := v.reception().Estimate; got < 450_000 || got > 750_000 || w.plane.Stats().Probes > 0 {
				w.Fatalf("the estimate is %d after %d probes", got, w.plane.Stats().Probes)
			}
		}
	})
}

func TestAudioOnlyFallback(t *testing.T) {
	for name, encoders := range map[string][]*gatewaytest.Encoder{"simulcast": simulcast(), "one layer": {gatewaytest.FakeEncoder("", high, 2500)}} {
		t.Run(name, func(t *testing.T) {
			simulate(t, encoders, func(w *simulation) {
				v := w.addViewer(constrained(5000))
				v.watch(3 * second)
				v.watchOver(constrained(100), 5*second)
				audioPackets := v.audioPackets.Load()
				if seen := v.watch(20 * second); len(seen.Frames) > 0 || v.audioPackets.Load()-audioPackets < 985 {
					w.Errorf("got %d frames and %d of 1000 packets of audio", len(seen.Frames), v.audioPackets.Load()-audioPackets)
				}
				if !v.reception().Paused || v.Diagnose(time.Now()) != sfu.PoorLink || w.rooms.Stats().Paused != 1 {
					w.Errorf("got %+v, %q", v.reception(), v.Diagnose(time.Now()))
				}
				w.want("back", afterPause(v.watchOver(constrained(5000), 12*second)), 10*second, 10*second, high)
				w.mu.Lock()
				defer w.mu.Unlock()
				off, on := w.events[len(w.events)-2], w.events[len(w.events)-1]
				if !off.Paused || off.Cause != "congestion" || on.Before != off.Layer || on.Paused || on.Cause != "recovered" {
					w.Errorf("got the events %+v", w.events)
				}
			})
		})
	}
}

// A layer that failed soon after its return is blocked for half a minute, unless the link has changed.
func TestWiderLinkEndsTheBlockOfALayer(t *testing.T) {
	simulate(t, simulcast(), func(w *simulation) {
		v := w.addViewer(constrained(1800))
		v.watch(5 * second)
		for range 2 {
			w.want("wide", v.watchOver(constrained(5000), 12*second), 10*second, second, middle, high)
			v.watchOver(constrained(1800), 5*second)
		}
	})
}

func TestPausedViewerGetsKeyframes(t *testing.T) {
	simulate(t, []*gatewaytest.Encoder{gatewaytest.FakeEncoder("", high, 2500)}, func(w *simulation) {
		v := w.addViewer(constrained(5000))
		v.watch(3 * second)
		v.watchOver(constrained(900), 5*second)
		audioPackets, requests := v.audioPackets.Load(), w.encoders[0].Requests.Load()
		seen := v.watch(20 * second)
		if len(seen.Frames) > 10 || seen.Freeze() > 2500*ms || !v.reception().Paused {
			w.Errorf("got %d frames, up to %v apart, and %+v, want a paused viewer with each keyframe", len(seen.Frames), seen.Freeze(), v.reception())
		}
		if heard := v.audioPackets.Load() - audioPackets; heard < 995 || w.encoders[0].Requests.Load() != requests {
			w.Errorf("got %d of 1000 packets of audio and %d keyframe requests, want all and none", heard, w.encoders[0].Requests.Load()-requests)
		}
		w.want("back", afterPause(v.watchOver(constrained(5000), 12*second)), 10*second, 10*second, high)
	})
}

// Low-rate video in a full queue is paused, because it displaces audio.
func TestLowRateVideoYieldsToAudio(t *testing.T) {
	var c adapt.Controller
	var d adapt.Decision
	for i := range time.Duration(40) {
		in := adapt.Input{Now: i * 100 * ms, Ladder: []adapt.Rung{{ID: 1, Rate: 43_000}}}
		in.Transport.All.Add(in.Now, in.Now+min(i*60, 240)*ms, 700) // 56 kbit/s
		if i > 4 {
			in.Transport.Lost = 2
		}
		d = c.Step(&in)
	}
	if !d.Paused() {
		t.Errorf("got %+v", d)
	}
}

func TestTemporalLayersDropBeforePause(t *testing.T) {
	e := gatewaytest.FakeEncoder("", middle, 500)
	encode, n := e.Edit, 0
	e.Edit = func(at time.Duration, f *recordingtest.Frame) { // every other frame is of temporal layer 1
		encode(at, f)
		if f.Data[0]&1 == 0 {
			n = 0
		}
		layer := byte(n%2)<<6 | 0x20
		n++
		f.Network = func(packets []*rtp.Packet) []*rtp.Packet {
			for i, p := range packets {
				p.Payload = append([]byte{0x80 | p.Payload[0]&0x10, 0x20, layer}, f.Data[i*len(f.Data)/len(packets):(i+1)*len(f.Data)/len(packets)]...)
			}
			return packets
		}
	}
	simulate(t, []*gatewaytest.Encoder{e}, func(w *simulation) {
		v := w.addViewer(constrained(2000))
		v.watch(3 * second)
		for _, c := range []struct{ kbps, fps, layers int }{{450, 15, 1}, {2000, 30, 0}} {
			v.watchOver(constrained(c.kbps), 8*second)
			if got := len(v.watch(10 * second).Frames); got < 10*c.fps-5 || got > 10*c.fps+5 || v.reception().Temporal != c.layers {
				w.Errorf("%d kbit/s: %d frames in 10 s, %+v", c.kbps, got, v.reception())
			}
		}
	})
}

// OBS ignores keyframe requests. The old layer stops anyway, so that audio gets
// through.
func TestPublisherIgnoresKeyframeRequests(t *testing.T) {
	simulate(t, simulcast(), func(w *simulation) {
		for _, e := range w.encoders {
			e.Deaf.Store(true)
		}
		v := w.addViewer(constrained(5000))
		v.watch(3700 * ms)
		audioPackets := v.audioPackets.Load()
		w.want("down", v.watchOver(constrained(800), 10*second), 2500*ms, 2500*ms, high, middle)
		if v.audioPackets.Load()-audioPackets < 470 {
			w.Errorf("%d of 500 packets of audio", v.audioPackets.Load()-audioPackets)
		}
	})
}

func TestPartition(t *testing.T) {
	simulate(t, simulcast(), func(w *simulation) {
		v := w.addViewer(constrained(5000))
		v.watch(2800 * ms)
		v.watchOver(gatewaytest.Impairment{Down: true}, 3*second)
		w.want("healed", v.watchOver(constrained(5000), 5*second), second, second, high)
	})
}

func TestWithoutTransportFeedback(t *testing.T) {
	simulate(t, simulcast(), func(w *simulation) {
		v := w.addViewer(constrained(5000), withoutTransportCC)
		v.watch(3 * second)
		seen := v.watchOver(constrained(1000), 2*time.Minute)
		if r := v.reception(); seen.Until(middle) > 4*second || len(seen.Layers()) > 8 || seen.Quality() < 1.7 || r.Feedback != adapt.Reports || r.Cause != "loss" {
			w.Errorf("got the layers %v, %.2f in the mean, and %+v", seen.Layers(), seen.Quality(), r)
		}
		w.want("up", v.watchOver(constrained(5000), 65*second), 65*second, 300*ms, middle, high)
	})
}

func TestSelectionAndSizeHint(t *testing.T) {
	simulate(t, simulcast(), func(w *simulation) {
		demand := func(want string) {
			w.Helper()
			if got, needed := w.claim.Demand(); got != want || needed != (want != "") {
				w.Errorf("the demand is %q, want %q", got, want)
			}
		}
		demand("")
		v := w.addViewer(constrained(5000))
		v.watch(2 * second)
		demand("h")
		must(0, v.Select(sfu.Selection{MaxWidth: 320}))
		w.want("hint", v.watch(3*second), second, 100*ms, high, middle)
		demand("m")
		w.want("below the hint", v.watchOver(constrained(350), 10*second), 2*second, 800*ms, middle, low)
		demand("m")
		w.want("not above it", v.watchOver(constrained(5000), 20*second), 10*second, 200*ms, low, middle)

		must(0, v.Select(sfu.Selection{RID: "h"}))
		v.watchOver(constrained(350), 8*second)
		if r := v.reception(); r.RID != "h" || r.Auto || r.Cause != sfu.CauseSelected {
			w.Errorf("pinned: got %+v", r)
		}
		must(0, v.Select(sfu.Selection{}))
		v.watch(4 * second)
		w.want("automatic again", v.watch(5*second), second, 300*ms, low)
		v.Close()
		if w.rooms.Stats().Lowered != 0 {
			w.Errorf("got %+v", w.rooms.Stats())
		}
	})
}

func TestLayersStopAndResume(t *testing.T) {
	simulate(t, simulcast(), func(w *simulation) {
		v, wide := w.addViewer(constrained(900)), w.addViewer(constrained(0))
		v.watch(5*second + 5*ms) // between frames, so that one is in flight
		w.encoders[middle].Off.Store(true)
		w.want("its layer ends", v.watch(5*second), second, second, middle, low)
		w.encoders[middle].Off.Store(false)
		w.want("and is back", v.watch(10*second), 8*second, 300*ms, low, middle)
		w.encoders[high].Off.Store(true)
		w.want("the best one ends", wide.watch(5*second), second, second, high, middle)
		w.encoders[high].Off.Store(false)
		w.want("the best one resumes but does not fit", v.watch(10*second), second, 300*ms, middle)
		w.publish(simulcast())
		if seen := v.watch(15 * second); slices.Contains(seen.Layers(), high) || seen.Freeze() > second || v.reception().RID != "m" {
			w.Errorf("another publisher: layers %v, a freeze of %v", seen.Layers(), seen.Freeze())
		}
	})
}

// Video stays in sync with audio across many layer changes.
func TestManyChanges(t *testing.T) {
	simulate(t, simulcast(), func(w *simulation) {
		v := w.addViewer(constrained(0))
		v.watch(2 * second)
		changes, from := testwait.Size(60, 1000), time.Now()
		for i := range changes {
			pinned(w.encoders[i%3].RID)(v)
			sleep(211 * ms)
		}
		seen := v.player.Seen(from, time.Now())
		var skew time.Duration
		for _, f := range seen.Frames {
			first := seen.Frames[0]
			skew = max(skew, (time.Duration(int32(f.Timestamp-first.Timestamp)-int32(3000*(f.Number-first.Number))) * second / 90000).Abs())
		}
		w.Logf("%d changes, longest freeze %v, timestamps %v off at most", len(seen.Layers())-1, seen.Freeze(), skew)
		if len(seen.Layers()) < changes*9/10 || seen.Freeze() > 70*ms || skew >= 40*ms {
			w.Fail()
		}
	})
}

// A viewer repeats its NACKs while the retransmissions are queued. Answering them all would
// keep the queue full on a link that carries the layer.
func TestRetransmissionsDoNotFillTheQueue(t *testing.T) {
	simulate(t, simulcast()[:2], func(w *simulation) {
		v := w.addViewer(constrained(700), pinned("m"))
		v.watch(6200 * ms)
		v.watchOver(constrained(100), 400*ms)
		before := v.down.Counts().Overflowed
		seen := v.watchOver(constrained(700), 5*second)
		if dropped := v.down.Counts().Overflowed - before; dropped > 75 || seen.Freeze() > second {
			w.Errorf("got %d packets dropped and a freeze of %v, want at most 75 and 1s", dropped, seen.Freeze())
		}
	})
}

// A link that has a standing queue is not probed until the queue has drained.
func TestFullLinkIsNotProbed(t *testing.T) {
	var c adapt.Controller
	ladder := []adapt.Rung{{ID: 1, Rate: 2_500_000}, {ID: 2, Rate: 500_000}}
	c.Step(&adapt.Input{Ladder: ladder, Start: adapt.Start{Rung: ladder[1], Estimate: 600_000}})
	for now := 100 * ms; now <= 4500*ms; now += 100 * ms {
		in, queue := adapt.Input{Now: now, Ladder: ladder}, time.Duration(0)
		if now > second && now <= 4*second {
			queue = 60 * ms
		}
		in.Transport.All.Add(now, now+queue, 6250)
		if d := c.Step(&in); d.Probe.Rate > 0 != (now == 4500*ms) {
			t.Fatalf("at %v: got %+v", now, d)
		}
	}
}
