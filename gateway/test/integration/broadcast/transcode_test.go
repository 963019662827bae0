//go:build e2e

package broadcast_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

func TestTranscodeWithoutFFmpeg(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := gatewaytest.Start(t, func(c *gateway.Config) {
			c.FFmpeg, c.TranscodeLadder, c.TranscodeMaxPixels = "off", []string{"96:50k"}, 1280*720
		})
		room := fixture.NewLadderRoom(t, n.Client, n.LocalURL(), "demo", "")
		if _, body := room.Send("GET", room.Path(), ""); !strings.Contains(body, "ffmpeg is not available") {
			t.Errorf("got %s, want a warning about ffmpeg", body)
		}
		gatewaytest.PublishClips(t, room.WHIP(), gatewaytest.Way{}, &recordingtest.Sender{Clip: recordingtest.FakeVideo("H264", recordingtest.Large)})
		room.Await("idle", "")
		viewer := gatewaytest.ViewPackets(t, n.LocalURL(), "demo", fixture.CodecNamed(t, "H264"))
		if got := room.Await("unavailable", "ffmpeg-missing").Transcode.Detail; !strings.Contains(got, "--ffmpeg") {
			t.Errorf("got the detail %q, want it to name the flag", got)
		}
		fixture.LadderAwaitFrames(t, viewer, len(viewer.Packets)+5)

		publication := room.Path() + "/publications/main"
		_, copied := room.Send("GET", publication, "")
		if status, body := room.Send("PATCH", publication, copied); status != http.StatusOK {
			t.Errorf("PATCH with a copy: got %d %s, want 200", status, body)
		}
		for _, change := range []string{`{"transcode":{"state":"off"}}`, `{"transcode":"off"}`} {
			if status, body := room.Send("PATCH", publication, change); status/100 != 4 || !strings.Contains(body, "transcode") {
				t.Errorf("PATCH %s: got %d %s, want a refusal that names the field", change, status, body)
			}
		}
		room.SetTranscode("off")
		room.Await("off", "")

		huge := fixture.NewLadderRoom(t, n.Client, n.LocalURL(), "huge", "")
		gatewaytest.PublishClips(t, huge.WHIP(), gatewaytest.Way{}, &recordingtest.Sender{Clip: recordingtest.FakeVideo("VP8", recordingtest.Picture{Width: 1920, Height: 1080, Kbps: 50})})
		if got := huge.Await("unavailable", "too-large").Transcode.Detail; !strings.Contains(got, "1920x1080") {
			t.Errorf("got the detail %q, want it to name the size", got)
		}
		fixture.LadderAwaitFrames(t, gatewaytest.ViewPackets(t, n.LocalURL(), "huge", fixture.CodecNamed(t, "VP8")), 5)
	})
}

func TestTranscodeLadderIsChecked(t *testing.T) {
	t.Parallel()
	cfg, err := gateway.DefaultConfig()
	if err != nil {
		t.Fatal(err)
	}
	cfg.TranscodeLadder = []string{"360:700"}
	if err := cfg.Check(); err == nil || !strings.Contains(err.Error(), `transcode-ladder: "360:700": want a bit rate`) {
		t.Errorf("got %v, want an error that names the setting and the entry", err)
	}
}
