package recording

import (
	"fmt"
	"log/slog"

	"github.com/sluicemedia/sluice/internal/base/diskspace"
	"github.com/sluicemedia/sluice/recording/recorder"
)

// spaceGuard refuses and stops recordings that would leave less than Config.MinFree on the disk.
type spaceGuard struct {
	dir     string
	minFree int64
	reserve func() int64 // may be nil
	log     *slog.Logger
	table   *entryTable // its mutex also guards the fields below
	// restartFree has the free bytes that a room needs to record again after stopOversized has
	// stopped it. Otherwise its next recordings would use up the space of those that still run.
	restartFree map[string]int64
	// freeBeforeCopy is the number of bytes that were free when the latest jobFinish began.
	freeBeforeCopy int64
}

// free returns the free bytes of the disk that are not reserved for others.
func (g *spaceGuard) free() (bytes int64, known bool) {
	bytes, known = diskspace.Free(g.dir)
	if g.reserve != nil {
		bytes -= g.reserve()
	}
	return bytes, known
}

// beginCopy must be called before a jobFinish writes anything.
func (g *spaceGuard) beginCopy() {
	free, _ := g.free()
	g.table.mu.Lock()
	defer g.table.mu.Unlock()
	g.freeBeforeCopy = free
}

// startReserve returns the bytes that must be free for a recording to start. Without the
// margin, it could be stopped right after it starts.
func (g *spaceGuard) startReserve() int64 { return g.minFree + g.minFree/16 }

// checkStartSpace returns ErrNoSpace if a recording cannot start.
func (g *spaceGuard) checkStartSpace() error { return g.checkSpace(g.startReserve()) }

// checkRestartSpace returns ErrNoSpace if an entry's room has less than its restartFree.
func (g *spaceGuard) checkRestartSpace(e *entry) error {
	free, known := g.free()
	g.table.mu.Lock()
	defer g.table.mu.Unlock()
	if known && free < g.restartFree[e.Room] {
		return fmt.Errorf("%w: the rest is kept for running recordings", ErrNoSpace)
	}
	delete(g.restartFree, e.Room)
	return nil
}

// checkSpace returns ErrNoSpace if fewer than want bytes would remain free while the
// recordings are finished.
func (g *spaceGuard) checkSpace(want int64) error {
	free, known := g.freeWhileFinishing()
	if !known || free >= want {
		return nil
	}
	err := fmt.Errorf("%w: %d MiB are left, and %d MiB must stay free", ErrNoSpace, max(0, free)>>20, want>>20)
	if g.reserve != nil && g.reserve() > 0 {
		err = fmt.Errorf("%w; %d MiB more are reserved for DVR", err, g.reserve()>>20)
	}
	return err
}

// freeWhileFinishing returns the bytes that remain free while the recordings are
// finished. Finishing copies one recording at a time, so it needs the size of the largest.
func (g *spaceGuard) freeWhileFinishing() (free int64, known bool) {
	free, known = g.free()
	var largest int64
	g.table.mu.Lock()
	defer g.table.mu.Unlock()
	for e := range g.table.active {
		if e.State == Recording || e.State == Finishing && e.job == jobNone {
			largest = max(largest, e.info().Bytes)
		}
		if e.job == jobFinish {
			// Either the copy or the spool files are removed soon. That returns no more
			// than the disk has lost since the job began.
			free += min(e.Bytes, max(0, g.freeBeforeCopy-free))
		}
	}
	return free - largest, known
}

// chunkLimit returns how many bytes of media the next chunk of a backup may have. The chunks of
// all backups together get half of the space that running recordings can still use.
func (g *spaceGuard) chunkLimit() int64 {
	free, known := g.freeWhileFinishing()
	if !known {
		return maxChunkMedia
	}
	backups := len(g.table.filterActive(func(e *entry) bool { return e.backingUp }))
	return min(maxChunkMedia, (free-g.minFree)/int64(2*max(1, backups)))
}

// stopOversized stops each recording whose finishing would leave less than MinFree. The largest
// is the first, and the space that was kept for its copy then goes to the others.
func (g *spaceGuard) stopOversized() {
	running := make(map[*entry]Manifest)
	var copied int64  // the most that the running copy returns; read before the disk, because the job may end in between
	var waiting int64 // the largest copy that has yet to start
	g.table.mu.Lock()
	for e := range g.table.active {
		if e.recorder != nil && !e.stopping {
			running[e] = e.info()
		} else if e.job == jobFinish {
			copied += e.Bytes
		} else if e.State == Recording || e.State == Finishing {
			waiting = max(waiting, e.info().Bytes)
		}
	}
	if len(running) == 0 {
		clear(g.restartFree)
	}
	g.table.mu.Unlock()
	if len(running) == 0 {
		return
	}
	free, known := g.free()
	for e, m := range running {
		if known && g.mustStop(m.Bytes, free, copied, waiting) {
			g.log.Error("stopping a recording: the disk is too full", "recording", m.ID, "room", m.Room, "bytes", m.Bytes, "free", free)
			g.table.change(func() { g.restartFree[m.Room] = g.minFree + m.Bytes*3/2 })
			g.table.stopRecorder(e, recorder.Disk)
		}
	}
}

// mustStop reports whether a running recording of a size has to stop. While other recordings
// are copied or wait for that, it may use half of MinFree, which their end gives back.
func (g *spaceGuard) mustStop(size, free, copied, waiting int64) bool {
	return free+copied-size < g.minFree || free-waiting < g.minFree/2
}
