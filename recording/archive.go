package recording

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/internal/base/clockguard"
	"github.com/sluicemedia/sluice/internal/base/dirlock"
	"github.com/sluicemedia/sluice/recording/recorder"
)

// Errors returned by Archive and Catalog.
var (
	ErrNotFound = errors.New("recording: no such recording")
	ErrRunning  = errors.New("recording: already being recorded")
	ErrNotLive  = errors.New("recording: no publication is live")
	ErrNoSpace  = errors.New("recording: the disk is too full")
	ErrDisk     = errors.New("recording: cannot write to the disk")
	ErrClosed   = errors.New("recording: closed")
	ErrBusy     = errors.New("recording: not finished yet")
	ErrStore    = errors.New("recording: the store is unavailable")
)

// Archive manages the running and finished recordings of a node.
type Archive struct {
	cfg     Config
	cancel  context.CancelFunc // stops the background goroutines
	wg      sync.WaitGroup
	prune   chan struct{} // capacity 1; wakes the retention goroutine
	lock    dirlock.Lock
	catalog *Catalog
	table   *entryTable
	space   *spaceGuard
	clock   *clockguard.Guard
	hidden  hiddenSet
}

// Open loads the recordings in cfg.Dir and resumes the work that the previous process
// left unfinished. It fails if another archive has the directory open.
func Open(cfg Config) (*Archive, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	a := &Archive{cfg: cfg, prune: make(chan struct{}, 1), table: newEntryTable(cfg.Log), clock: clockguard.New(cfg.Log)}
	a.space = &spaceGuard{dir: cfg.Dir, minFree: cfg.MinFree, reserve: cfg.Reserve, log: cfg.Log, table: a.table, restartFree: make(map[string]int64)}
	a.catalog = newCatalog(a)
	if err := a.lock.Acquire(cfg.Dir, cfg.Log); err != nil {
		return nil, fmt.Errorf("recording: %w", err)
	}
	l := loader{cfg: &a.cfg, table: a.table}
	if err := l.load(); err != nil {
		a.lock.Release()
		return nil, err
	}
	if err := a.space.checkStartSpace(); err != nil {
		cfg.Log.Warn("recordings cannot start; free some space or lower --record-min-free", "dir", cfg.Dir, "err", err)
	}
	ctx, cancel := context.WithCancel(context.Background()) //nolint:forbidigo // Close cancels it
	a.cancel = cancel
	s := &scheduler{cfg: &a.cfg, table: a.table, space: a.space, worker: a.worker, confirm: a.confirm}
	a.wg.Go(func() { s.run(ctx) })
	a.wg.Go(func() { a.runRetention(ctx) })
	if cfg.Store != nil {
		a.wg.Go(func() { a.catalog.run(ctx) })
	} else {
		a.wg.Go(func() { a.findSharedIDs(ctx) })
	}
	if cfg.backsUp() {
		a.wg.Go(func() { a.runBackups(ctx) })
		a.wg.Go(func() { a.runRecovery(ctx) })
	}
	return a, nil
}

// Info returns the manifest of a recording, or ErrNotFound.
func (a *Archive) Info(id string) (Manifest, error) {
	if a.hidden.has(id) {
		return Manifest{}, ErrNotFound
	}
	return a.lookUp(id)
}

// lookUp is like Info, and also finds a hidden recording.
func (a *Archive) lookUp(id string) (Manifest, error) {
	a.confirm()
	a.table.mu.Lock()
	defer a.table.mu.Unlock()
	if e := a.table.entries[id]; e != nil && e.isVisible() {
		return e.info(), nil
	}
	return Manifest{}, ErrNotFound
}

// List returns the summaries of a room's recordings, newest first. An empty room
// selects all rooms. Recordings whose manifest cannot be read are omitted.
func (a *Archive) List(room string) []Manifest {
	a.confirm()
	list := []Manifest{}
	a.table.mu.Lock()
	for _, e := range a.table.entries {
		if (room == "" || e.Room == room) && e.isVisible() && !e.unreadable && !a.hidden.has(e.ID) {
			list = append(list, e.info().summary())
		}
	}
	a.table.mu.Unlock()
	slices.SortFunc(list, newestFirst)
	return list
}

// Page returns the summaries of up to limit recordings of a room that follow a cursor, the
// oldest first. See [Manifest.Cursor].
func (a *Archive) Page(room, after string, limit int) (page []Manifest) {
	a.confirm()
	a.table.mu.Lock()
	defer a.table.mu.Unlock()
	for _, cursor := range a.table.order.after(room, after) {
		if len(page) >= limit {
			break
		}
		if e := a.table.entries[cursorID(cursor)]; e.isVisible() && !a.hidden.has(e.ID) {
			page = append(page, e.info().summary())
		}
	}
	return page
}

// Running returns the recordings of a room that are in progress. An empty room selects
// all rooms.
func (a *Archive) Running(room string) (list []Manifest) {
	a.confirm()
	a.table.mu.Lock()
	defer a.table.mu.Unlock()
	for e := range a.table.active {
		if (room == "" || e.Room == room) && e.State == Recording && e.isVisible() {
			list = append(list, e.info())
		}
	}
	return list
}

// Stats counts the recordings of a node.
type Stats struct {
	Count, Bytes map[State]int64
	Incomplete   int // finished recordings that are not complete
	Troubled     int // recordings that have an Error
	Composites   map[CompositeState]int
	BackupLag    time.Duration // the longest time that the backup of a running recording is behind
	// DeletedBytes counts the recordings and backups that were deleted since Open, by reason:
	// "expired", "ordered", "evicted" or "superseded".
	DeletedBytes map[string]int64
}

// Stats returns the current counts.
func (a *Archive) Stats() Stats {
	s := Stats{Count: make(map[State]int64), Bytes: make(map[State]int64), Composites: make(map[CompositeState]int)}
	a.table.mu.Lock()
	defer a.table.mu.Unlock()
	s.DeletedBytes = make(map[string]int64)
	for why, bytes := range a.table.deletedBytes {
		s.DeletedBytes[string(why)] = bytes
	}
	for _, e := range a.table.entries {
		m := e.info()
		s.Count[e.State]++
		s.Bytes[e.State] += m.Bytes
		if m.Composite != nil {
			s.Composites[m.Composite.State]++
		}
		if len(e.Parts) > 0 && !e.Complete {
			s.Incomplete++
		}
		if e.backingUp && e.recorder != nil {
			s.BackupLag = max(s.BackupLag, time.Since(e.backedUpTo))
		}
		if e.Error != "" || len(e.damage) > 0 {
			s.Troubled++
		}
	}
	return s
}

// Pending returns the number of recordings that a draining node should wait for: those
// being handed over, finished or uploaded. A recording whose finishing or upload has
// been failing for a minute is not counted, nor is one that is being composed, unless it
// is shared: its participants wait for the composite.
func (a *Archive) Pending() (n int) {
	a.table.mu.Lock()
	defer a.table.mu.Unlock()
	for e := range a.table.active {
		isBusy := e.State == Finishing || e.State == Uploading || e.Unsynced || e.Share && e.Composite.isPending()
		if e.State == moving || isBusy && (e.Error == "" || time.Since(e.since) < time.Minute) {
			n++
		}
	}
	return n
}

// closeTimeout is how long Close waits for the finisher. It is enough for about 100 MB.
const closeTimeout = 700 * time.Millisecond

// Close stops all recordings and waits until all writes have ended. Recordings that
// cannot be finished quickly are finished after the next Open.
func (a *Archive) Close() {
	a.table.change(func() {
		a.table.closed = true
		for e := range a.table.active {
			if e.recorder != nil {
				e.recorder.Stop(recorder.NodeStopped)
			}
		}
	})
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout) //nolint:forbidigo // Close has no caller context
	defer cancel()
	if a.table.await(ctx, func() bool {
		return !a.table.anyActive(func(e *entry) bool { return e.State == Recording || e.State == Finishing || e.job == jobFinish })
	}) != nil {
		a.cfg.Log.Info("unfinished recordings will be finished at the next start")
	}
	a.cancel()
	a.wg.Wait()
	for _, e := range a.table.filterActive(func(e *entry) bool { return e.Unannounced }) {
		a.table.updateOrWarn(e, func() { e.Unannounced = false }) // the receiver of OnChange is closed after the archive
	}
	if a.cfg.Store != nil {
		a.cfg.Store.Close()
	}
	a.lock.Release()
}
