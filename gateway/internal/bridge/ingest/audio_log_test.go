package ingest

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/rtc/frameio"
)

func TestUnsupportedAudioIsNamedOnce(t *testing.T) {
	var log strings.Builder
	m := media{cfg: &Config{Log: slog.New(slog.NewTextHandler(&log, nil))}}
	m.inspectAudio(&bridge.Format{Codec: "AC-3"})
	m.inspectAudio(&bridge.Format{Codec: "AC-3"})
	if strings.Count(log.String(), "codec=AC-3") != 1 {
		t.Errorf("got the log %q, want one line with the codec", log.String())
	}
}

func TestDroppedAudioIsLoggedOnce(t *testing.T) {
	format := &bridge.Format{Codec: frames.Opus, Rate: 48000, Channels: 2}
	for _, size := range []int{2000, maxAudioFrame + 1} {
		var log strings.Builder
		capability, _ := frameio.Capability(frames.Opus)
		m := media{
			cfg:   &Config{Log: slog.New(slog.NewTextHandler(&log, nil))},
			audio: &track{codec: frames.Opus, rate: 48000, packets: frameio.NewSource(capability, nil, nil)},
		}
		for range 2 {
			if err := m.writeAudio(t.Context(), bridge.Frame{Format: format, Data: make([]byte, size)}); err != nil {
				t.Fatal(err)
			}
		}
		if strings.Count(log.String(), fmt.Sprint("bytes=", size)) != 1 {
			t.Errorf("got the log %q, want one line with the size %d", log.String(), size)
		}
	}
}
