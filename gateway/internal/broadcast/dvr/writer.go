package dvr

import (
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/dvr/segmenter"
	"github.com/sluicemedia/sluice/internal/base/memory"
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

var (
	errNoSpace       = errors.New("the disk has no space above --record-min-free (within --data, at least 64 MiB), or the open chunks exceed --dvr-size")
	errBeginningLost = errors.New("the beginning of a segment was not written, or its file was removed")
)

// writers stores the pieces of this node's segmenters. Each series has a goroutine, so that a
// slow disk never delays a segmenter.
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
	keep      int        // of the room, as last read
	wasCutOff bool       // the registry may have been outdated at the last piece

	// writers.mu guards the fields below.
	current   *sink         // nil if no segmenter is running
	queue     []queuedPiece // the first one is being written
	queued    int           // bytes
	listed    chunk         // the summary of open; zero without pieces
	openSize  int64         // its bytes, with those of a piece that has begun
	stored    bool          // a piece has been written
	cause     Cause         // why the last piece was lost; "" if it was not
	mustClose bool          // retention needs the open chunk
	broken    bool          // it was lost in writing, so nothing can extend its span
}

type queuedPiece struct {
	stream
	allows func(time.Time) bool
	added  time.Time
	segmenter.Piece
}

// sink is the segmenter.Sink of one generation.
type sink struct {
	writer   *writer
	stream   stream
	dropping Cause // why the current piece is dropped; "" if it is not
	allows   func(time.Time) bool
}

// openSink returns the sink of a generation. allows reports whether its audience held at a time.
func (ws *writers) openSink(s series, st stream, allows func(time.Time) bool) *sink {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	w := ws.active[s]
	if w == nil {
		w = &writer{writers: ws, series: s, account: ws.ledger.OpenRoom(s.room, memory.Queues), wake: make(chan struct{}, 1)}
		ws.active[s] = w
		ws.running.Go(w.run)
	}
	w.current = &sink{writer: w, stream: st, allows: allows}
	return w.current
}

// Add queues a step of a piece. If the queue is full, it drops the whole piece.
func (s *sink) Add(p segmenter.Piece) {
	w := s.writer
	if !s.allows(time.Time{}) { // it is not known which of the frames came after the change
		return
	}
	defer signal(w.wake)
	w.mu.Lock()
	defer w.mu.Unlock()
	size := w.queued + p.Size()
	switch {
	case s.dropping != "" && p.Delivered > 0:
	case len(w.queue) > 0 && size > maxQueue:
		s.dropping = CauseDisk
	case len(w.queue) > 0 && w.account.MustDrop(size, time.Since(w.queue[0].added)-segmenter.TargetDuration):
		s.dropping = CauseOverloaded
	default:
		s.dropping = ""
		w.queue, w.queued = append(w.queue, queuedPiece{s.stream, s.allows, time.Now(), p}), size
		w.account.Set(int64(size))
		return
	}
	w.cause = s.dropping
	w.lost.add(w.cause, p.Duration)
	w.onState(w.series.room)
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

// run writes the queue until it is empty and no segmenter is running.
func (w *writer) run() {
	for {
		w.mu.Lock()
		queue, current := w.queue, w.current
		mustClose := w.mustClose && (w.open == nil || w.open.begun == 0)
		w.mustClose = w.mustClose && !mustClose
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
	isCutOff := w.wasCutOff
	if !p.Partial {
		isCutOff = !w.catchUp() || w.wasCutOff && !p.allows(time.Now())
	}
	if isCutOff && !w.wasCutOff && p.audience != Locked {
		w.log.Warn("the room's past is stored as locked while this node cannot reach the leader", "room", w.series.room)
	}
	w.wasCutOff = isCutOff
	if isCutOff {
		p.audience = Locked
	}
	return p
}

// write adds a step of a piece to the open chunk, or to a new one.
func (w *writer) write(p queuedPiece) (err error) {
	if p.Delivered == 0 || !p.Partial {
		room, _ := w.settings(w.series.room)
		if room.DVR == nil || seriesOf(room) != w.series {
			return nil // it would be erased at once
		}
		if w.open != nil && (w.open.isRemoved() || p.Delivered == 0 && w.endsChunk(p, room.DVR)) {
			w.closeChunk()
		}
		w.keep = room.DVR.Keep
	}
	switch isBegun := w.open != nil && w.open.begun == int64(p.Delivered); {
	case !isBegun && p.Delivered > 0 && p.Partial:
		return nil // its last step reports the loss
	case !isBegun && p.Delivered > 0:
		err = errBeginningLost
	case !w.space.take(int64(p.Size())):
		err = errNoSpace
	case w.open == nil || w.open.stream != p.stream:
		err = w.nextChunk(p)
	}
	if err == nil && p.Partial {
		err = w.open.extend(p.Piece)
	} else if err == nil {
		err = w.open.append(p.Piece)
	}
	if err != nil && w.open != nil {
		w.closeChunk()
	}
	return err
}

// endsChunk reports whether a piece cannot begin in the open chunk. A chunk also ends where the past
// was erased, so that all of that can be deleted, and where keep changes.
func (w *writer) endsChunk(p queuedPiece, settings *cluster.DVR) bool {
	c, erased := w.open, erasedBefore(settings)
	return c.stream != p.stream || c.keep != settings.Keep || c.begun > 0 || p.Number != c.first+c.count ||
		c.isFull(p.Piece, w.space.maxChunk()) || c.from < erased && erased <= millisOf(p.Date)
}

// nextChunk opens a chunk for a piece. That may have begun in another, before its audience was verified.
func (w *writer) nextChunk(p queuedPiece) error {
	next, err := w.disk.create(w.series, p.stream, w.keep, p.Piece)
	if err != nil {
		return err
	}
	if w.open != nil {
		err = next.takeBegun(w.open)
		w.closeChunk()
	}
	w.open = next
	return err
}

// finishPiece removes the first piece from the queue, and records the result of writing it.
func (w *writer) finishPiece(err error) {
	w.mu.Lock()
	p, wasBroken := w.queue[0], w.broken
	w.queue, w.queued = slices.Delete(w.queue, 0, 1), w.queued-p.Size()
	w.account.Set(int64(w.queued))
	w.openSize = 0
	if w.open != nil {
		w.openSize = w.open.bytes + w.open.begun
	}
	if p.Partial && err == nil {
		w.mu.Unlock()
		return
	}
	w.broken = err != nil
	if err != nil {
		w.cause = CauseDisk
		w.lost.add(CauseDisk, p.Duration)
	} else if w.open != nil && w.open.count > 0 {
		w.listed, w.stored = w.open.chunk, true
		if !slices.ContainsFunc(w.queue, func(p queuedPiece) bool { return !p.Partial }) {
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
		w.lost.add(CauseDisk, max(0, w.open.to.sub(w.open.from)))
		w.log.Error("the last minutes of the room's DVR video are lost, because their file was removed, or hidden by a mount; if it comes back, a restart recovers them", "room", w.series.room, "dir", w.disk.dir)
	} else if err != nil {
		w.log.Error("the last minutes of the room's past are hidden until the node restarts", "room", w.series.room, "err", err)
	}
	w.onClose()
	w.open = nil
	w.mu.Lock()
	defer w.mu.Unlock()
	w.listed, w.openSize = chunk{}, 0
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
		sizes[s] = w.openSize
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
