package ingest

import (
	"context"
	"encoding/gob"
	"io"
	"log/slog"
	"net/http"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/internal/bridge"
	"github.com/sluicemedia/sluice/session"
)

func wantUsed(t *testing.T, m *memory, want int64) {
	t.Helper()
	synctest.Wait()
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.used != want {
		t.Errorf("got %d bytes in use, want %d", m.used, want)
	}
}

func TestPacedFrameCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := new(fileReader).meter(newMemory(0), netip.Addr{})
		if got := copyFrames(t.Context(), r, bridge.RTMP, func(bridge.Frame) {}, slog.New(slog.DiscardHandler)); got != session.CauseMalformed {
			t.Errorf("got %q, want %q", got, session.CauseMalformed)
		}
	})
}

func TestSmoothedFramesCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMemory(100)
		s := startSmoother(t.Context(), new(fileReader).meter(m, netip.Addr{}).account, func(bridge.Frame) {})
		for i := range time.Duration(4) { // the first is due at once
			s.write(bridge.Frame{Format: &bridge.Format{}, DTS: i * minStep, Data: make([]byte, 10)})
		}
		wantUsed(t, m, 30)
		s.close()
		wantUsed(t, m, 0)
	})
}

// slowOwner accepts a session, and reads its frames once the channel is closed.
type slowOwner chan struct{}

func (o slowOwner) RoundTrip(r *http.Request) (*http.Response, error) {
	body, w := io.Pipe()
	context.AfterFunc(r.Context(), func() { _ = w.Close() })
	go func() {
		_ = gob.NewEncoder(w).Encode(notice{})
		<-o
		_, _ = io.Copy(io.Discard, r.Body)
	}()
	return &http.Response{StatusCode: http.StatusOK, Body: body}, nil
}

func TestForwardedFramesCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, owner := newMemory(100), make(slowOwner)
		queue := func(from string, frames int) *forwarder {
			f, err := forward(t.Context(), owner, m, "owner", hello{Request: bridge.Request{Remote: netip.MustParseAddr(from)}})
			if err != nil {
				t.Fatal(err)
			}
			for range frames {
				f.write(t.Context(), bridge.Frame{Format: &bridge.Format{ParameterSets: [][]byte{{1, 2}}}, Data: make([]byte, 8)})
			}
			return f
		}
		greedy, honest := queue("192.0.2.1", 9), queue("192.0.2.2", 3)
		wantUsed(t, m, 30)
		select {
		case <-greedy.ended():
		default:
			t.Error("the largest queue was kept")
		}
		if got := greedy.close(session.CauseInternal); got != session.CauseNodeLost {
			t.Errorf("got %q, want %q, after which the stream resumes", got, session.CauseNodeLost)
		}
		close(owner)
		wantUsed(t, m, 10) // the gob encoder's buffer
		honest.close(session.CausePeerClosed)
		wantUsed(t, m, 0)
	})
}

// holdingReader notes whether its incomplete frames were released.
type holdingReader struct {
	fileReader
	released bool
}

func (r *holdingReader) Release() { r.released = true }

func TestEvictedReaderIsReleased(t *testing.T) {
	r := new(holdingReader)
	metered := newMemory(0).meter(r, netip.Addr{}, func() {})
	metered.account.add(1)
	copyFrames(t.Context(), metered, bridge.SRT, func(bridge.Frame) { t.Error("got a frame after the eviction") }, slog.New(slog.DiscardHandler))
	if !r.released {
		t.Error("the reader still holds its frames")
	}
}
