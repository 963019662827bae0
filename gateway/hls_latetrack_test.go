package gateway_test

import (
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/recording/recordingtest"
)

func TestHLSListsOfferedAudioBeforeItsFirstPacket(t *testing.T) {
	t.Parallel()
	n := start(t, hlsWithoutFFmpeg)
	n.createRoom(t, "", `{"name":"demo","hls":true}`)
	muted := hlsAudio()
	muted.Edit = func(_ time.Duration, f *recordingtest.Frame) { f.Data = nil }
	hlsPublish(t, n, "demo", "", hlsVideo(), muted)
	index := hlsGet(t, n, "", hlsIndex).Body
	if !strings.Contains(index, "TYPE=AUDIO") {
		t.Fatalf("want an audio rendition:\n%s", index)
	}
	audio := hlsRenditions("demo", index)[0]
	if p := hlsParse(audio, hlsGet(t, n, "", audio).Body); !strings.Contains(hlsGet(t, n, "", p.hint).Body, "mdat") {
		t.Error("the next part has no silence")
	}
	n.wantMetrics(t, `sluice_hls_silenced_seconds_total{cause="late"} 0`, `sluice_hls_silenced_seconds_total{cause="encoder"} 0`)
}
