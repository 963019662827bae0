package events

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/internal/base/dispatch"
	"github.com/sluicemedia/sluice/internal/base/jsonbody"
	"github.com/sluicemedia/sluice/internal/base/memory"
)

// Errors returned by Hub.
var (
	ErrTooManyListeners = errors.New("events: the room has too many listeners")
	ErrTooManyRooms     = errors.New("events: too many room logs")
	ErrTooManyMessages  = errors.New("events: too many messages")
	ErrClosed           = errors.New("events: closed")
)

// Config configures a Hub. Zero limits take their values from defaultConfig.
type Config struct {
	Log *slog.Logger // nil disables logging

	MaxEvents    int           // events that each log buffers for reconnecting clients
	MaxBytes     int           // size limit of that buffer, and of the messages in a State
	MaxListeners int           // per room
	MaxRooms     int           // limit on logs for Listen, and half of it for Send; rooms that Keep reports are exempt
	Linger       time.Duration // how long an idle log is kept

	// History returns how many messages a room keeps for clients that join later. If it
	// is nil, DefaultHistory applies. It is called without locks.
	History func(room string) int
	// Keep reports whether a room exists even while it is idle, in which case its log
	// is kept. It may be nil, and is called without locks.
	Keep func(room string) bool
	// Sink, if not nil, receives every event, one at a time and in each room's order.
	// Publish may call it, so it must not block.
	Sink func(Event)

	// Memory is set by the node. Its type is internal, so other programs leave it nil.
	Memory *memory.Ledger
}

// DefaultHistory is the number of messages that a room keeps by default.
const DefaultHistory = 50

// defaultConfig returns the default limits.
func defaultConfig() Config {
	return Config{MaxEvents: 1024, MaxBytes: 256 << 10, MaxListeners: 5000, MaxRooms: 10_000, Linger: time.Minute}
}

// Stats holds a Hub's counters. Rooms and Listeners are current values; the others are
// totals.
type Stats struct {
	Rooms, Listeners int
	Events           uint64 // events published
	Messages         uint64 // events that were messages
	Snapshots        uint64 // snapshots sent
	Missed           uint64 // events skipped by slow listeners
	Refused          uint64 // listeners rejected
}

// Hub holds the logs of a node's rooms.
type Hub struct {
	cfg     Config
	sink    dispatch.Queue[Event]
	unknown budget

	events, messages, snapshots, missed, refused atomic.Uint64
	listeners                                    atomic.Int64
	logBytes                                     atomic.Int64 // that the logs have charged to Config.Memory

	mu            sync.Mutex // guards the fields below
	logs          map[string]*roomLog
	aborts        map[*Listener]func() // disconnect clients that do not read
	observers     []func(room string)
	closed        bool
	reclaimFailed time.Time      // when reclaimLogs last freed too little
	closing       chan struct{}  // closed by Close
	wg            sync.WaitGroup // counts open listeners
}

// NewHub returns an empty Hub.
func NewHub(cfg Config) *Hub {
	def := defaultConfig()
	cfg.MaxEvents = cmp.Or(cfg.MaxEvents, def.MaxEvents)
	cfg.MaxBytes = cmp.Or(cfg.MaxBytes, def.MaxBytes)
	cfg.MaxListeners = cmp.Or(cfg.MaxListeners, def.MaxListeners)
	cfg.MaxRooms = cmp.Or(cfg.MaxRooms, def.MaxRooms)
	cfg.Linger = cmp.Or(cfg.Linger, def.Linger)
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	return &Hub{
		cfg: cfg, sink: dispatch.Queue[Event]{Handle: cfg.Sink},
		unknown: budget{maxBytes: maxUnknownBytes, rooms: make(map[string]int), logs: make(map[*roomLog]*charge)},
		logs:    make(map[string]*roomLog), aborts: make(map[*Listener]func()), closing: make(chan struct{}),
	}
}

// Publish adds an event to a room's log and returns it. data must have the Go type
// documented for t. Publish never waits for a client.
//
// An event that contradicts the room's state, such as one about a session that is not
// in the room, is dropped and the zero Event is returned. This is normal: sessions end
// on their own goroutines, sometimes after their room has ended.
func (h *Hub) Publish(room string, t Type, data any) Event {
	if t == RoomEnded {
		h.End(room)
		return Event{}
	}
	e, err := h.publish(room, t, data, 0, nil)
	if err != nil {
		h.cfg.Log.Error("event was not published", "room", room, "type", string(t), "err", err)
	}
	return e
}

// publish adds an event unless admit, which runs with the log locked, returns an error.
// A nil admit accepts every event. See lockLog for maxLogs.
func (h *Hub) publish(room string, t Type, data any, maxLogs int, admit func(*roomLog) error) (Event, error) {
	text, err := jsonbody.Marshal(data)
	if err != nil {
		return Event{}, fmt.Errorf("events: encode an event: %w", err)
	}
	history := 0
	if t == MessageSent {
		history = h.history(room)
	}
	viewerJoins := t == SessionJoined && isViewer(data)
	created := viewerJoins && h.keeps(room)
	for {
		l, err := h.lockLog(room, t.startsLog() || t.Lasts(), maxLogs)
		if l == nil {
			return Event{}, err
		}
		if l.endReason && t.startsLog() { // the event belongs to the next room of that name
			l.finish()
			l.unlock()
			continue
		}
		if viewerJoins {
			l.setViewerOrigin(created)
		}
		var e Event
		if admit != nil {
			err = admit(l)
		}
		if err == nil {
			e, err = l.put(t, data, text, history)
		}
		unused := err != nil && l.seq == 0 && l.idle() // a refused message leaves no log behind
		if unused || l.endReason && !l.state.occupied() {
			l.finish()
		}
		l.unlock()
		return e, err
	}
}

// End ends a room. RoomEnded becomes the last event of its log once all sessions have
// left, or after a short timeout. The next event for the same room name starts a new
// log.
func (h *Hub) End(room string) {
	l, err := h.lockLog(room, true, 0)
	if err != nil {
		return
	}
	if !l.endReason {
		l.endReason, l.endBy = true, time.Now().Add(endTimeout)
	}
	if !l.state.occupied() {
		l.finish()
	}
	l.unlock()
}

// Ending reports whether End was called for a room whose sessions have not all left yet.
func (h *Hub) Ending(room string) bool {
	l, _ := h.lockLog(room, false, 0)
	if l == nil {
		return false
	}
	defer l.unlock()
	return l.endReason
}

// SetSettings publishes RoomChanged if the room's settings have changed. A room that is
// ending counts as having none, because the call refers to its successor.
func (h *Hub) SetSettings(room string, settings Settings) {
	if h.settings(room) != settings {
		h.Publish(room, RoomChanged, settings)
	}
}

func (h *Hub) settings(room string) (known Settings) {
	if l, _ := h.lockLog(room, false, 0); l != nil {
		if !l.endReason {
			known = l.state.settings
		}
		l.unlock()
	}
	return known
}

// State returns the state of a room and the sequence number of its last event.
func (h *Hub) State(room string) (State, uint64) {
	l, _ := h.lockLog(room, false, 0)
	if l == nil {
		return (&roomState{}).state(), 0
	}
	defer l.unlock()
	return l.state.state(), l.seq
}

// Occupied reports whether a room's log has any sessions, publications, participants or
// listeners.
func (h *Hub) Occupied(room string) bool {
	l, _ := h.lockLog(room, false, 0)
	if l == nil {
		return false
	}
	defer l.unlock()
	return !l.idle()
}

// Leave publishes PublicationStopped and SessionLeft, in all rooms, for the sessions
// that gone selects. It is for sessions that can no longer report their own end.
func (h *Hub) Leave(gone func(session string) bool, cause string) {
	for _, l := range h.all() {
		l.mu.Lock()
		state := l.state.state()
		l.mu.Unlock()
		for _, p := range state.Publications {
			if gone(p.Session) {
				p.Cause = cause
				h.Publish(l.room, PublicationStopped, p)
			}
		}
		for _, s := range state.Sessions {
			if gone(s.Session) {
				s.Cause = cause
				h.Publish(l.room, SessionLeft, s)
			}
		}
	}
}

// Stats returns the Hub's counters.
func (h *Hub) Stats() Stats {
	h.mu.Lock()
	rooms := len(h.logs)
	h.mu.Unlock()
	return Stats{
		Rooms: rooms, Listeners: int(h.listeners.Load()),
		Events: h.events.Load(), Messages: h.messages.Load(),
		Snapshots: h.snapshots.Load(), Missed: h.missed.Load(), Refused: h.refused.Load(),
	}
}

// Run removes idle and ended logs, and sends UnlistedChanged, until ctx is done.
func (h *Hub) Run(ctx context.Context) {
	ticker := time.NewTicker(sweepInterval)
	defer ticker.Stop()
	for {
		select {
		case now := <-ticker.C:
			h.sweep(now)
		case <-ctx.Done():
			return
		}
	}
}

const (
	sweepInterval = time.Second
	endTimeout    = 2 * time.Second
)

// sweep removes participants that have not reconnected, the logs that have been idle for
// Config.Linger, and ending logs whose deadline has passed.
func (h *Hub) sweep(now time.Time) {
	for _, l := range h.all() {
		l.mu.Lock()
		l.removeDisconnected(now)
		l.followers.sweep(now)
		l.absent.sweep(now)
		l.announceCount()
		expired := l.endReason && !now.Before(l.endBy)
		idle := l.idle() && now.Sub(l.active) >= h.cfg.Linger
		charged := l.charge != nil || l.origin != ""
		l.unlock()
		if charged && h.keeps(l.room) { // created after its first event
			l.mu.Lock()
			l.origin = ""
			h.unknown.release(l)
			l.mu.Unlock()
		}
		switch {
		case !expired && !idle:
		case !expired && h.keeps(l.room):
			l.touch(now)
		default:
			h.drop(l, func() bool { return expired || l.idle() && now.Sub(l.active) >= h.cfg.Linger })
		}
	}
}

// touch restarts the log's idle time.
func (l *roomLog) touch(now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.active = now
}

// drop ends a log if cond, which is called with the log locked, still holds.
func (h *Hub) drop(l *roomLog, cond func() bool) {
	l.mu.Lock()
	if !l.gone && cond() {
		l.finish()
	}
	l.unlock()
}

// Close signals all listeners to end. Use Wait to wait for them.
func (h *Hub) Close() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.closed {
		h.closed = true
		close(h.closing)
	}
}

// Wait waits after Close until all listeners are closed. It disconnects WebSocket
// clients that do not read. Streams of server-sent events end with their HTTP server.
func (h *Hub) Wait() {
	timer := time.AfterFunc(closeTimeout, func() {
		h.mu.Lock()
		cuts := slices.Collect(maps.Values(h.aborts))
		h.mu.Unlock()
		for _, abort := range cuts {
			abort()
		}
	})
	h.wg.Wait()
	timer.Stop()
}

func (h *Hub) keeps(room string) bool { return h.cfg.Keep != nil && h.cfg.Keep(room) }

func (h *Hub) history(room string) int {
	if h.cfg.History == nil {
		return DefaultHistory
	}
	return h.cfg.History(room)
}

func (h *Hub) all() []*roomLog {
	h.mu.Lock()
	defer h.mu.Unlock()
	logs := make([]*roomLog, 0, len(h.logs))
	for _, l := range h.logs {
		logs = append(logs, l)
	}
	return logs
}

// lockLog returns the log of a room with its mutex held; the caller must call unlock.
// If there is no log, lockLog creates one if create is true and returns nil otherwise.
// With a positive maxLogs, it returns ErrTooManyRooms instead of exceeding that number
// of logs, and ErrClosed instead of creating a log after Close.
func (h *Hub) lockLog(room string, create bool, maxLogs int) (*roomLog, error) {
	for {
		h.mu.Lock()
		l := h.logs[room]
		switch {
		case l != nil:
		case !create:
			h.mu.Unlock()
			return nil, nil //nolint:nilnil // a missing log is not an error
		case maxLogs > 0 && h.closed:
			h.mu.Unlock()
			return nil, ErrClosed
		case maxLogs > 0 && len(h.logs) >= maxLogs:
			h.mu.Unlock()
			return nil, ErrTooManyRooms
		default:
			l = newRoomLog(h, room)
			h.logs[room] = l
		}
		h.mu.Unlock()
		l.mu.Lock()
		if !l.gone {
			return l, nil
		}
		l.mu.Unlock()
	}
}

// remove removes a log from the hub. The caller must hold l.mu.
func (h *Hub) remove(l *roomLog) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.logs[l.room] == l {
		delete(h.logs, l.room)
	}
}
