package ingest

import (
	"io"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
)

// fileReader returns 20 s of audio at full speed.
type fileReader struct {
	at     time.Duration
	report func(int)
}

func (r *fileReader) Read() (bridge.Frame, error) {
	r.at += 20 * time.Millisecond
	if r.at > 20*time.Second {
		return bridge.Frame{}, io.EOF
	}
	return bridge.Frame{Format: &bridge.Format{}, PTS: r.at, DTS: r.at, Data: []byte{0}}, nil
}

func (r *fileReader) Meter(report func(int)) { r.report = report }
func (r *fileReader) Release()               {}
func (r *fileReader) Close() error           { return nil }

func TestFilesArePaced(t *testing.T) {
	for protocol, want := range map[string]time.Duration{bridge.RTMP: 18 * time.Second, bridge.RTSP: 5 * time.Second, bridge.SRT: 0} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			_ = copyFrames(t.Context(), meter(new(fileReader), nil), protocol, newClockRepair(protocol), func(bridge.Frame) {}, slog.New(slog.DiscardHandler))
			if got := time.Since(began).Round(time.Second); got != want {
				t.Errorf("%s: got the file in %v, want %v", protocol, got, want)
			}
		})
	}
}
