package ingest

import (
	"errors"
	"io"
	"log/slog"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/internal/bridge"
)

// fileReader returns 20 s of audio at full speed.
type fileReader struct {
	at     time.Duration
	report func(int)
	closed bool
}

func (r *fileReader) Read() (bridge.Frame, error) {
	if r.at += 20 * time.Millisecond; r.at > 20*time.Second {
		return bridge.Frame{}, io.EOF
	}
	return bridge.Frame{Format: &bridge.Format{}, PTS: r.at, DTS: r.at, Data: []byte{0}}, nil
}

func (r *fileReader) Meter(report func(int)) { r.report = report }
func (r *fileReader) Close() error           { r.closed = true; return nil }

func (r *fileReader) meter(m *memory, from netip.Addr) meteredReader {
	return m.meter(r, from, func() { _ = r.Close() })
}

func TestLargestReaderGivesWay(t *testing.T) {
	m, small, large := newMemory(100), new(fileReader), new(fileReader)
	kept, evicted := small.meter(m, netip.Addr{}), large.meter(m, netip.Addr{})
	large.report(90)
	if small.report(10); large.closed {
		t.Fatal("a reader was closed within the limit")
	}
	small.report(1)
	if _, err := evicted.Read(); !errors.Is(err, errMemory) || !large.closed || small.closed {
		t.Errorf("got %v, and closed: %t, %t; want only the large reader closed", err, large.closed, small.closed)
	}
	large.report(-90)
	if _ = kept.Close(); m.used != 0 || len(m.held) != 0 {
		t.Errorf("got %d bytes of %d readers after all were closed", m.used, len(m.held))
	}
}

func TestManySmallReadersGiveWay(t *testing.T) {
	m, honest := newMemory(100), new(fileReader)
	for range 20 {
		greedy := new(fileReader)
		greedy.meter(m, netip.MustParseAddr("192.0.2.1"))
		greedy.report(5)
	}
	honest.meter(m, netip.MustParseAddr("192.0.2.2"))
	if honest.report(30); honest.closed || m.used != 100 {
		t.Errorf("got closed = %t and %d bytes, want the other address to make space", honest.closed, m.used)
	}
}

func TestFilesArePaced(t *testing.T) {
	for protocol, want := range map[string]time.Duration{bridge.RTMP: 18 * time.Second, bridge.RTSP: 5 * time.Second, bridge.SRT: 0} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			copyFrames(t.Context(), new(fileReader).meter(newMemory(1), netip.Addr{}), protocol, func(bridge.Frame) {}, slog.New(slog.DiscardHandler))
			if got := time.Since(began).Round(time.Second); got != want {
				t.Errorf("%s: got the file in %v, want %v", protocol, got, want)
			}
		})
	}
}
