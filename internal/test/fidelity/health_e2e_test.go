//go:build e2e

package fidelity

import (
	"flag"
	"fmt"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/bridge"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording/frames"
)

var healthSeeds = flag.String("health-seeds", "0-39"+testwait.Size("", ",+500"), "the seeds of TestHealthOfSeeds, which skips those with an incident")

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
	}
}

// intoPause returns the time since the last pause began, and whether it lasts. It takes 1.5 s of every 4.5 s.
func intoPause(at time.Duration) (into time.Duration, isPaused bool) {
	into = (at - faultFrom) % (4500 * time.Millisecond)
	return into, at >= faultFrom && at < faultTo && into < 1500*time.Millisecond
}

// encoderBehaviors say when each frame is sent, or that it is not.
var encoderBehaviors = map[string]struct {
	sendTime func(*frame) (at time.Duration, isSent bool)
	slow     slowPeriod
	cause    string
}{
	"pauses and catches up": {cause: "publisher-gaps", sendTime: func(f *frame) (time.Duration, bool) {
		if into, isPaused := intoPause(f.dts); isPaused {
			return f.dts - into + 1500*time.Millisecond, true
		}
		return f.dts, true
	}},
	"pauses and skips": {cause: "publisher-gaps", sendTime: func(f *frame) (time.Duration, bool) {
		_, isPaused := intoPause(f.dts)
		return f.dts, !isPaused
	}},
	"too slow": {cause: "publisher-slow", sendTime: func(f *frame) (time.Duration, bool) {
		return f.dts + min(max(f.dts-faultFrom, 0), (faultTo-faultFrom)*4/5)/4, true
	}},
	"pauses once": {sendTime: func(f *frame) (time.Duration, bool) {
		return f.dts, f.dts < faultFrom || f.dts > faultFrom+1500*time.Millisecond
	}},
	"slide show": {slow: slowPeriod{faultFrom, faultTo, 2 * time.Second}, sendTime: func(f *frame) (time.Duration, bool) { return f.dts, true }},
	"silence": {sendTime: func(f *frame) (time.Duration, bool) {
		_, isPaused := intoPause(f.dts)
		return f.dts, f.kind == video || !isPaused
	}},
}

func TestHealthOfEncoders(t *testing.T) {
	for _, protocol := range []string{whipProtocol, bridge.RTMP, bridge.SRT, bridge.RTSP} {
		for name, b := range encoderBehaviors {
			t.Run(fmt.Sprint(protocol, "/", name), func(t *testing.T) {
				t.Parallel()
				sim.Run(t, func(t *testing.T) {
					s := scenario{protocol: protocol, codec: [2]string{frames.H264, frames.Opus}, length: faultTo + 30*time.Second, gop: 2 * time.Second, slow: b.slow}
					reports := sendAndAskHealth(t, s, b.sendTime)
					for second, r := range reports {
						at := time.Duration(second+1) * time.Second
						isFaulty, isGood := b.cause != "" && at >= faultFrom+15*time.Second && at <= faultTo, b.cause == "" || at <= faultFrom || second == len(reports)-1
						if isFaulty && (r.Verdict != "encoder" || r.Cause != b.cause) || isGood && r.Verdict != "good" {
							t.Fatalf("at %v: got %s %s, want the cause %q from %v to %v", at, r.Verdict, r.Cause, b.cause, faultFrom, faultTo)
						}
					}
					last, gapMS := reports[len(reports)-1], 0
					for _, ms := range last.History.GapMS {
						gapMS += ms
					}
					if e := last.Encoder; e.Audio.Codec != "opus" || e.Video.KeyframeInterval < 1800 || e.Video.KeyframeInterval > 2200 || b.cause == "publisher-gaps" && gapMS < 6000 {
						t.Errorf("got %+v and gaps of %d ms, want Opus, a keyframe every 2 s, and most gaps", e, gapMS)
					}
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
				script := newScript(s)
				for second, r := range sendAndAskHealth(t, s, func(f *frame) (time.Duration, bool) { return script.encodedAt(f), true }) {
					if r.Cause == "publisher-gaps" || r.Cause == "publisher-slow" {
						t.Fatalf("%v: got the cause %s after %d s", s, r.Cause, second+1)
					}
				}
			})
		})
	}
}

// sendAndAskHealth returns the room's health after each second of the stream.
func sendAndAskHealth(t *testing.T, s scenario, sendTime func(*frame) (time.Duration, bool)) (reports []healthReport) {
	t.Helper()
	w := &world{script: newScript(s), t: t}
	t.Cleanup(w.running.Wait)
	w.first = w.startNode("n1")
	w.last = w.first
	w.first.CreateRoom(t, "", `{"name":"demo"}`)
	if s.protocol == bridge.RTSP {
		w.request("PUT", roomPath+"/sources/main", `{"url":"rtsp://`+cameraAddress+`/stream"}`)
	}
	e := w.connect()
	defer e.close()
	start := time.Now()
	for _, f := range w.connections[0] {
		at, isSent := sendTime(f)
		for next := time.Duration(len(reports)+1) * time.Second; next <= at; next += time.Second {
			time.Sleep(time.Until(start.Add(next)))
			var r healthReport
			w.first.Get(t, roomPath+"/health", &r)
			reports = append(reports, r)
		}
		if isSent {
			time.Sleep(time.Until(start.Add(at)))
			e.send(f)
		}
	}
	return reports
}
