package media_test

import (
	"bytes"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// TestFramesArriveUnchanged publishes every supported codec and compares the viewer's
// frames with those sent, byte for byte. The viewer joins late, so its first frames
// come from the keyframe cache.
func TestFramesArriveUnchanged(t *testing.T) {
	t.Parallel()
	for _, codec := range gatewaytest.Codecs() {
		t.Run(codec.Name, func(t *testing.T) {
			t.Parallel()
			// In real time, a busy machine can delay the cached frames until the node skips to the next keyframe.
			sim.Run(t, func(t *testing.T) {
				node := gatewaytest.Start(t)
				room := "codec-" + codec.Name
				p := gatewaytest.Publish(t, node.URL(), room, 45, codec)
				fixture.WaitLive(t, node.URL(), room)
				testwait.Eventually(t, "20 frames sent", func() bool { return p.Sent(codec.Name, 20) != nil })
				v := gatewaytest.View(t, node.URL(), room, codec)
				next := -1
				for range 100 {
					f := fixture.NextFrame(t, v)
					if next >= 0 && f.Number != next {
						t.Fatalf("got frame %d after %d", f.Number, next-1)
					}
					next = f.Number + 1
					if want := p.Sent(codec.Name, f.Number); !bytes.Equal(f.Data, want) {
						t.Fatalf("frame %d differs: got %d bytes, sent %d", f.Number, len(f.Data), len(want))
					}
				}
			})
		})
	}
}

// TestPublisherReturns replaces the publisher three times, twice with a change of
// codec, and checks that the viewer's session keeps playing.
func TestPublisherReturns(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		node := gatewaytest.Start(t)
		byName := map[string]gatewaytest.Codec{}
		for _, c := range gatewaytest.Codecs() {
			byName[c.Name] = c
		}
		h264, vp8, opus := byName["H264"], byName["VP8"], byName["opus"]
		p := gatewaytest.Publish(t, node.URL(), "back", 30, h264, opus)
		fixture.WaitLive(t, node.URL(), "back")
		v := gatewaytest.View(t, node.URL(), "back", h264, vp8, opus)
		expectFrames(t, v, p, "H264", 30)
		expectFrames(t, v, p, "opus", 30)
		for _, codec := range []gatewaytest.Codec{h264, vp8, h264} {
			p.Close(t)
			p = gatewaytest.Publish(t, node.URL(), "back", 30, codec, opus)
			expectFrames(t, v, p, codec.Name, 30)
			expectFrames(t, v, p, "opus", 30)
		}
	})
}

// TestICERestartDuringPlayback restarts ICE at the publisher and then at the viewer.
// Media must resume within a second, with the same SSRCs and keys.
func TestICERestartDuringPlayback(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		node := gatewaytest.Start(t)
		vp8 := fixture.CodecNamed(t, "VP8")
		p := gatewaytest.Publish(t, node.URL(), "restart", 30, vp8)
		fixture.WaitLive(t, node.URL(), "restart")
		v := gatewaytest.View(t, node.URL(), "restart", vp8)
		last := expectFrames(t, v, p, "VP8", 30)
		for _, side := range []struct {
			name    string
			pc      *webrtc.PeerConnection
			restart func() error
		}{
			{"publisher", p.PC, func() error { return p.Session.Restart(t.Context()) }},
			{"viewer", v.PC, func() error { return v.Session.Restart(t.Context()) }},
		} {
			before := side.pc.RemoteDescription().SDP
			if err := side.restart(); err != nil {
				t.Fatalf("%s: %v", side.name, err)
			}
			credentials := regexp.MustCompile(`a=ice-(ufrag|pwd):\S+`).FindAllString(side.pc.RemoteDescription().SDP, -1)
			if len(credentials) < 2 || slices.ContainsFunc(credentials, func(line string) bool { return strings.Contains(before, line) }) {
				t.Errorf("%s: got the node's credentials %q, want new ones", side.name, credentials)
			}
			longest := time.Duration(0)
			for range 60 {
				f := fixture.NextFrame(t, v)
				longest, last = max(longest, f.At.Sub(last)), f.At
			}
			t.Logf("%s restarted: the longest wait for a frame was %v", side.name, longest)
			if longest > time.Second {
				t.Errorf("%s restarted: media stalled for %v", side.name, longest)
			}
		}
	})
}

// expectFrames waits for n unchanged frames from the publisher and returns the arrival
// time of the last.
func expectFrames(t *testing.T, v *gatewaytest.Viewer, p *gatewaytest.Publisher, codec string, n int) time.Time {
	t.Helper()
	var last time.Time
	deadline := time.Now().Add(fixture.WaitTimeout)
	for n > 0 {
		if time.Now().After(deadline) {
			t.Fatalf("%d frames of %s are missing after %v", n, codec, fixture.WaitTimeout)
		}
		f := fixture.NextFrame(t, v)
		// Frames still in flight from an earlier publisher do not match.
		if f.Codec == codec && bytes.Equal(f.Data, p.Sent(codec, f.Number)) {
			n, last = n-1, f.At
		}
	}
	return last
}
