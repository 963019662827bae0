//go:build long

package diskqueue

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/sluicemedia/sluice/internal/test/testenv"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// smallDisk mounts a tmpfs. It returns the path for a queue, and functions that use up and
// release the free space.
func smallDisk(t *testing.T) (path string, fill, release func()) {
	t.Helper()
	dir := testenv.SmallDisk(t, "8m")
	filler := filepath.Join(dir, "filler")
	fill = func() {
		if err := os.WriteFile(filler, make([]byte, 8<<20), 0o600); !errors.Is(err, syscall.ENOSPC) {
			t.Fatalf("fill the disk: got %v, want ENOSPC", err)
		}
	}
	release = func() {
		if err := os.Remove(filler); err != nil {
			t.Fatal(err)
		}
	}
	return filepath.Join(dir, "queue.db"), fill, release
}

func putRange(q *Queue, first, last int) {
	for n := first; n <= last; n++ {
		q.Put(fmt.Appendf(nil, "%04d", n))
	}
}

// On a full disk the reader continues, and new records wait in memory until there is space.
func TestQueueOnFullDisk(t *testing.T) {
	path, fill, release := smallDisk(t)
	q := openQueue(t, path, 1<<20)
	putRange(q, 1, 100)
	syncAndRead(t, q, 0, 1)
	fill()
	putRange(q, 101, 9000)
	testwait.Eventually(t, "a write fails", func() bool { return q.Stats().FailedWrites > 0 })
	q.Ack(60)
	if records, err := q.Read(0, 1<<20); err != nil || len(records) < 40 || !bytes.Equal(records[0].Data, []byte("0061")) {
		t.Fatalf("got %d records and error %v, want those from 61 on", len(records), err)
	}
	release()
	if got := syncAndRead(t, q, 0, 1<<20); len(got) != 9000-60 || q.Stats().Dropped != 0 {
		t.Errorf("got %d records and %+v, want all from 61 on", len(got), q.Stats())
	}
}

// Within the registry's reserve, the queue drops its oldest records instead of growing.
func TestQueueLeavesTheReserve(t *testing.T) {
	path, _, _ := smallDisk(t)
	q := openQueue(t, path, 1<<30)
	ctx, cancel := context.WithTimeout(t.Context(), testwait.HangGuard)
	defer cancel()
	for range 160 {
		q.Put(make([]byte, 64<<10))
		if err := q.Sync(ctx); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile(path+".registry", make([]byte, 4<<20), 0o600); err != nil {
		t.Error(err)
	}
	records, err := q.Read(0, 1<<30)
	if s := q.Stats(); err != nil || len(records) < 10 || records[len(records)-1].Seq != 160 || int(s.Dropped) != 160-len(records) {
		t.Errorf("got %d records, %v and %+v, want the newest, and the others counted", len(records), err, s)
	}
}

// Closing on a full disk counts the records in memory as lost. The others can be read after
// a restart, while the disk is still full.
func TestRestartOnFullDisk(t *testing.T) {
	path, fill, _ := smallDisk(t)
	q := openQueue(t, path, 1<<20)
	putRange(q, 1, 100)
	syncAndRead(t, q, 0, 1)
	fill()
	putRange(q, 101, 9000)
	if err := q.Close(); err != nil {
		t.Fatal(err)
	}
	kept := 9000 - int(q.Stats().Dropped)
	if got := syncAndRead(t, openQueue(t, path, 1<<20), 0, 1<<20); len(got) != kept || kept < 100 || kept == 9000 {
		t.Errorf("got %d records, want the %d that were not counted as lost", len(got), kept)
	}
}
