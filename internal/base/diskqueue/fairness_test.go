package diskqueue

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"go.etcd.io/bbolt"

	"github.com/sluicemedia/sluice/internal/base/diskspace"
	"github.com/sluicemedia/sluice/internal/test/testenv"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func roomRecord(room string, size int) []byte {
	return fmt.Appendf(nil, `{"note":"\"room\":\"quiet\"","room":%q,"text":%q}`, room, strings.Repeat("x", size))
}

func syncAndReadAll(t *testing.T, q *Queue) []Record {
	t.Helper()
	if err := q.Sync(t.Context()); err != nil {
		t.Fatal(err)
	}
	records, err := q.Read(0, 1<<30)
	if err != nil {
		t.Fatal(err)
	}
	if got := q.Stats().Records; got != len(records) {
		t.Errorf("Stats: got %d records, want %d", got, len(records))
	}
	return records
}

func TestFloodDisplacesOnlyItself(t *testing.T) {
	for name, c := range map[string]struct{ maxBytes, size int }{
		"disk":   {10_000, 100},
		"memory": {1 << 20, 100 << 10},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { // nothing is committed before Sync
				path, quiet, loud := filepath.Join(t.TempDir(), "queue.db"), roomRecord("quiet", 10), roomRecord("loud", c.size)
				for round := 1; round <= 2; round++ { // the second continues from the file
					q := openQueue(t, path, int64(c.maxBytes))
					q.Put(quiet)
					for range 200 {
						q.Put(loud)
					}
					q.Put(quiet)
					kept := 0
					for _, r := range syncAndReadAll(t, q) {
						if bytes.Equal(r.Data, quiet) {
							kept++
						}
					}
					if s := q.Stats(); kept != 2*round || s.Dropped == 0 || s.Bytes > int64(c.maxBytes) {
						t.Fatalf("got %d records of the quiet room and %+v, want %d and a full queue", kept, s, 2*round)
					}
					if err := q.Close(); err != nil {
						t.Fatal(err)
					}
				}
			})
		})
	}
}

// The file shrinks after delivery, and keeps its ID, its numbers and its records.
func TestSpaceComesBack(t *testing.T) {
	path := filepath.Join(t.TempDir(), "queue.db")
	q := openQueue(t, path, 1<<30)
	id := q.ID()
	for range 100 {
		q.Put(roomRecord("a", 64<<10))
	}
	syncAndReadAll(t, q)
	q.Ack(99)
	testwait.Eventually(t, "the file shrinks", func() bool {
		info, err := os.Stat(path)
		return err == nil && info.Size() < 1<<20
	})
	q.Put(roomRecord("a", 1))
	if err := q.Close(); err != nil {
		t.Fatal(err)
	}
	q = openQueue(t, path, 1<<30)
	if records := syncAndReadAll(t, q); len(records) != 2 || records[0].Seq != 100 || records[1].Seq != 101 || q.ID() != id {
		t.Errorf("got %d records in the file %s, want 100 and 101 in %s", len(records), q.ID(), id)
	}
}

// The reserve is left even if the records need more pages than their limit allowed for.
func TestAppendFailsBeforeTheReserve(t *testing.T) {
	dir := testenv.SmallDisk(t, "80m")
	f, err := OpenFile(filepath.Join(dir, "file.db"), func(*bbolt.Tx) error { return nil }, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for n := uint64(0); err == nil; n++ {
		err = f.Append(0, func(tx *bbolt.Tx, _ int64) error {
			return tx.Bucket([]byte(MetaBucket)).Put(encodeNumber(n), make([]byte, 256<<10))
		})
	}
	if free, _ := diskspace.Free(dir); !errors.Is(err, diskspace.ErrLow) || free < diskspace.Reserve {
		t.Errorf("got %v with %d KiB free, want %v and the reserve", err, free>>10, diskspace.ErrLow)
	}
}
