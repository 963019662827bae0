//go:build e2e && long && linux

package transcode_test

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

func TestE2EMixPlaysInChromium(t *testing.T) {
	n := fixture.Start(t, mixCapacity(t))
	n.CreateRoom(t, "", `{"name":"show","mix":{"height":216}}`)
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	harness.PublishFromPage(t, b, n.LocalURL()+"/publish/show?publication=camera&auto=1&codec=vp8&width=160&height=90&fps=10")
	for video, audio := range map[string]string{"H265": "G722", "AV1": "PCMA"} {
		gatewaytest.PublishClips(t, n.LocalURL()+"/whip/show/"+video, gatewaytest.Way{},
			&recordingtest.Sender{Clip: recordingtest.Video(t, video, recordingtest.Small)}, &recordingtest.Sender{Clip: recordingtest.Audio(t, audio)})
	}
	gatewaytest.Eventually(t, "all tracks are mixed", func() bool {
		return strings.Count(n.Do(t, "GET", "/v1/rooms/show/mix", nil, "").Body, `"running"`) == 7
	})
	p := b.Open(n.LocalURL()+"/play/show?publication=mix", gatewaytest.PageOptions{})
	p.Resize(400, 300) // pages are drawn in software
	before := p.WaitFrames(5, harness.JoinLimit)
	for _, c := range []struct {
		name, mix string
		height    int
	}{{"grid", `{"layout":"grid"}`, 216}, {"pip", `{"layout":"pip","height":180}`, 180}} {
		n.DoJSON(t, "PATCH", "/v1/rooms/show", "", `{"mix":`+c.mix+`}`)
		after := p.Wait("the layout "+c.name, harness.JoinLimit, func(r gatewaytest.Report) bool {
			w := harness.WindowBetween(before, r)
			return w.Frames > 30 && w.Energy > 0 && r.In("video").FrameHeight == c.height
		})
		w := harness.WindowBetween(before, after)
		t.Logf("%s: %.1f frames/s, %d freezes", c.name, w.Rate(), w.Freezes)
		p.Screenshot("mix-" + c.name)
		before = after
	}
	harness.CheckNoPageErrors(t, p)
}

func TestE2EMixIsAnOrdinaryPublication(t *testing.T) {
	t.Parallel()
	n := fixture.Start(t, mixCapacity(t), func(c *gateway.Config) { c.RecordMinFree, c.TranscodeLadder = 0, []string{"90:50k"} })
	n.CreateRoom(t, "", `{"name":"show","hls":true,"transcode":"auto","mix":{"height":180}}`)
	gatewaytest.PublishClips(t, n.LocalURL()+"/whip/show/camera", gatewaytest.Way{},
		&recordingtest.Sender{Clip: recordingtest.Video(t, "VP8", recordingtest.Small)}, &recordingtest.Sender{Clip: recordingtest.Tone(t)})
	n.AwaitMix(t, `{"state":"running","reason":null,"node"`, `"audio":{"state":"running"`, `"video":{"state":"running"`)
	fixture.WaitPublications(t, n, "show", 2)
	harness.Request(t, 201, "POST", n.LocalURL()+"/v1/rooms/show/recordings", `{"publication":"mix"}`)

	gatewaytest.Eventually(t, "HLS has the mix and a rung of it", func() bool {
		playlist := n.Do(t, "GET", "/hls/show/index.m3u8", nil, "").Body
		return strings.Contains(playlist, "320x180") && strings.Contains(playlist, "160x90")
	})
	file := filepath.Join(t.TempDir(), "mix.mp4")
	recordingtest.FFmpeg(t, "-v", "fatal", "-i", n.LocalURL()+"/hls/show/index.m3u8", "-t", "2", "-c", "copy", file)
	if got := recordingtest.Decode(t, file); len(got) != 2 || slices.Min(got) == 0 {
		t.Errorf("got %v frames by HLS, want audio and video", got)
	}
	harness.DecodeRecording(t, harness.StopRecording(t, n.LocalURL(), "show"))
}
