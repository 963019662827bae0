//go:build e2e && long

package diagnosis_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// TestHealthyTrafficHasNoCause runs realistic publishers and their viewers for 10
// virtual minutes. No cause may appear in a session's status, the log or the metrics.
func TestHealthyTrafficHasNoCause(t *testing.T) {
	t.Parallel()
	sim.Run(t, runHealthyTraffic)
}

func runHealthyTraffic(t *testing.T) {
	t.Helper()
	const length = 10 * time.Minute
	r := newLoggedNode(t)
	h264 := loopClip(t, "gop300.h264")
	pausing := func(n int) []byte {
		if n%300 >= 210 { // for 3 of 10 s
			return nil
		}
		return h264(n)
	}
	sessions := map[string]*peer{
		// An encoder with a keyframe every 10 s that ignores requests.
		"keyframes every 10 s": startPublisher(t.Context(), t, r, "seldom", h264, opusFrame),
		"video pauses":         startPublisher(t.Context(), t, r, "pauses", pausing, opusFrame),
		"audio only":           r.publisher(t, "radio", peerOptions{codecs: []string{"opus"}}).waitConnected(t),
		// A browser: keyframes on request only, temporal layers, muted with DTX.
		"keyframes on request": publishLikeBrowser(t, r, "browser"),
	}
	sessions["audio only"].startSending(t, t.Context(), nil, dtxFrame)
	for _, room := range []string{"seldom", "pauses", "radio", "browser"} {
		testwait.Eventually(t, room+" is live", func() bool {
			info, err := r.Rooms().Info(room)
			return err == nil && info.Live
		})
		sessions["viewer of "+room] = r.viewer(t, room, peerOptions{codecs: []string{"H264", "VP8", "opus"}}).waitConnected(t)
	}
	// A simulcast publisher that drops its largest layer for the second half of the
	// test, as browsers do. Its viewer receives one layer.
	simulcast := gatewaytest.PublishLayers(t, r.LocalURL(), "layers", fixture.Layers()...)
	fixture.WaitLive(t, r.LocalURL(), "layers")
	gatewaytest.ViewPackets(t, r.LocalURL(), "layers", fixture.CodecNamed(t, "VP8"))
	half := time.Now().Add(length / 2)
	tick := time.NewTicker(250 * time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(length); time.Now().Before(end); <-tick.C {
		if time.Now().After(half) {
			simulcast.Pause("b")
		}
		for _, s := range r.Sessions().List() {
			if i := s.Info(); i.Labels.Room == "layers" && (i.Cause != "" || i.State == "silent") {
				t.Fatalf("%s of a simulcast: got the state %q and the cause %q, want none", i.Role, i.State, i.Cause)
			}
		}
		for name, p := range sessions {
			h, ok := r.status(t, p)
			if !ok || h.Cause != nil || h.Advice != nil || h.State == "silent" || h.State == "ended" {
				cause := ""
				if h.Cause != nil {
					cause = *h.Cause
				}
				t.Fatalf("%s (status available: %t): got the state %q and the cause %q, want none", name, ok, h.State, cause)
			}
		}
	}
	for name, p := range sessions {
		if h, _ := r.status(t, p); h.State != "live" {
			t.Errorf("%s is %s at the end, want live", name, h.State)
		}
	}
	if r.log.HasLine("session has a problem") {
		t.Error("the log reports a cause")
	}
	if a, err := r.request(t, "GET", r.AdminURL()+"/metrics", "", ""); err != nil || strings.Contains(a.Body, "sluice_session_causes{") {
		t.Errorf("the metrics report a cause (%v)", err)
	}
}

// dtxFrame yields the frames of a muted microphone with DTX: one every 400 ms.
func dtxFrame(n int) []byte {
	if n%20 != 0 {
		return nil
	}
	return opusFrame(n)
}

// publishLikeBrowser publishes VP8 in three temporal layers, with keyframes on request,
// and a muted microphone.
func publishLikeBrowser(t *testing.T, r *loggedNode, room string) *peer {
	t.Helper()
	o := peerOptions{codecs: []string{"VP8", "opus"}}
	p := newPeer(t, o)
	codec := codecsNamed([]string{"VP8"})[0]
	track, err := webrtc.NewTrackLocalStaticRTP(codec.Parameters.RTPCodecCapability, "video", "faulty")
	if err != nil {
		t.Fatal(err)
	}
	sender, err := p.pc.AddTrack(track)
	if err != nil {
		t.Fatal(err)
	}
	p.addTracks(t, peerOptions{codecs: []string{"opus"}})
	var keyframeRequested atomic.Bool
	keyframeRequested.Store(true)
	go func() { // ends with the connection
		for {
			packets, _, err := sender.ReadRTCP()
			if err != nil {
				return
			}
			for _, packet := range packets {
				if _, ok := packet.(*rtcp.PictureLossIndication); ok {
					keyframeRequested.Store(true)
				}
			}
		}
	}()
	p.open(t, r, "/whip/"+room, o)
	p.waitConnected(t).startSending(t, t.Context(), nil, dtxFrame)
	sendTemporalLayers(t, codec, track, &keyframeRequested)
	return p
}

// sendTemporalLayers sends 30 frames a second in the temporal layer pattern 0 2 1 2
// (RFC 7741 section 4.2).
func sendTemporalLayers(t *testing.T, codec gatewaytest.Codec, track *webrtc.TrackLocalStaticRTP, keyframeRequested *atomic.Bool) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	t.Cleanup(func() { cancel(); <-done })
	go func() {
		defer close(done)
		tick := time.NewTicker(time.Second / 30)
		defer tick.Stop()
		for n := 0; ; n++ {
			layer := [...]byte{0, 2, 1, 2}[n%4]
			key := layer == 0 && keyframeRequested.Swap(false)
			descriptor := []byte{0x90, 0x20, layer << 6} // X and S; T
			packet := &rtp.Packet{
				Version: 2, Marker: true, SequenceNumber: uint16(n), Timestamp: uint32(n) * 3000,
				Payload: append(descriptor, codec.Frame(n, key)[:50]...),
			}
			if err := track.WriteRTP(packet); err != nil && !errors.Is(err, io.ErrClosedPipe) {
				t.Errorf("send: %v", err)
			}
			select {
			case <-ctx.Done():
				return
			case <-tick.C:
			}
		}
	}()
}
