//go:build e2e && linux

package transcode_test

import (
	"image/jpeg"
	"net/http"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// mixCapacity makes a node accept a mix however slow its encoder measures.
func mixCapacity(t *testing.T) func(*gateway.Config) {
	t.Helper()
	return func(c *gateway.Config) { c.FFmpeg, c.TranscodeSlots = gatewaytest.FFmpegs(t)[0], 4 }
}

// awaitMixFrames waits until a viewer has received a second of new audio and video.
func awaitMixFrames(t *testing.T, v *gatewaytest.Viewer) {
	t.Helper()
	for len(v.Frames) > 0 {
		<-v.Frames
	}
	got := map[string]int{}
	gatewaytest.Eventually(t, "the viewer gets the mix", func() bool {
		for len(v.Frames) > 0 {
			got[(<-v.Frames).Codec]++
		}
		return got["H264"] >= 30 && got["opus"] >= 50
	})
}

func TestE2EMixFollowsItsRoom(t *testing.T) {
	t.Parallel()
	nodes := fixture.StartNodes(t, 2, mixCapacity(t), func(c *gateway.Config) { c.Relay = "always" })
	a, b := nodes[0], nodes[1]
	a.CreateRoom(t, "", `{"name":"show","wait":true,"mix":{"height":180}}`)
	gatewaytest.PublishClips(t, a.LocalURL()+"/whip/show/camera", gatewaytest.Way{},
		&recordingtest.Sender{Clip: recordingtest.Video(t, "VP8", recordingtest.Small)})
	const running = `{"state":"running","reason":null,"node":`
	b.AwaitMix(t, running+`"n1"`, `"video":{"state":"running"`)

	// The program is the mix, and only the mix has H264 and audio.
	viewers := []*gatewaytest.Viewer{
		gatewaytest.View(t, a.LocalURL(), "show", gatewaytest.Codecs()...),
		gatewaytest.View(t, b.LocalURL(), "show/mix", gatewaytest.Codecs()...),
	}
	awaitMixFrames(t, viewers[1])
	gatewaytest.Eventually(t, "the mix has a thumbnail of 320x180", func() bool { // a request fails if ffmpeg is slow
		got, err := jpeg.DecodeConfig(strings.NewReader(b.Do(t, "GET", "/v1/rooms/show/publications/mix/thumbnail", nil, "").Body))
		return err == nil && got.Width == 320 && got.Height == 180
	})

	if got := a.DoJSON(t, "POST", "/v1/rooms/show/move", "", `{"to":"n2"}`); got.StatusCode != http.StatusOK {
		t.Fatalf("move: got %d %s", got.StatusCode, got.Body)
	}
	a.AwaitMix(t, running+`"n2"`, `"sources":[{"name":"camera","audio":{"state":"off","reason":null},"video":{"state":"running","reason":null}}]`)
	a.WaitMetric(t, `sluice_mixes{state="running"} 0`)
	for _, v := range viewers {
		awaitMixFrames(t, v)
	}
}

func TestE2EMixDisplacesAnUnconnectedOffer(t *testing.T) {
	t.Parallel()
	b := fixture.StartRoom(t, mixCapacity(t))
	b.Set(`{"max_publications":5}`)
	b.Publish("host", b.Guest("host"), "host")
	for _, name := range []string{"a", "b", "c", "d"} {
		b.Offer("", "/whip/demo/"+name, b.Guest(name))
	}
	b.Set(`{"mix":{"height":180}}`)
	gatewaytest.Eventually(t, "the mix runs", func() bool {
		got := fixture.Decode[struct{ State, Reason string }](t, b.Call("", "GET", "/v1/rooms/demo/mix", "all-admin-key", ""))
		if got.Reason == "room-full" {
			t.Fatalf("got %+v, want a place for the mix", got)
		}
		return got.State == "running"
	})
}
