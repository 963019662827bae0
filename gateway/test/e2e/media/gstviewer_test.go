//go:build e2e && long && linux

package media_test

import (
	"encoding/json"
	"net/http"
	"net/netip"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/realtime"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// TestE2EGStreamerViewer plays with webrtcbin and the caps that whepsrc is usually
// given: H264 without packetization-mode and OPUS without encoding-params. It sends few
// RTCP reports and consent checks, which must not produce a cause.
func TestE2EGStreamerViewer(t *testing.T) {
	t.Parallel()
	const (
		h264 = "application/x-rtp,media=video,encoding-name=H264,payload=127,clock-rate=90000"
		opus = "application/x-rtp,media=audio,encoding-name=OPUS,payload=96,clock-rate=48000"
		pcmu = "application/x-rtp,media=audio,encoding-name=PCMU,payload=0,clock-rate=8000"
		amr  = "application/x-rtp,media=audio,encoding-name=AMR,payload=97,clock-rate=8000"
	)
	lab := gatewaytest.NewLab(t)
	srv, cli := lab.Namespace("srv"), lab.Namespace("cli")
	lab.Veth("eth0", srv, netip.MustParsePrefix("10.9.0.1/24"), cli, netip.MustParsePrefix("10.9.0.2/24"))
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Host: "10.9.0.1", Namespace: srv, Flags: []string{"--open"}})
	gatewaytest.StartFFmpeg(t, node.URL+"/whip/demo", gatewaytest.FFmpegOptions{Size: "320x180", Bitrate: "200k", Namespace: cli})
	client := srv.Client()
	defer client.CloseIdleConnections()
	testwait.Eventually(t, "the room is live", func() bool {
		_, body := fixture.Get(t, client, node.URL+"/v1/rooms/demo")
		var room struct{ Live bool }
		return json.Unmarshal([]byte(body), &room) == nil && room.Live
	})

	for _, tt := range []struct {
		name    string
		caps    []string
		seconds int
	}{
		{"usual caps", []string{h264, opus}, 14}, // longer than two consent intervals
		{"mono", []string{opus + ",encoding-params=(string)1", h264}, 2},
		{"last section rejected", []string{h264, opus, pcmu}, 2},
		{"first section without a common codec", []string{amr, h264, opus}, 2},
	} {
		t.Run(tt.name, func(t *testing.T) {
			viewer := gatewaytest.StartGStreamerViewer(t, cli, node.URL+"/whep/demo", tt.caps...)
			machine := realtime.Watch(t)
			for second := 1; second <= tt.seconds; second++ {
				testwait.Eventually(t, "another second of video and audio is decoded", func() bool {
					if !viewer.Running() {
						t.Fatalf("the viewer ended: %v", viewer.Err())
					}
					frames, audible := viewer.Decoded()
					return frames >= 30*second && audible >= 50*second
				})
				code, body := fixture.Get(t, client, viewer.SessionURL()+"/status")
				var session struct{ Cause string }
				if err := json.Unmarshal([]byte(body), &session); err != nil || code != http.StatusOK {
					t.Fatalf("after %d s: got %d %s, want 200", second, code, body)
				}
				if session.Cause != "" {
					machine.Fatalf("after %d s: got %s, want no cause", second, body)
				}
			}
		})
	}
}
