package diskqueue

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func openQueue(t *testing.T, path string, maxBytes int64) *Queue {
	t.Helper()
	q, err := OpenQueue(QueueConfig{Path: path, MaxBytes: maxBytes, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { q.Close() })
	return q
}

func syncAndRead(t *testing.T, q *Queue, after uint64, maxBytes int) (list []string) {
	t.Helper()
	if err := q.Sync(t.Context()); err != nil {
		t.Fatal(err)
	}
	records, err := q.Read(after, maxBytes)
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range records {
		if want := fmt.Sprintf("%04d", r.Seq); string(r.Data) != want {
			t.Fatalf("got record %q, want %q", r.Data, want)
		}
		list = append(list, string(r.Data))
	}
	return list
}

// Random operations and restarts leave the same records as in a slice.
func TestQueueMatchesModel(t *testing.T) {
	const capacity, size = 20, 2*numberSize + 4
	path := filepath.Join(t.TempDir(), "queue.db")
	q := openQueue(t, path, capacity*size)
	random := rand.New(rand.NewPCG(1, 2))
	var model []string
	var last, dropped uint64
	for range 40 {
		switch random.IntN(4) {
		case 0:
			model = model[random.IntN(len(model)+1):]
			q.Ack(last - uint64(len(model)))
		case 1:
			if err := q.Close(); err != nil {
				t.Fatal(err)
			}
			q, dropped = openQueue(t, path, capacity*size), 0
		default:
			for range random.IntN(capacity) {
				last++
				model = append(model, fmt.Sprintf("%04d", last))
				q.Put([]byte(model[len(model)-1]))
			}
			excess := max(len(model)-capacity, 0)
			model, dropped = model[excess:], dropped+uint64(excess)
		}
		if got := syncAndRead(t, q, 0, 1<<20); !slices.Equal(got, model) {
			t.Fatalf("got %v, want %v", got, model)
		}
		if s := q.Stats(); s.Records != len(model) || s.Bytes != int64(len(model)*size) || s.Dropped != dropped || s.Oldest.IsZero() != (len(model) == 0) {
			t.Fatalf("got %+v, want %d records and %d dropped", s, len(model), dropped)
		}
	}
}

func TestQueueCommitsWithoutSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := openQueue(t, filepath.Join(t.TempDir(), "queue.db"), 1<<20)
		start := time.Now()
		for i := range 5 {
			q.Put(fmt.Appendf(nil, "%04d", i+1))
		}
		<-q.Ready()
		if s := q.Stats(); time.Since(start) != queueGather || s.Records != 5 || !s.Oldest.Equal(start) {
			t.Errorf("got %+v after %v, want 5 records after %v", s, time.Since(start), queueGather)
		}
		if got, want := syncAndRead(t, q, 1, 5), []string{"0002", "0003"}; !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	})
}

func TestDamagedQueueIsSetAside(t *testing.T) {
	path := filepath.Join(t.TempDir(), "queue.db")
	if err := os.WriteFile(path, slices.Repeat([]byte("damaged "), 4096), 0o600); err != nil {
		t.Fatal(err)
	}
	q := openQueue(t, path, 1<<20)
	q.Put([]byte("0001"))
	backups, _ := filepath.Glob(path + ".damaged-*")
	if got := syncAndRead(t, q, 0, 1); len(got) != 1 || len(backups) != 1 {
		t.Errorf("got records %v and backups %v, want one of each", got, backups)
	}
}

// While commits fail, values wait up to the limit, and failures and losses are reported
// once. Afterwards the values are committed in order.
func TestWriterRecovers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const kept = 2*MaxBatch + 1
		var repaired atomic.Bool
		var reports atomic.Int32
		var written []int
		w := NewWriter(WriterConfig[int]{
			MaxBytes: kept, Recover: time.Second,
			Commit: func(batch []int) error {
				if !repaired.Load() {
					return errors.New("disk full")
				}
				if len(batch) > 0 { // an empty commit may follow Sync
					written = append(written, batch...)
				}
				return nil
			},
			OnLoss:    func(string, uint64) { reports.Add(1) },
			OnFailure: func(error) { reports.Add(1) },
		})
		w.Start()
		defer w.Close()
		for i := range kept + 7 {
			w.Put(i, Charge{Size: 1})
		}
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		if err := w.Sync(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Sync: got %v, want a timeout", err)
		}
		repaired.Store(true)
		if err := w.Sync(t.Context()); err != nil {
			t.Fatal(err)
		}
		if len(written) != kept || !slices.IsSorted(written) || w.Lost() != 7 || reports.Load() != 2 {
			t.Errorf("got %d written, %d lost and %d reports, want %d in order, 7 and 2", len(written), w.Lost(), reports.Load(), kept)
		}
	})
}
