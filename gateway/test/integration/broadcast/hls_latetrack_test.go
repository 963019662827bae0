//go:build e2e

package broadcast_test

import (
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

func TestHLSListsOfferedAudioBeforeItsFirstPacket(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.HLSWithoutFFmpeg)
		n.CreateRoom(t, "", `{"name":"demo","hls":true}`)
		muted := fixture.HLSAudio()
		muted.Edit = func(_ time.Duration, f *recordingtest.Frame) { f.Data = nil }
		fixture.HLSPublish(t, n, "demo", "", fixture.HLSVideo(), muted)
		index := fixture.HLSGet(t, n, "", fixture.HLSIndex).Body
		if !strings.Contains(index, "TYPE=AUDIO") {
			t.Fatalf("want an audio rendition:\n%s", index)
		}
		audio := fixture.HLSRenditions("demo", index)[0]
		if p := fixture.HLSParse(audio, fixture.HLSGet(t, n, "", audio).Body); !strings.Contains(fixture.HLSGet(t, n, "", p.Hint).Body, "mdat") {
			t.Error("the next part has no silence")
		}
		n.WantMetrics(t, `sluice_hls_silenced_seconds_total{cause="late"} 0`, `sluice_hls_silenced_seconds_total{cause="encoder"} 0`)
	})
}
