package recording

import (
	"errors"
	"testing"

	"github.com/sluicemedia/sluice/internal/base/diskspace"
	"github.com/sluicemedia/sluice/internal/test/testenv"
)

func TestRecordingsLeaveSpaceForFinishing(t *testing.T) {
	g := spaceGuard{minFree: 100}
	for name, c := range map[string]struct {
		size, free, copied, waiting int64
		stops                       bool
	}{
		"its copy fits":                 {400, 500, 0, 0, false},
		"its copy does not fit":         {401, 500, 0, 0, true},
		"a larger one has just stopped": {10, 500, 0, 401, false},
		"that copy would not fit":       {10, 450, 0, 401, true},
		"during that copy":              {10, 90, 401, 0, false},
		"that copy is running out":      {10, 49, 401, 0, true},
	} {
		if got := g.mustStop(c.size, c.free, c.copied, c.waiting); got != c.stops {
			t.Errorf("%s: got %t, want %t", name, got, c.stops)
		}
	}
}

func TestFinishingReturnsOnlyTheSpaceThatItTook(t *testing.T) {
	const unit = 1 << 40 // far more than other users of the disk write meanwhile
	dir := t.TempDir()
	free, known := diskspace.Free(dir)
	if !known {
		testenv.Missing(t, "a system that reports free disk space")
	}
	for name, c := range map[string]struct{ taken, returned int64 }{
		"before the copy, or after the spool is removed": {0, 0},
		"half copied":               {2, 2},
		"others have written too":   {6, 4},
		"others have removed files": {-2, 0},
	} {
		g := spaceGuard{dir: dir, table: newEntryTable(nil)}
		g.table.active[&entry{job: jobFinish, State: Finishing, Bytes: 4 * unit}] = true
		g.beginCopy()
		g.freeBeforeCopy += c.taken * unit
		if err := g.checkSpace(free + (c.returned-1)*unit); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if err := g.checkSpace(free + (c.returned+1)*unit); !errors.Is(err, ErrNoSpace) {
			t.Errorf("%s: got %v, want %v", name, err, ErrNoSpace)
		}
	}
}

func TestChunksShareHalfOfTheSpace(t *testing.T) {
	const backups, spare = 1000, 16 << 30 // far more than other users of the disk write meanwhile
	dir := t.TempDir()
	free, known := diskspace.Free(dir)
	if !known {
		testenv.Missing(t, "a system that reports free disk space")
	}
	g := spaceGuard{dir: dir, minFree: free - spare, table: newEntryTable(nil)}
	if got := g.chunkLimit(); got != maxChunkMedia {
		t.Errorf("one backup: got %d bytes, want %d", got, maxChunkMedia)
	}
	for range backups {
		g.table.active[&entry{backingUp: true}] = true
	}
	if got := backups * g.chunkLimit(); got < spare/4 || got > spare*3/4 {
		t.Errorf("got %d bytes for all chunks, want about half of %d", got, int64(spare))
	}
	g.minFree = free + spare
	if err := new(backup).prepare(Manifest{}, g.chunkLimit()); !errors.Is(err, ErrNoSpace) {
		t.Errorf("without space: got %v, want %v", err, ErrNoSpace)
	}
}
