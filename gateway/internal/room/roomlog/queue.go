package roomlog

import (
	"context"
	"encoding/json"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/internal/base/retry"
)

const (
	maxPending = 4096     // events per room; the oldest are dropped
	maxBytes   = 32 << 20 // of all rooms; the oldest events of the largest are dropped
	maxBatch   = 256
	// maxAge is how long delivery is retried. A later owner learns the room's state
	// from the nodes that have its sessions.
	maxAge                       = 10 * time.Second
	minRetryDelay, maxRetryDelay = 20 * time.Millisecond, 500 * time.Millisecond
)

// queuedEvent is an event on its way to the room's owner.
type queuedEvent struct {
	Type events.Type     `json:"type"`
	Data json.RawMessage `json:"data"`

	value  any // Data before encoding
	queued time.Time
}

// batch is the request that carries events to the room's owner.
type batch struct {
	Room   string        `json:"room"`
	Events []queuedEvent `json:"events"`
	// Node and Incarnation identify the sender.
	Node        string `json:"node"`
	Incarnation uint64 `json:"incarnation"`
}

// destination is where a queue delivers events.
type destination interface {
	// isLocal reports whether this node keeps the room's log.
	isLocal(room string) bool
	// append adds an event to this node's log.
	append(room string, t events.Type, data any)
	// send delivers events to the room's owner.
	send(ctx context.Context, b batch) error
}

// queue delivers the events of each room in order. A room has a goroutine only while
// it has pending events.
type queue struct {
	dest destination
	log  *slog.Logger

	ctx    context.Context //nolint:containedctx // the lifetime of the queue
	cancel context.CancelFunc
	wg     sync.WaitGroup

	// gate lets hold wait for running calls of add. It is locked before mu.
	gate sync.RWMutex

	mu     sync.Mutex // guards the fields below
	closed bool
	rooms  map[string]*pendingRoom
	bytes  int // of all rooms
	lost   uint64
}

// pendingRoom is the state of a room that has queued events or is on hold.
type pendingRoom struct {
	events     []queuedEvent
	bytes      int // of events
	delivering bool
	holds      int
	released   chan struct{} // closed when holds drops to 0; nil without waiters
}

func newQueue(dest destination, log *slog.Logger) *queue {
	q := &queue{dest: dest, log: log, rooms: make(map[string]*pendingRoom)}
	q.ctx, q.cancel = context.WithCancel(context.Background()) //nolint:forbidigo // close cancels it
	return q
}

// close stops delivery and abandons the pending events.
func (q *queue) close() {
	q.mu.Lock()
	q.closed = true
	q.mu.Unlock()
	q.cancel()
	q.wg.Wait()

	var rest []batch
	q.mu.Lock()
	for room, p := range q.rooms {
		rest, p.events = append(rest, batch{Room: room, Events: p.events}), nil
	}
	q.mu.Unlock()
	for _, b := range rest {
		q.abandon(b)
	}
}

// abandon handles events that no owner has accepted. Those about things that outlive
// the room go to the local log, so that webhooks receive them. The rest are lost.
func (q *queue) abandon(b batch) {
	for _, e := range b.Events {
		if e.Type.Lasts() {
			q.dest.append(b.Room, e.Type, e.value)
			continue
		}
		q.mu.Lock()
		q.lost++
		q.mu.Unlock()
	}
}

func (q *queue) lostCount() uint64 {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.lost
}

// add delivers an event: synchronously if the log is local and no earlier event is
// pending, and otherwise in the background.
func (q *queue) add(room string, t events.Type, data any) {
	q.gate.RLock()
	defer q.gate.RUnlock()
	if q.dest.isLocal(room) && q.isIdle(room) {
		q.dest.append(room, t, data)
		return
	}
	text, err := json.Marshal(data)
	if err != nil {
		q.log.Error("event cannot be encoded", "room", room, "type", string(t), "err", err)
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return
	}
	p := q.pendingOf(room)
	if len(p.events) >= maxPending {
		q.dropOldest(p)
	}
	e := queuedEvent{t, text, data, time.Now()}
	p.events = append(p.events, e)
	q.charge(p, sizeOf(e))
	for q.bytes > maxBytes {
		q.dropOldest(q.largest())
	}
	q.schedule(room, p)
}

// sizeOf returns about how much memory events use. Each is held both encoded and as a value.
func sizeOf(list ...queuedEvent) (size int) {
	for _, e := range list {
		size += 2*len(e.Data) + 100
	}
	return size
}

// charge adds to the bytes of a room. The caller holds q.mu.
func (q *queue) charge(p *pendingRoom, bytes int) {
	p.bytes += bytes
	q.bytes += bytes
}

// dropOldest drops the first of a room's events. The caller holds q.mu.
func (q *queue) dropOldest(p *pendingRoom) {
	q.charge(p, -sizeOf(p.events[0]))
	p.events[0] = queuedEvent{}
	p.events = p.events[1:]
	q.lost++
}

// largest returns the room with the most bytes. The caller holds q.mu.
func (q *queue) largest() (largest *pendingRoom) {
	for _, p := range q.rooms {
		if largest == nil || p.bytes > largest.bytes {
			largest = p
		}
	}
	return largest
}

func (q *queue) isIdle(room string) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.rooms[room] == nil
}

// pendingOf returns a room's state, creating it if necessary. The caller holds q.mu.
func (q *queue) pendingOf(room string) *pendingRoom {
	if q.rooms[room] == nil {
		q.rooms[room] = &pendingRoom{}
	}
	return q.rooms[room]
}

// schedule starts a room's goroutine, or forgets the room if nothing is pending. The
// caller holds q.mu.
func (q *queue) schedule(room string, p *pendingRoom) {
	switch {
	case p.delivering || p.holds > 0 || q.closed:
	case len(p.events) == 0:
		delete(q.rooms, room)
	default:
		p.delivering = true
		q.wg.Go(func() { q.deliver(room, p) })
	}
}

// hold queues a room's events without delivering them until release is called.
func (q *queue) hold(room string) (release func()) {
	q.gate.Lock()
	defer q.gate.Unlock()
	q.mu.Lock()
	defer q.mu.Unlock()
	p := q.pendingOf(room)
	p.holds++
	return func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		p.holds--
		if p.holds == 0 && p.released != nil {
			close(p.released)
			p.released = nil
		}
		q.schedule(room, p)
	}
}

// waitReleased blocks while a room is on hold.
func (q *queue) waitReleased(ctx context.Context, room string) error {
	for {
		q.mu.Lock()
		p := q.rooms[room]
		if p == nil || p.holds == 0 {
			q.mu.Unlock()
			return nil
		}
		if p.released == nil {
			p.released = make(chan struct{})
		}
		released := p.released
		q.mu.Unlock()
		select {
		case <-released:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// deliver sends a room's pending events, with retries, until there are none.
func (q *queue) deliver(room string, p *pendingRoom) {
	delay := minRetryDelay
	for {
		q.mu.Lock()
		b := batch{Room: room, Events: p.events[:min(len(p.events), maxBatch)]}
		if len(b.Events) == 0 || p.holds > 0 || q.closed {
			p.delivering = false
			q.schedule(room, p)
			q.mu.Unlock()
			return
		}
		p.events = p.events[len(b.Events):]
		q.charge(p, -sizeOf(b.Events...))
		q.mu.Unlock()
		err := q.send(b)
		if err == nil {
			delay = minRetryDelay
			continue
		}
		if time.Since(b.Events[0].queued) < maxAge {
			q.mu.Lock()
			p.events = append(slices.Clip(b.Events), p.events...)
			q.charge(p, sizeOf(b.Events...))
			q.mu.Unlock()
		} else {
			q.log.Debug("room events were not delivered: no owner accepts them", "room", room, "events", len(b.Events), "err", err)
			q.abandon(b)
		}
		_ = retry.Sleep(q.ctx, delay) // the loop ends when the queue is closed
		delay = min(2*delay, maxRetryDelay)
	}
}

func (q *queue) send(b batch) error {
	if q.dest.isLocal(b.Room) {
		for _, e := range b.Events {
			q.dest.append(b.Room, e.Type, e.value)
		}
		return nil
	}
	ctx, cancel := context.WithTimeout(q.ctx, noderpc.CallTimeout)
	defer cancel()
	return q.dest.send(ctx, b)
}
