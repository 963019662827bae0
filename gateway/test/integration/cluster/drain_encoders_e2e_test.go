//go:build e2e

package cluster_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// The viewer is on the room's next owner, so only the encoder keeps the draining node.
func TestDrainWaitsForEncoders(t *testing.T) {
	t.Parallel()
	for name, begin := range map[string]func(*testing.T, fixture.Node) (hasEnded func() bool){
		"SIGTERM": func(_ *testing.T, n fixture.Node) func() bool { return stopInBackground(n) },
		"API": func(t *testing.T, n fixture.Node) func() bool {
			t.Helper()
			if resp := n.Do(t, "POST", "/v1/nodes/self/drain", fixture.AsJSON, `{}`); resp.StatusCode != http.StatusAccepted {
				t.Fatalf("got %d %s, want 202", resp.StatusCode, resp.Body)
			}
			return func() bool { return drainStatusOf(t, n).Phase == "drained" }
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			sim.Run(t, func(t *testing.T) {
				nodes := fixture.StartNodes(t, 2, waitingForEncoders(2*time.Minute), func(c *gateway.Config) { c.Relay = "always" })
				old, next := nodes[0], nodes[1]
				encoder := startEncoder(t, old)
				viewer, last := gatewaytest.View(t, next.URL(), "room", fixture.CodecNamed(t, "VP8")), -1
				fixture.FollowFrames(t, viewer, &last, 1)
				hasEnded := begin(t, old)
				awaitMove(t, old, next)
				fixture.FollowFrames(t, viewer, &last, len(viewer.Frames)+beyondEncoderGrace)
				if got := drainStatusOf(t, old); got.Sessions != 1 || got.Encoders != 1 || hasEnded() {
					t.Errorf("got %+v, want a drain that waits for one encoder", got)
				}
				encoder.Close(t)
				testwait.Eventually(t, "the drain ends with the encoder", hasEnded)
			})
		})
	}
}

func TestHLSAndRecordingContinueWhileNodeWaitsForEncoder(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 2, waitingForEncoders(2*time.Minute), fixture.WithRecording, fixture.HLSWithoutFFmpeg)
		old, next := nodes[0], nodes[1]
		old.CreateRoom(t, "", `{"name":"demo","hls":true}`)
		video, audio := fixture.HLSVideo().Clip.Frames, fixture.HLSAudio().Clip.Frames
		encoder, err := fixture.StartSimulatedOBS(t, gatewaytest.OBSOptions{
			URL: old.URL() + "/whip/demo", RetryDelay: time.Hour,
			Video: func(n int) []byte { return video[n%len(video)] }, Audio: func(n int) []byte { return audio[n%len(audio)] },
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = encoder.Stop() }) // for failures; otherwise it has already stopped
		testwait.Eventually(t, "the room is live", func() bool { return old.IsLive("demo") })
		recordings := fixture.RecordingClient{T: t, Node: next, Token: ""}
		fixture.RecordingClient{T: t, Node: old, Token: ""}.Do(http.StatusCreated, "POST", "/v1/rooms/demo/recordings", "")
		recordings.Await("the recording has media", fixture.HasMedia)
		p := fixture.HLSOpen(t, next)

		hasStopped := stopInBackground(old)
		testwait.Eventually(t, "the room has moved", func() bool { return next.OwnerOf("demo") == "n2" })
		const watched = beyondEncoderGrace * time.Second / 30
		for start, first := time.Now(), p.MSN; time.Since(start) < watched || p.MSN < first+2; {
			text := fixture.HLSGet(t, next, "", p.Next()).Body
			p = fixture.HLSParse(p.Path, text)
			if strings.Contains(text, "#EXT-X-ENDLIST") || hasStopped() {
				t.Fatalf("got the playlist %s and a stopped node: %v, want both to continue", text, hasStopped())
			}
		}
		_ = encoder.Stop() // its close_notify lets the node stop, possibly before its DELETE
		testwait.Eventually(t, "the node has stopped", hasStopped)
		list := recordings.Await("the recording is listed", fixture.HasMedia)
		recordings.Do(http.StatusOK, "POST", "/v1/recordings/"+list[0].ID+"/stop", "")
		list = recordings.Await("the recording is ready", fixture.AllEnded)
		if len(list) != 1 || len(list[0].Parts) != 1 || list[0].Parts[0].Duration < watched.Milliseconds() {
			t.Errorf("got %+v, want one recording with one part of at least %v", list, watched)
		}
	})
}
