package recording

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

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
	lock    dirLock
	catalog *Catalog
	table   *entryTable
	space   *spaceGuard
}

// entryTable holds the recordings of an archive in memory and keeps their directories up to date.
type entryTable struct {
	log *slog.Logger

	mu      sync.Mutex        // guards the fields below and the entries
	entries map[string]*entry // by id
	order   index             // orders entries for paging
	active  map[*entry]bool   // the entries that may still need a job
	changed chan struct{}     // closed and replaced when an entry changes
	closed  bool
}

func newEntryTable(log *slog.Logger) *entryTable {
	return &entryTable{log: log, entries: make(map[string]*entry), order: make(index), active: make(map[*entry]bool), changed: make(chan struct{})}
}

// entry is the in-memory state of a recording.
type entry struct {
	dir    string     // immutable
	saveMu sync.Mutex // held while the record is written to disk
	// unreadable marks a placeholder for a manifest that cannot be read. It is
	// immutable.
	unreadable bool

	record
	recorder *recorder.Recorder // nil before the recording starts and after it ends
	stopping bool               // the recorder was asked to stop
	job      job                // the running job, or jobNone
	abort    context.CancelFunc // cancels the running job
	holds    int                // number of calls using the entry; no job starts while it is positive
	failures int                // consecutive failures of the next job
	retryAt  time.Time          // no job starts before this time
	since    time.Time          // time of the last progress
	damage   map[int]string     // descriptions of damaged media files, by part
	progress float64            // of the running jobCompose
}

// Open loads the recordings in cfg.Dir and resumes the work that the previous process
// left unfinished. It fails if another archive has the directory open.
func Open(cfg Config) (*Archive, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	a := &Archive{cfg: cfg, prune: make(chan struct{}, 1), table: newEntryTable(cfg.Log)}
	a.space = &spaceGuard{dir: cfg.Dir, minFree: cfg.MinFree, log: cfg.Log, table: a.table, restartFree: make(map[string]int64)}
	a.catalog = newCatalog(a)
	if err := a.lock.acquire(cfg.Dir, cfg.Log); err != nil {
		return nil, err
	}
	l := loader{cfg: &a.cfg, table: a.table}
	if err := l.load(); err != nil {
		a.lock.release()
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
	}
	return a, nil
}

// Info returns the manifest of a recording, or ErrNotFound.
func (a *Archive) Info(id string) (Manifest, error) {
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
	return a.list(func(e *entry) bool { return room == "" || e.Room == room })
}

// list is List for the entries that match. It calls match with a.table.mu held.
func (a *Archive) list(match func(*entry) bool) []Manifest {
	a.confirm()
	list := []Manifest{}
	a.table.mu.Lock()
	for _, e := range a.table.entries {
		if match(e) && e.isVisible() && !e.unreadable {
			list = append(list, e.info().Summary())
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
		if e := a.table.entries[cursorID(cursor)]; e.isVisible() {
			page = append(page, e.info().Summary())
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
}

// Stats returns the current counts.
func (a *Archive) Stats() Stats {
	s := Stats{Count: make(map[State]int64), Bytes: make(map[State]int64), Composites: make(map[CompositeState]int)}
	a.table.mu.Lock()
	defer a.table.mu.Unlock()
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
		if e.Error != "" || len(e.damage) > 0 {
			s.Troubled++
		}
	}
	return s
}

// Pending returns the number of recordings that a draining node should wait for: those
// being handed over, finished or uploaded. A recording whose finishing or upload has
// been failing for a minute is not counted, nor is one that is being composed.
func (a *Archive) Pending() (n int) {
	a.table.mu.Lock()
	defer a.table.mu.Unlock()
	for e := range a.table.active {
		if e.State == moving || (e.State == Finishing || e.State == Uploading || e.Unsynced) && (e.Error == "" || time.Since(e.since) < time.Minute) {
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
	a.lock.release()
}

// isVisible reports whether the recording is listed on this node.
func (e *entry) isVisible() bool { return e.State != moving && !e.Tentative }

// info returns the manifest, updated with the progress of a running recording and any
// damage.
func (e *entry) info() Manifest {
	m := e.Manifest
	if e.recorder != nil {
		m.Bytes, m.Duration = m.Bytes+e.recorder.Size(), time.Since(m.Started.Time).Milliseconds()
	}
	if len(e.damage) > 0 {
		m.Error = strings.Join(slices.Sorted(maps.Values(e.damage)), "; ")
	}
	if e.job == jobCompose && m.Composite.isPending() {
		c := *m.Composite
		c.State, c.Progress, m.Composite = CompositeRunning, e.progress, &c
	}
	return m
}

// change calls fn with t.mu held and wakes all callers of await.
func (t *entryTable) change(fn func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	fn()
	close(t.changed)
	t.changed = make(chan struct{})
}

// await blocks until cond returns true or ctx is done. It calls cond with t.mu held.
func (t *entryTable) await(ctx context.Context, cond func() bool) error {
	for {
		t.mu.Lock()
		ok, changed := cond(), t.changed
		t.mu.Unlock()
		if ok {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// anyActive reports whether an active entry matches. The caller must hold t.mu.
func (t *entryTable) anyActive(match func(*entry) bool) bool {
	for e := range t.active {
		if match(e) {
			return true
		}
	}
	return false
}

// filterActive returns the active entries that match. It calls match with t.mu held.
func (t *entryTable) filterActive(match func(*entry) bool) (list []*entry) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for e := range t.active {
		if match(e) {
			list = append(list, e)
		}
	}
	return list
}

// recordOf returns a copy of an entry's record.
func (t *entryTable) recordOf(e *entry) record {
	t.mu.Lock()
	defer t.mu.Unlock()
	return e.record
}

// update calls edit with t.mu held and then saves the entry's record.
func (t *entryTable) update(e *entry, edit func()) (record, error) {
	t.change(edit)
	e.saveMu.Lock()
	defer e.saveMu.Unlock()
	r := t.recordOf(e) // includes concurrent changes
	return r, r.save(filepath.Join(e.dir, manifestFile))
}

// updateOrWarn is like update but only logs a failure to save. It is for changes whose
// loss merely makes the next start repeat some work.
func (t *entryTable) updateOrWarn(e *entry, edit func()) record {
	r, err := t.update(e, edit)
	if err != nil {
		t.log.Warn("the manifest of a recording could not be written", "recording", r.ID, "err", err)
	}
	return r
}

// release drops a hold on an entry.
func (t *entryTable) release(e *entry) { t.change(func() { e.holds-- }) }
