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

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/base/fairshare"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
)

// newLedger returns a running ledger of 64 MiB.
func newLedger(t *testing.T) *memory.Ledger {
	t.Helper()
	limits := func() memory.Limits { return memory.Limits{Total: 128 << 20, Process: 128 << 20} }
	l := memory.New(memory.Config{Limits: limits, Log: slog.New(slog.DiscardHandler)})
	go l.Run(t.Context())
	return l
}

func accountOf(l *memory.Ledger, address string) *memory.Account {
	return l.Open(memory.Owner{Holder: fairshare.Holder{Subnet: netip.MustParseAddr(address)}}, memory.Sessions)
}

func wantUsed(t *testing.T, l *memory.Ledger, want int64) {
	t.Helper()
	synctest.Wait()
	if got := l.Usage(0).Heap; got != want {
		t.Errorf("got %d bytes in use, want %d", got, want)
	}
}

func TestPacedFrameCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, reader, done := newLedger(t), new(fileReader), make(chan struct{})
		r := meter(reader, accountOf(l, "192.0.2.1"))
		reader.report(100)
		go func() {
			defer close(done)
			_ = copyFrames(t.Context(), r, bridge.RTMP, newClockRepair(bridge.RTMP), func(bridge.Frame) {}, slog.New(slog.DiscardHandler))
		}()
		wantUsed(t, l, 101)
		<-done
		wantUsed(t, l, 100)
	})
}

func TestLargeFrameCountsWithItsCopies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, reader := newLedger(t), new(fileReader)
		meter(reader, accountOf(l, "192.0.2.1"))
		reader.report(smallFrames)
		wantUsed(t, l, smallFrames)
		reader.report(1000)
		wantUsed(t, l, smallFrames+4000)
		reader.report(-smallFrames - 1000)
		wantUsed(t, l, 0)
	})
}

func TestLargeFramesPauseWhileTheLedgerIsFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, reader := newLedger(t), new(fileReader)
		meter(reader, accountOf(l, "192.0.2.1"))
		other := accountOf(l, "192.0.2.2")
		other.OnEnd(func() { time.AfterFunc(100*time.Millisecond, other.Close) })
		other.Set(100 << 20)
		began := time.Now()
		reader.report(smallFrames)
		if got := time.Since(began); got != 0 {
			t.Errorf("small frames: got a pause of %v, want none", got)
		}
		reader.report(1)
		if got := time.Since(began); got < 100*time.Millisecond || got > 100*time.Millisecond+pauseStep {
			t.Errorf("a large frame: got a pause of %v, want the 100 ms until memory is freed", got)
		}
	})
}

func TestSmoothedFramesCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLedger(t)
		s := startSmoother(t.Context(), accountOf(l, "192.0.2.1"), func(bridge.Frame) {})
		for i := range time.Duration(4) { // the first is due at once
			s.write(bridge.Frame{Format: &bridge.Format{}, DTS: i * minStep, Data: make([]byte, 10)})
		}
		wantUsed(t, l, 30)
		s.close()
		wantUsed(t, l, 0)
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
		const frameSize, queueSize = 1 << 20, maxQueuedFrames * messageSize
		m, owner := newLedger(t), make(slowOwner)
		queue := func(from string, frames int) *forwarder {
			f, err := forward(t.Context(), owner, accountOf(m, from), "owner", hello{})
			if err != nil {
				t.Fatal(err)
			}
			for range frames {
				f.write(t.Context(), bridge.Frame{Format: &bridge.Format{ParameterSets: [][]byte{{1, 2}}}, Data: make([]byte, frameSize-2)})
			}
			return f
		}
		others := accountOf(m, "192.0.2.1")
		greedy, honest := queue("192.0.2.1", 9), queue("192.0.2.2", 3)
		wantUsed(t, m, 12*frameSize+2*queueSize)
		others.Set(53 << 20)
		time.Sleep(2 * time.Second) // the ledger first waits for queues to shrink
		others.Close()
		select {
		case <-greedy.ended():
		default:
			t.Error("the largest queue was kept")
		}
		if got := greedy.close(diagnosis.CauseInternal); got != diagnosis.CauseNodeLost {
			t.Errorf("got %q, want %q", got, diagnosis.CauseNodeLost)
		}
		close(owner)
		wantUsed(t, m, frameSize+queueSize) // the gob encoder's buffer
		honest.close(diagnosis.CausePeerClosed)
		wantUsed(t, m, 0)
	})
}

// holdingReader notes whether its incomplete frames were released.
type holdingReader struct {
	fileReader
	released bool
}

func (r *holdingReader) Release() { r.released = true }

func TestEndedReaderIsReleased(t *testing.T) {
	r := new(holdingReader)
	_ = copyFrames(t.Context(), meter(r, nil), bridge.SRT, newClockRepair(bridge.SRT), func(bridge.Frame) {}, slog.New(slog.DiscardHandler))
	if !r.released {
		t.Error("the reader still holds its frames")
	}
}
