//go:build e2e

package fidelity

import (
	"flag"
	"fmt"
	"log/slog"
	"net/netip"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

var healthSeeds = flag.String("health-seeds", "0-39"+testwait.Size("", ",+500"), "the seeds of TestHealthOfSeeds, which skips those with an incident")

var healthProtocols = []string{whipProtocol, bridge.RTMP, bridge.SRT, bridge.RTSP}

const faultFrom, faultTo = 10 * time.Second, 37 * time.Second

type healthReport struct {
	Verdict, Cause string
	Encoder        struct {
		Video struct {
			KeyframeInterval int `json:"keyframe_interval_ms"`
		}
		Audio struct{ Codec string }
	}
	History struct {
		GapMS []int `json:"gap_ms"`
		Loss  []float64
	}
}

// healthBed is a node whose load and viewers' links a test controls.
type healthBed struct {
	*world
	load  *fixture.FakeLoad
	links []*gatewaytest.UDPRelay // of the viewers
}

// behavior is what differs from a steady stream on good links.
type behavior struct {
	sendTime func(*frame) (at time.Duration, isSent bool) // nil for all frames on time
	slow     slowPeriod
	viewers  int
	set      func(b *healthBed, isOn bool) // called at faultFrom and faultTo; may be nil

	verdict, cause string
}

// intoPause returns the time since the last pause began, and whether it lasts. It takes 1.5 s of every 4.5 s.
func intoPause(at time.Duration) (into time.Duration, isPaused bool) {
	into = (at - faultFrom) % (4500 * time.Millisecond)
	return into, at >= faultFrom && at < faultTo && into < 1500*time.Millisecond
}

func impairLinks(count int) func(*healthBed, bool) {
	return func(b *healthBed, isOn bool) {
		for _, link := range b.links[:count] {
			link.Downlink(gatewaytest.Impairment{Loss: map[bool]float64{true: 0.2}[isOn]})
		}
	}
}

var faults = map[string]behavior{
	"pauses and catches up": {verdict: "encoder", cause: "publisher-gaps", viewers: 1, sendTime: func(f *frame) (time.Duration, bool) {
		if into, isPaused := intoPause(f.dts); isPaused {
			return f.dts - into + 1500*time.Millisecond, true
		}
		return f.dts, true
	}},
	"pauses and skips": {verdict: "encoder", cause: "publisher-gaps", sendTime: func(f *frame) (time.Duration, bool) {
		_, isPaused := intoPause(f.dts)
		return f.dts, !isPaused
	}},
	"stalls briefly and often": {verdict: "encoder", cause: "publisher-gaps", sendTime: func(f *frame) (time.Duration, bool) {
		if into := f.dts % (1500 * time.Millisecond); f.dts >= faultFrom && f.dts < faultTo && into < 400*time.Millisecond {
			return f.dts - into + 400*time.Millisecond, true
		}
		return f.dts, true
	}},
	"drops frames up to a keyframe": {verdict: "encoder", cause: "publisher-gaps", viewers: 1, sendTime: func(f *frame) (time.Duration, bool) {
		return f.dts, f.kind == audio || f.key || f.dts < faultFrom || f.dts >= faultTo || f.dts%(2*time.Second) < 600*time.Millisecond
	}},
	"drops frames": {verdict: "encoder", cause: "publisher-gaps", viewers: 1, sendTime: func(f *frame) (time.Duration, bool) {
		into := f.dts % (2 * time.Second)
		return f.dts, f.kind == audio || f.dts < faultFrom || f.dts >= faultTo || into < 300*time.Millisecond || into > 1700*time.Millisecond
	}},
	"too slow": {verdict: "encoder", cause: "publisher-slow", sendTime: func(f *frame) (time.Duration, bool) {
		return f.dts + min(max(f.dts-faultFrom, 0), (faultTo-faultFrom)*4/5)/4, true
	}},
	"loses packets": {verdict: "encoder", cause: "publisher-loss", viewers: 1, set: func(b *healthBed, isOn bool) { b.isLossy = isOn }},
	"overloaded node": {verdict: "node", viewers: 1, set: func(b *healthBed, isOn bool) {
		b.load.Percent.Store(map[bool]int64{true: 100}[isOn])
	}},
	"one viewer": {verdict: "viewers", viewers: 4, set: impairLinks(1)},
	"a viewer's dropouts": {verdict: "viewers", viewers: 2, set: func(b *healthBed, isOn bool) {
		b.running.Go(func() {
			for i := 0; isOn && i < 6; i++ {
				b.links[0].Down.Set(gatewaytest.Impairment{Down: true})
				time.Sleep(1200 * time.Millisecond)
				b.links[0].Down.Set(gatewaytest.Impairment{})
				time.Sleep(3800 * time.Millisecond)
			}
		})
	}},
	"most viewers": {verdict: "viewers", viewers: 4, set: impairLinks(3)},
	"pauses once": {verdict: "good", sendTime: func(f *frame) (time.Duration, bool) {
		return f.dts, f.dts < faultFrom || f.dts > faultFrom+1500*time.Millisecond
	}},
}

func TestHealthOfFaults(t *testing.T) {
	for _, protocol := range healthProtocols {
		for name, b := range faults {
			if protocol == bridge.RTMP && b.cause == "publisher-loss" { // TCP turns loss into pauses
				continue
			}
			if protocol == bridge.SRT && name == "stalls briefly and often" { // the node's buffer for SRT evens them out
				continue
			}
			t.Run(fmt.Sprint(protocol, "/", name), func(t *testing.T) {
				t.Parallel()
				sim.Run(t, func(t *testing.T) { checkVerdicts(t, protocol, b) })
			})
		}
	}
}

func checkVerdicts(t *testing.T, protocol string, b behavior) {
	t.Helper()
	s := scenario{protocol: protocol, codec: [2]string{frames.H264, frames.Opus}, length: faultTo + 45*time.Second, gop: 2 * time.Second}
	var last healthReport
	sendAndAskHealth(t, s, b, time.Second, func(at time.Duration, r healthReport) {
		isFaulty, isGood := at >= faultFrom+15*time.Second && at <= faultTo, at <= faultFrom || at >= s.length-time.Second
		if isFaulty && (r.Verdict != b.verdict || r.Cause != b.cause) || isGood && r.Verdict != "good" || r.Verdict != "good" && r.Verdict != b.verdict {
			t.Fatalf("at %v: got %s %s, want %s %s from %v to %v", at, r.Verdict, r.Cause, b.verdict, b.cause, faultFrom, faultTo)
		}
		last = r
	})
	gapMS, loss := 0, 0.0
	for i, ms := range last.History.GapMS {
		gapMS, loss = gapMS+ms, loss+last.History.Loss[i]
	}
	if e := last.Encoder; e.Audio.Codec != "opus" || e.Video.KeyframeInterval < 1800 || e.Video.KeyframeInterval > 2200 {
		t.Errorf("got %+v, want Opus and a keyframe every 2 s", e)
	}
	if b.cause == "publisher-gaps" && gapMS < 6000 || (b.cause == "publisher-loss") != (loss > 0) {
		t.Errorf("got gaps of %d ms and a loss of %g in the history, want the fault's", gapMS, loss)
	}
}

func TestHealthOfQuietStreams(t *testing.T) {
	length := testwait.Size(time.Minute, time.Hour)
	isQuiet := func(f *frame) bool { return (f.dts+25*time.Second)%(40*time.Second) < 25*time.Second }
	kinds := map[string]behavior{
		"still screen": {sendTime: func(f *frame) (time.Duration, bool) {
			return f.dts, f.kind == audio || !isQuiet(f) || f.key && f.dts%(40*time.Second) > 37*time.Second
		}},
		"slide show": {slow: slowPeriod{faultFrom, length, 2 * time.Second}},
		"silence":    {sendTime: func(f *frame) (time.Duration, bool) { return f.dts, f.kind == video || !isQuiet(f) }},
		"mute": {set: func(b *healthBed, _ bool) {
			b.request("PATCH", roomPath+"/publications/main", `{"muted":{"audio":true,"video":true}}`)
		}},
	}
	for _, protocol := range healthProtocols {
		for name, b := range kinds {
			t.Run(fmt.Sprint(protocol, "/", name), func(t *testing.T) {
				t.Parallel()
				sim.Run(t, func(t *testing.T) {
					s := scenario{protocol: protocol, codec: [2]string{frames.H264, frames.Opus}, length: length, gop: 2 * time.Second, slow: b.slow}
					sendAndAskHealth(t, s, b, testwait.Size(time.Second, 7*time.Second), func(at time.Duration, r healthReport) {
						if r.Verdict != "good" {
							t.Fatalf("at %v: got %s %s, want good", at, r.Verdict, r.Cause)
						}
					})
				})
			})
		}
	}
}

func TestHealthOfSeeds(t *testing.T) {
	for _, seed := range sim.ParseSeeds(t, *healthSeeds) {
		s := scenarioOf(seed)
		if s.incident != "" && s.incident != wrap {
			continue
		}
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
			t.Parallel()
			sim.Run(t, func(t *testing.T) {
				// These are real, and the node has no ffmpeg to repair the first two.
				flaws := map[string]bool{
					"b-frames": s.bFrames, "audio-codec": s.codec[audio] == frames.AAC,
					"no-keyframe": s.gop >= 30*time.Second, "no-audio": s.change[audio] == beginsLate,
				}
				script := newScript(s)
				b := behavior{sendTime: func(f *frame) (time.Duration, bool) { return script.encodedAt(f), true }}
				sendAndAskHealth(t, s, b, time.Second, func(at time.Duration, r healthReport) {
					if r.Verdict != "good" && !flaws[r.Cause] {
						t.Fatalf("%v: got %s %s at %v", s, r.Verdict, r.Cause, at)
					}
				})
			})
		})
	}
}

func startHealthBed(t *testing.T, s scenario) *healthBed {
	t.Helper()
	b := &healthBed{world: &world{script: newScript(s), t: t}}
	t.Cleanup(b.running.Wait)
	b.first, b.load = fixture.StartWithFakeLoad(t, slog.New(slog.DiscardHandler), fixture.WithDialLoopback, func(c *gateway.Config) {
		c.Node, c.RTMP, c.SRT = "n1", ingestAddress("n1"), ingestAddress("n1")
	})
	b.last = b.first
	b.first.CreateRoom(t, "", `{"name":"demo","wait":true}`)
	if s.protocol == bridge.RTSP {
		b.request("PUT", roomPath+"/sources/main", `{"url":"rtsp://`+cameraAddress+`/stream"}`)
	}
	return b
}

// sendAndAskHealth sends a stream, and passes the room's health to check after each interval.
func sendAndAskHealth(t *testing.T, s scenario, b behavior, interval time.Duration, check func(at time.Duration, r healthReport)) {
	t.Helper()
	bed := startHealthBed(t, s)
	for i := range b.viewers {
		link := gatewaytest.NewUDPRelay(t, netip.MustParseAddrPort(bed.first.MediaAddr().String()), uint64(i), nil, nil)
		bed.links = append(bed.links, link)
		gatewaytest.ViewBy(t, bed.first.URL(), "demo", link.Way(), fixture.CodecNamed(t, frames.H264), fixture.CodecNamed(t, frames.Opus))
	}
	e := bed.connect()
	defer e.close()
	start, next, isOn := time.Now(), interval, false
	for _, f := range bed.connections[0] {
		at, isSent := f.dts, true
		if b.sendTime != nil {
			at, isSent = b.sendTime(f)
		}
		for ; next <= at; next += interval {
			time.Sleep(time.Until(start.Add(next)))
			var r healthReport
			bed.first.Get(t, roomPath+"/health", &r)
			check(next, r)
		}
		if b.set != nil && isOn != (at >= faultFrom && at < faultTo) {
			isOn = !isOn
			b.set(bed, isOn)
		}
		if isSent {
			time.Sleep(time.Until(start.Add(at)))
			e.send(f)
		}
	}
}
