//go:build e2e && long && linux

package media_test

import (
	"io"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/e2e/harness"
)

// TestE2EPublisherReturns replaces the publisher with another ffmpeg with new SSRCs,
// and then with a browser that uses another codec. The viewer must keep its session.
func TestE2EPublisherReturns(t *testing.T) {
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{})
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	first := gatewaytest.StartFFmpeg(t, node.URL+"/whip/demo", gatewaytest.FFmpegOptions{})
	harness.AwaitRoom(t, node, "demo") // otherwise the page would POST more than once
	viewer := b.Open(node.URL+"/play/demo", gatewaytest.PageOptions{})
	viewer.WaitFrames(30, harness.JoinLimit)

	_ = first.Stop() // ffmpeg's exit status says nothing about the node
	second := gatewaytest.StartFFmpeg(t, node.URL+"/whip/demo", gatewaytest.FFmpegOptions{})
	checkResumes(t, viewer, "video/H264", second.Frames)

	_ = second.Stop()
	third := harness.PublishFromPage(t, b, node.URL+"/publish/demo?auto=1&codec=vp8&width=640&height=360&fps=30")
	checkResumes(t, viewer, "video/VP8", harness.EncodedFrames(third))
	harness.CheckNoPageErrors(t, viewer, third)
}

// checkResumes waits for frames of the codec and checks a few seconds of steady
// playback.
func checkResumes(t *testing.T, viewer *gatewaytest.Page, codec string, sent func() int) {
	t.Helper()
	was := viewer.Report().In("video").FramesDecoded
	viewer.Wait("frames of the new publisher", harness.JoinLimit, func(r gatewaytest.Report) bool {
		return r.In("video").Codec == codec && r.In("video").FramesDecoded > was+30
	})
	harness.Pause(t, 2*time.Second) // caught up with live
	from, before := sent(), viewer.Report()
	harness.Pause(t, 4*time.Second)
	to, after := sent(), viewer.Report()
	checkPlays(t, []harness.PlaybackWindow{harness.WindowBetween(before, after)}, to-from)
	if after.Posts != 1 || after.Connections != 1 {
		t.Errorf("the viewer has made %d POSTs and %d connections, want 1 each", after.Posts, after.Connections)
	}
}

// TestE2EICERestart restarts ICE during playback, first at the viewer and then at the
// publisher.
func TestE2EICERestart(t *testing.T) {
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{})
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	publisher := harness.PublishFromPage(t, b, node.URL+"/publish/demo?auto=1&codec=vp8&width=640&height=360&fps=30")
	viewer := b.Open(node.URL+"/play/demo", gatewaytest.PageOptions{})
	viewer.WaitFrames(60, harness.JoinLimit)
	for _, tt := range []struct {
		name string
		page *gatewaytest.Page
	}{{"viewer", viewer}, {"publisher", publisher}} {
		t.Run(tt.name, func(t *testing.T) {
			before := tt.page.Report()
			startTime := time.Now()
			tt.page.RestartICE()
			after := tt.page.Wait("connection after the restart", harness.JoinLimit, func(r gatewaytest.Report) bool { return r.State == "connected" })
			if ufrag(before.Answer) == ufrag(after.Answer) || ufrag(before.Offer) == ufrag(after.Offer) {
				t.Error("the credentials did not change: ICE was not restarted")
			}
			n := viewer.Report().Callbacks
			viewer.WaitFrames(n+60, harness.JoinLimit)
			frames := viewer.Frames()
			last := startTime.Add(-time.Second) // earlier frames are not subject to the limit
			var longest time.Duration
			for _, f := range frames {
				if f.At.After(last) {
					longest = max(longest, f.At.Sub(last))
					last = f.At
				}
			}
			t.Logf("longest time without a frame: %v", longest)
			if longest > time.Second {
				t.Errorf("%v without a frame, want at most 1 s", longest)
			}
			if tt.page.Report().Posts != 1 {
				t.Error("the page made a new session instead of restarting")
			}
		})
	}
	harness.CheckNoPageErrors(t, viewer, publisher)
}

// TestE2EStop sends SIGTERM with fifty viewers. Each must get close_notify, and the
// node must exit within two seconds.
func TestE2EStop(t *testing.T) {
	const viewers, limit = 50, 2 * time.Second
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{})
	gatewaytest.StartFFmpeg(t, node.URL+"/whip/demo", gatewaytest.FFmpegOptions{Size: "320x180", Bitrate: "100k"})
	harness.AwaitRoom(t, node, "demo")
	closed := make(chan time.Time, viewers)
	for range viewers {
		joinPion(t, node.URL+"/whep/demo", func() { closed <- time.Now() })
	}
	startTime := time.Now()
	if err := node.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	select {
	case <-node.Done():
		took := time.Since(startTime)
		t.Logf("ended after %v", took)
		if err := node.Err(); err != nil {
			t.Errorf("exit: %v", err)
		}
		if took > limit {
			t.Errorf("ended after %v, want %v", took, limit)
		}
	case <-time.After(harness.JoinLimit):
		t.Fatal("the node did not exit")
	}
	// close_notify was sent before the exit. Allow pion time to notice it, but less
	// than the five seconds that a consent timeout takes.
	deadline := time.After(3 * time.Second)
	for n := range viewers {
		select {
		case <-closed:
		case <-deadline:
			t.Fatalf("%d of %d viewers got close_notify", n, viewers)
		}
	}
}

// joinPion plays with pion and calls closed when the gateway sends close_notify. It
// returns once media arrives.
func joinPion(t *testing.T, url string, closed func()) {
	t.Helper()
	pc, err := webrtc.NewPeerConnection(webrtc.Configuration{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := pc.Close(); err != nil {
			t.Errorf("close: %v", err)
		}
	})
	media := make(chan struct{}, 2)
	pc.OnTrack(func(*webrtc.TrackRemote, *webrtc.RTPReceiver) { media <- struct{}{} })
	for _, kind := range []webrtc.RTPCodecType{webrtc.RTPCodecTypeAudio, webrtc.RTPCodecTypeVideo} {
		if _, err := pc.AddTransceiverFromKind(kind, webrtc.RTPTransceiverInit{Direction: webrtc.RTPTransceiverDirectionRecvonly}); err != nil {
			t.Fatal(err)
		}
	}
	offer, err := pc.CreateOffer(nil)
	if err != nil {
		t.Fatal(err)
	}
	gathered := webrtc.GatheringCompletePromise(pc)
	if err := pc.SetLocalDescription(offer); err != nil {
		t.Fatal(err)
	}
	<-gathered
	resp, err := http.Post(url, "application/sdp", strings.NewReader(pc.LocalDescription().SDP))
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusCreated {
		t.Fatalf("POST: %s %v: %s", resp.Status, err, answer)
	}
	if err := pc.SetRemoteDescription(webrtc.SessionDescription{Type: webrtc.SDPTypeAnswer, SDP: string(answer)}); err != nil {
		t.Fatal(err)
	}
	select {
	case <-media:
	case <-time.After(harness.JoinLimit):
		t.Fatal("no media")
	}
	pc.SCTP().Transport().OnStateChange(func(s webrtc.DTLSTransportState) {
		if s == webrtc.DTLSTransportStateClosed {
			closed()
		}
	})
}
