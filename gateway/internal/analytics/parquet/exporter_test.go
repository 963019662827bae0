package parquet

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/internal/base/diskqueue"
)

func expectStats(t *testing.T, x *Exporter, want Stats) {
	t.Helper()
	synctest.Wait()
	if got := x.Stats(); got != want {
		t.Fatalf("got %+v, want %+v", got, want)
	}
}

func TestWritesAfterInterval(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cfg := newConfig(t)
		x := open(t, cfg)
		time.Sleep(time.Hour) // the interval starts with an event
		x.Put(event(0, time.Second))
		time.Sleep(defaultInterval - time.Minute)
		x.Put(event(1, time.Second))
		must(t, x.Close())

		x = open(t, cfg) // a restart does not start it again
		defer x.Close()
		time.Sleep(time.Minute - time.Millisecond)
		expectStats(t, x, Stats{Backlog: 2})
		time.Sleep(time.Second)
		expectStats(t, x, Stats{Files: 1})
		expectEvents(t, cfg.Store, 0, 2)
		time.Sleep(time.Hour)
		expectStats(t, x, Stats{Files: 1})
		expectEmptyOutbox(t, cfg.Outbox)
	})
}

func TestWritesEarlyWhenManyWait(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cfg := newConfig(t)
		cfg.MaxBacklog = 16 << 10
		x := open(t, cfg)
		defer x.Close()
		for n := range 50 {
			x.Put(event(n, time.Second))
		}
		time.Sleep(time.Second)
		expectStats(t, x, Stats{Files: 1})
		expectEvents(t, cfg.Store, 0, 50)
	})
}

// During an outage the newest events are kept, and the others are counted.
func TestOutage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		cfg := newConfig(t)
		cfg.MaxBacklog, cfg.Log = 4<<10, slog.New(slog.NewTextHandler(&log, nil))
		x := open(t, cfg)
		defer x.Close()
		obstacle := filepath.Join(cfg.Store, "date=2026-03-01")
		synctest.Wait()
		must(t, os.WriteFile(obstacle, nil, 0o600))
		x.Put(event(1000, 0))
		if err := x.Flush(t.Context()); err == nil {
			t.Fatal("Flush succeeded, want an error")
		}
		for n := 900; n < 1000; n++ {
			x.Put(event(n, 0))
		}
		time.Sleep(10 * time.Minute)
		synctest.Wait()
		s := x.Stats()
		if !s.Failing || s.Files != 0 || s.Failures > 20 || s.Dropped == 0 || s.Backlog+int64(s.Dropped) != 101 {
			t.Fatalf("got %+v, want a few failures and 101 events waiting or dropped", s)
		}
		must(t, os.Remove(obstacle))
		time.Sleep(maxRetryDelay + time.Second)
		expectStats(t, x, Stats{Files: 2, Failures: s.Failures, Dropped: s.Dropped})
		expectEvents(t, cfg.Store, 900+int(s.Dropped), 1001)
		for _, want := range []string{"not a directory", "are lost", "written again"} {
			if !strings.Contains(log.String(), want) {
				t.Errorf("the log lacks %q:\n%s", want, &log)
			}
		}
	})
}

// hungDirectory is a directory whose system calls return only when release is closed.
type hungDirectory struct {
	directory
	release chan struct{}
}

func (d hungDirectory) put(ctx context.Context, _, _ string) error {
	return runUntilDone(ctx, func() error { <-d.release; return os.ErrDeadlineExceeded })
}

func TestHungStoreDelaysNothing(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cfg := newConfig(t)
		dest := hungDirectory{directory(cfg.Store), make(chan struct{})}
		defer close(dest.release)
		x, err := start(cfg, dest)
		must(t, err)
		began := time.Now()
		x.Put(event(0, 0))
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := x.Flush(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v, want a timeout", err)
		}
		x.Put(event(1, 0))
		must(t, x.Close())
		if d := time.Since(began); d != time.Second {
			t.Errorf("stopped after %v, want 1s", d)
		}
		x = open(t, cfg)
		must(t, errors.Join(x.Flush(t.Context()), x.Close()))
		expectEvents(t, cfg.Store, 0, 2)
	})
}

// fillQueue puts events from..to-1 in the queue of an outbox that is not in use.
func fillQueue(t *testing.T, outbox string, from, to int, step time.Duration) *diskqueue.Queue {
	t.Helper()
	must(t, os.MkdirAll(outbox, 0o700))
	q, err := diskqueue.OpenQueue(diskqueue.QueueConfig{Path: filepath.Join(outbox, "queue.db"), MaxBytes: defaultMaxBacklog, Log: slog.New(slog.DiscardHandler)})
	must(t, err)
	for n := from; n < to; n++ {
		data, err := json.Marshal(event(n, step))
		must(t, err)
		q.Put(data)
		if n%10_000 == 0 || n == to-1 {
			must(t, q.Sync(t.Context()))
		}
	}
	return q
}

// A batch must not acknowledge the events of a queue that replaced its own.
func TestBatchOutlivesItsQueue(t *testing.T) {
	t.Parallel()
	cfg := newConfig(t)
	q := fillQueue(t, cfg.Outbox, 0, 3, 0)
	_, _, err := writeBatch(t.Context(), cfg.Outbox, q)
	must(t, errors.Join(err, q.Close(), os.Remove(filepath.Join(cfg.Outbox, "queue.db"))))
	q = fillQueue(t, cfg.Outbox, 3, 5, 0)
	q.Put([]byte("damaged"))
	must(t, q.Close())
	x := open(t, cfg)
	defer x.Close()
	must(t, x.Flush(t.Context()))
	expectEvents(t, cfg.Store, 0, 5)
	if got, want := x.Stats(), (Stats{Files: 2, Dropped: 1}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
