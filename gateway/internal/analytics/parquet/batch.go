package parquet

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/analytics/schema"
	"github.com/sluicemedia/sluice/internal/base/atomicfile"
	"github.com/sluicemedia/sluice/internal/base/diskqueue"
	"github.com/sluicemedia/sluice/internal/base/diskspace"
	"github.com/sluicemedia/sluice/internal/base/osfile"
)

// These limit a batch, and with it the memory that encoding takes.
const (
	maxBatchEvents = 100_000
	maxBatchBytes  = 64 << 20 // as JSON
	minBatchBytes  = 1 << 20  // the limit on a disk that is almost full
	maxBatchDates  = 3
	readSize       = 256 << 10
)

const (
	unfinishedDir = "unfinished"
	batchFormat   = "batch-%d-%d-%s"
)

// batch is a directory of the outbox with finished files. A file named DATE_NAME is stored
// as date=DATE/NAME.
type batch struct {
	last   uint64 // the sequence number of its last event
	events int64
	queue  string // the ID of the queue that last refers to
}

func (b *batch) dir(outbox string) string {
	return filepath.Join(outbox, fmt.Sprintf(batchFormat, b.last, b.events, b.queue))
}

// findBatch returns the batch in the outbox, or nil.
func findBatch(outbox string) (*batch, error) {
	entries, err := os.ReadDir(outbox)
	for _, entry := range entries {
		var b batch
		if _, err := fmt.Sscanf(entry.Name(), batchFormat, &b.last, &b.events, &b.queue); err == nil && entry.IsDir() {
			return &b, nil
		}
	}
	return nil, err
}

// storeKey returns the key of a batch's file.
func storeKey(name string) (key string, ok bool) {
	date, name, ok := strings.Cut(name, "_")
	return "date=" + date + "/" + name, ok && strings.HasSuffix(name, ".parquet")
}

// batchWriter encodes the oldest events of a queue.
type batchWriter struct {
	batch
	temp       string
	files      map[string]*file // by date
	bytes      int
	maxBytes   int
	unreadable uint64 // records that were skipped
}

// writeBatch creates a batch in the outbox, which must have none. It returns nil if the queue is
// empty, and also the number of records that are not events.
func writeBatch(ctx context.Context, outbox string, queue *diskqueue.Queue) (b *batch, unreadable uint64, err error) {
	w := batchWriter{queue: queue.ID(), temp: filepath.Join(outbox, unfinishedDir), files: map[string]*file{}}
	w.maxBytes = maxBatchBytes
	if free, known := diskspace.Free(outbox); known { // files are smaller than their JSON
		w.maxBytes = int(min(max(free-diskspace.Reserve, minBatchBytes), maxBatchBytes))
	}
	if err := errors.Join(os.RemoveAll(w.temp), os.Mkdir(w.temp, 0o700)); err != nil {
		return nil, 0, err
	}
	defer func() { _ = os.RemoveAll(w.temp) }() // the next call tries again
	err = w.fill(ctx, queue)
	for _, f := range w.files {
		if err == nil {
			err = f.finish()
		}
		err = errors.Join(err, f.out.Close())
	}
	if err != nil || w.last == 0 {
		return nil, 0, err
	}
	if err := atomicfile.SyncDir(w.temp); err != nil {
		return nil, 0, err
	}
	if err := osfile.Rename(w.temp, w.dir(outbox)); err != nil {
		return nil, 0, err
	}
	return &w.batch, w.unreadable, nil
}

// fill adds events until the batch is full or the queue has no more.
func (w *batchWriter) fill(ctx context.Context, queue *diskqueue.Queue) error {
	for ctx.Err() == nil {
		records, err := queue.Read(w.last, readSize)
		if err != nil || len(records) == 0 {
			return err
		}
		for _, r := range records {
			if added, err := w.add(r.Data); err != nil || !added {
				return err
			}
			w.last = r.Seq
		}
	}
	return ctx.Err()
}

// add writes an event to the file of its date. It reports false if the batch is full.
func (w *batchWriter) add(data []byte) (added bool, err error) {
	if w.events >= maxBatchEvents || w.bytes >= w.maxBytes {
		return false, nil
	}
	var e schema.Event
	if json.Unmarshal(data, &e) != nil {
		w.unreadable++
		return true, nil //nolint:nilerr // one damaged record must not stop the export
	}
	date := e.Time.UTC().Format(time.DateOnly)
	f := w.files[date]
	if f == nil {
		if len(w.files) == maxBatchDates {
			return false, nil
		}
		// The name is random, because a copied data directory would repeat anything else.
		name := date + "_" + e.Time.UTC().Format("150405") + "-" + strings.ToLower(rand.Text()) + ".parquet"
		if f, err = createFile(filepath.Join(w.temp, name)); err != nil {
			return false, err
		}
		w.files[date] = f
	}
	w.events++
	w.bytes += len(data)
	return true, f.add(&e)
}
