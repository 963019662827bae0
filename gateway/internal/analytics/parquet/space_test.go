package parquet

import (
	"encoding/json"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/base/diskqueue"
	"github.com/sluicemedia/sluice/internal/test/testenv"
)

// A batch takes no more than the disk has above the registry's reserve, but at least 1 MiB.
func TestBatchFitsTheDisk(t *testing.T) {
	queue, err := diskqueue.OpenQueue(diskqueue.QueueConfig{Path: filepath.Join(t.TempDir(), "queue.db"), MaxBytes: 8 << 20, Log: slog.Default()})
	must(t, err)
	defer func() { must(t, queue.Close()) }()
	const events, perMiB = 64, 16
	for n := range events {
		e := event(n, time.Millisecond)
		e.Identity = strings.Repeat("x", 1<<20/perMiB)
		data, err := json.Marshal(e)
		must(t, err)
		queue.Put(data)
	}
	must(t, queue.Sync(t.Context()))
	for size, want := range map[string]int64{"32m": perMiB, "66m": 2 * perMiB, "128m": events} {
		b, _, err := writeBatch(t.Context(), testenv.SmallDisk(t, size), queue)
		must(t, err)
		if b.events != want {
			t.Errorf("a disk of %s: got a batch of %d events, want %d", size, b.events, want)
		}
	}
}
