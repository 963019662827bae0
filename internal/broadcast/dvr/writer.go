package dvr

import (
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/broadcast/hls/packager"
)

const (
	// maxQueue is how many bytes of a room may wait for the disk. An empty queue takes any piece.
	maxQueue = 32 << 20
	// handoverTime is how long a stream stays open here after its room has moved. By then the new
	// owner continues it, or never will.
	handoverTime = 10 * time.Second
	// closeTimeout is how long a stopping node waits for its disk.
	closeTimeout = 5 * time.Second
)

var errNoSpace = errors.New("the disk has no space above --record-min-free, or the open chunks exceed --dvr-size")

// writers stores the pieces of this node's packagers. Each series has a goroutine, so that a
// slow disk never delays a packager.
type writers struct {
	disk     *disk
	space    *space
	lost     *losses
	ledger   *memory.Ledger
	log      *slog.Logger
	settings func(room string) (cluster.Room, bool)
	owns     func(room string) bool
	catchUp  func() bool       // brings the registry up to date, and reports whether it could
	onState  func(room string) // the result of state may have changed
	onClose  func()            // a chunk has been closed

	running sync.WaitGroup

	mu     sync.Mutex // guards the fields below, and those of each writer that say so
	active map[series]*writer
	moved  map[series]movedStream
}

// movedStream is a stream that another node may continue.
type movedStream struct {
	stream
	until time.Time
}

// writer writes one series.
type writer struct {
	*writers
	series  series
	account *memory.Account
	wake    chan struct{}

	// These belong to the goroutine.
	open      *openChunk // nil between chunks
	wasCutOff bool       // the registry may have been outdated at the last piece

	// writers.mu guards the fields below.
	current   *sink         // nil if no packager is running
	queue     []queuedPiece // the first one is being written
	queued    int           // bytes
	listed    chunk         // the summary of open; zero without pieces
	stored    bool          // a piece has been written
	cause     Cause         // why the last piece was lost; "" if it was not
	mustClose bool          // retention needs the open chunk
	broken    bool          // it was lost in writing, so nothing can extend its span
}

type queuedPiece struct {
	stream
	isCurrent func() bool
	packager.Piece
}

// sink is the packager.Sink of one generation.
type sink struct {
	writer    *writer
	stream    stream
	isCurrent func() bool // see hls.Generation
}

// openSink returns the sink of a generation.
func (ws *writers) openSink(s series, st stream, isCurrent func() bool) *sink {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	w := ws.active[s]
	if w == nil {
		w = &writer{writers: ws, series: s, account: ws.ledger.OpenRoom(s.room, memory.Queues), wake: make(chan struct{}, 1)}
		ws.active[s] = w
		ws.running.Go(w.run)
	}
	w.current = &sink{w, st, isCurrent}
	return w.current
}

// Add queues a piece, or drops it if the queue is full.
func (s *sink) Add(p packager.Piece) {
	w := s.writer
	defer w.signal()
	w.mu.Lock()
	defer w.mu.Unlock()
	size := w.queued + p.Size()
	switch {
	case len(w.queue) > 0 && size > maxQueue:
		w.cause = CauseDisk
	case len(w.queue) > 0 && w.account.MustDrop(size, p.Date.Sub(w.queue[0].Date)-p.Target):
		w.cause = CauseOverloaded
	default:
		w.queue, w.queued = append(w.queue, queuedPiece{s.stream, s.isCurrent, p}), size
		w.account.Set(int64(size))
		return
	}
	w.lost.add(w.cause, p.Duration)
}

// Close ends the generation on this node.
func (s *sink) Close() {
	w := s.writer
	hasMoved := !w.owns(w.series.room)
	defer w.signal()
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.current == s {
		w.current = nil
	}
	now := time.Now()
	for other, m := range w.moved {
		if now.After(m.until) {
			delete(w.moved, other)
		}
	}
	if hasMoved {
		w.moved[w.series] = movedStream{s.stream, now.Add(handoverTime)}
	}
}

func (w *writer) signal() {
	signal(w.wake)
	w.onState(w.series.room)
}

// run writes the queue until it is empty and no packager is running.
func (w *writer) run() {
	for {
		w.mu.Lock()
		queue, current, mustClose := w.queue, w.current, w.mustClose
		w.mustClose = false
		done := len(queue) == 0 && current == nil && w.open == nil
		if done {
			delete(w.active, w.series)
		}
		w.mu.Unlock()
		switch {
		case done:
			w.account.Close()
			w.onState(w.series.room)
			return
		case w.open != nil && mustClose:
			w.closeChunk()
			signal(w.space.exceeded)
		case len(queue) > 0:
			w.finishPiece(w.write(w.verified(queue[0])))
			w.space.sweepIfExceeded()
		case w.open != nil && (current == nil || current.stream.generation != w.open.generation):
			w.closeChunk()
		default:
			<-w.wake
		}
	}
}

// verified returns a piece as locked if this node cannot tell what the room was. A node that is cut
// off from the leader does not learn that its room has been closed, and its publishers continue.
func (w *writer) verified(p queuedPiece) queuedPiece {
	isCutOff := !w.catchUp() || w.wasCutOff && !p.isCurrent()
	if isCutOff && !w.wasCutOff && p.audience != Locked {
		w.log.Warn("the room's past is stored as locked while this node cannot reach the leader", "room", w.series.room)
	}
	w.wasCutOff = isCutOff
	if isCutOff {
		p.audience = Locked
	}
	return p
}

// write appends a piece to the open chunk, or to a new one.
func (w *writer) write(p queuedPiece) (err error) {
	room, _ := w.settings(w.series.room)
	if room.DVR == nil || seriesOf(room) != w.series {
		return nil // it would be erased at once
	}
	if w.open != nil && w.open.isRemoved() {
		w.closeChunk()
	}
	date, erased := millisOf(p.Date), erasedBefore(room.DVR)
	// A chunk also ends where the past was erased, so that all of that can be deleted, and where keep changes.
	if c := w.open; c != nil && (c.stream != p.stream || c.keep != room.DVR.Keep || p.Number != c.first+c.count || c.isFull(date, w.space.maxChunk()) || c.from < erased && erased <= date) {
		w.closeChunk()
	}
	if !w.space.take(int64(p.Size())) {
		err = errNoSpace
	} else if w.open == nil {
		w.open, err = w.disk.create(w.series, p.stream, room.DVR.Keep, p.Piece)
	}
	if err == nil {
		err = w.open.append(p.Piece)
	}
	if err != nil && w.open != nil {
		w.closeChunk()
	}
	return err
}

// finishPiece removes the first piece from the queue, and records the result of writing it.
func (w *writer) finishPiece(err error) {
	w.mu.Lock()
	p, wasBroken := w.queue[0], w.broken
	w.queue, w.queued = slices.Delete(w.queue, 0, 1), w.queued-p.Size()
	w.account.Set(int64(w.queued))
	w.broken = err != nil
	if err != nil {
		w.cause = CauseDisk
		w.lost.add(CauseDisk, p.Duration)
	} else if w.open != nil {
		w.listed, w.stored = w.open.chunk, true
		if len(w.queue) == 0 {
			w.cause = ""
		}
	}
	w.mu.Unlock()
	if err != nil && !wasBroken {
		w.log.Error("the room's past is not stored", "room", w.series.room, "err", err)
	}
	w.onState(w.series.room)
}

func (w *writer) closeChunk() {
	isRemoved := w.open.isRemoved()
	if err := w.open.close(); isRemoved {
		w.lost.add(CauseDisk, w.open.to.sub(w.open.from))
		w.log.Error("the last minutes of the room's DVR video are lost, because their file was removed", "room", w.series.room, "dir", w.disk.dir)
	} else if err != nil {
		w.log.Error("the last minutes of the room's past are hidden until the node restarts", "room", w.series.room, "err", err)
	}
	w.onClose()
	w.open = nil
	w.mu.Lock()
	defer w.mu.Unlock()
	w.listed = chunk{}
}

// unfinished returns the open chunk of a series, whose count is 0 if there is none, and the
// streams that may get more pieces. A piece is listed before its stream ends, and a chunk is on
// the disk before it is left out here.
func (ws *writers) unfinished(s series) (open chunk, streams []stream) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if m, ok := ws.moved[s]; ok && time.Now().Before(m.until) {
		streams = append(streams, m.stream)
	}
	w := ws.active[s]
	if w == nil {
		return open, streams
	}
	if w.current != nil && !w.broken {
		streams = append(streams, w.current.stream)
	}
	for _, p := range w.queue {
		if !w.broken && !slices.Contains(streams, p.stream) {
			streams = append(streams, p.stream)
		}
	}
	return w.listed, streams
}

// state reports whether a series is being stored, or why its last piece was lost.
func (ws *writers) state(s series) (storing bool, cause Cause) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if w := ws.active[s]; w != nil {
		return w.stored, w.cause
	}
	return false, ""
}

// closeOpen makes a series close its open chunk soon, so that it can be deleted.
func (ws *writers) closeOpen(s series) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if w := ws.active[s]; w != nil {
		w.mustClose = true
		signal(w.wake)
	}
}

// openBytes returns the size of the open chunk of each series that is being written.
func (ws *writers) openBytes() map[series]int64 {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	sizes := make(map[series]int64, len(ws.active))
	for s, w := range ws.active {
		sizes[s] = w.listed.bytes
	}
	return sizes
}

// wait returns when the last sink's pieces are on the disk, or after closeTimeout.
func (ws *writers) wait() {
	if !waitForDisk(&ws.running) {
		ws.log.Warn("the disk does not respond, so the last seconds of a room's past are not stored", "dir", ws.disk.dir)
	}
}

// waitForDisk waits for goroutines that use the disk, and reports whether they have ended within
// closeTimeout.
func waitForDisk(running *sync.WaitGroup) bool {
	done := make(chan struct{})
	go func() { // it outlives the node only with the goroutines that a hung disk blocks
		running.Wait()
		close(done)
	}()
	select {
	case <-done:
		return true
	case <-time.After(closeTimeout):
		return false
	}
}
