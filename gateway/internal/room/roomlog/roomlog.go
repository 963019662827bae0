// Package roomlog delivers events to the log of their room.
//
// A room's owner keeps its log, so that all subscribers see one order. Each node
// reports the events of its own sessions, and queues them while the owner is
// unreachable or the room is moving.
package roomlog

import (
	"context"
	"log/slog"

	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/internal/node/metrics"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

const (
	pathEvents = "/node/events" // appends a batch to a log
	pathLog    = "/node/log"    // takes over a whole log
)

// Config configures a Log.
type Config struct {
	Node    *node.Node
	RPC     *noderpc.RPC
	SFU     *sfu.Rooms
	BaseURL func() string
	// Sink receives each event that enters a log on this node. It must not block.
	Sink   func(events.Event)
	Log    *slog.Logger
	Memory *memory.Ledger
}

// Log holds the logs of this node's rooms, and the events on their way to other
// nodes. It is safe for concurrent use.
type Log struct {
	// Hub has the local logs and their subscribers. The caller runs it.
	Hub *events.Hub

	node     *node.Node
	rpc      *noderpc.RPC
	sfu      *sfu.Rooms
	baseURL  func() string
	log      *slog.Logger
	queue    *queue
	withheld withheldStarts
	members  members
}

// New returns a Log and registers its RPC handlers.
func New(cfg Config) *Log {
	l := &Log{node: cfg.Node, rpc: cfg.RPC, sfu: cfg.SFU, baseURL: cfg.BaseURL, log: cfg.Log}
	l.Hub = events.NewHub(events.Config{Log: cfg.Log, History: l.HistorySize, Keep: l.isRegistered, Sink: cfg.Sink, Memory: cfg.Memory})
	l.queue = newQueue(l, cfg.Log)
	noderpc.Handle(cfg.RPC, pathEvents, l.receive)
	noderpc.Handle(cfg.RPC, pathLog, l.moveIn)
	return l
}

// Close stops delivery to other nodes and ends the subscriptions. Call it after the
// sources of events have stopped.
func (l *Log) Close() {
	l.queue.close()
	l.Hub.Close()
}

// Publish adds an event to a room's log. It does not wait for another node.
func (l *Log) Publish(room string, t events.Type, data any) { l.queue.add(room, t, data) }

// Hold delays a room's events while its log moves to another node, until release is called.
func (l *Log) Hold(room string) (release func()) { return l.queue.hold(room) }

// WaitReleased blocks while a room's events are on hold.
func (l *Log) WaitReleased(ctx context.Context, room string) error {
	return l.queue.waitReleased(ctx, room)
}

// Transfer sends a log that Hub.MoveOut returned to the room's new owner.
func (l *Log) Transfer(ctx context.Context, owner string, m events.Moved) error {
	return l.rpc.CallWithin(ctx, noderpc.CallTimeout, owner, pathLog, m)
}

// moveIn accepts the log of a room that has moved here. The log may arrive before the
// registry change, and until then this node would discard it as that of another node's room.
func (l *Log) moveIn(ctx context.Context, m events.Moved) error {
	if !l.node.Owns(m.Room) {
		if err := l.node.CatchUp(ctx); err != nil {
			l.log.Debug("a room's log arrived before its ownership", "room", m.Room, "err", err)
		}
	}
	return l.Hub.MoveIn(m)
}

// receive adds another node's events to a local log.
func (l *Log) receive(_ context.Context, b batch) error {
	if !l.node.Owns(b.Room) {
		return noderpc.ErrNotOwner
	}
	l.NoteMember(b.Node, b.Incarnation, false)
	for _, e := range b.Events {
		data, err := events.Decode(e.Type, e.Data)
		if err != nil { // probably from a newer release
			l.log.Warn("event from another node skipped", "room", b.Room, "err", err)
			continue
		}
		if p, ok := data.(events.Publication); ok {
			l.receivePublication(b.Room, e.Type, p)
		} else {
			l.Publish(b.Room, e.Type, data)
		}
	}
	return nil
}

func (l *Log) isLocal(room string) bool { return l.node.Owns(room) }

func (l *Log) append(room string, t events.Type, data any) { l.Hub.Publish(room, t, data) }

func (l *Log) send(ctx context.Context, b batch) error {
	owner, remote := l.node.RemoteOwner(b.Room)
	if !remote {
		return noderpc.ErrNotOwner
	}
	b.Node, b.Incarnation = l.node.ID, l.node.Registry.Self().Incarnation
	return l.rpc.Call(ctx, owner, pathEvents, b)
}

// HistorySize returns the number of messages that a room keeps.
func (l *Log) HistorySize(room string) int {
	switch r, _ := l.node.Registry.Room(room); r.History {
	case 0:
		return events.DefaultHistory
	case -1:
		return 0
	default:
		return r.History
	}
}

// isRegistered reports whether a room is in the registry. Such a room keeps its log
// while it is empty.
func (l *Log) isRegistered(room string) bool {
	_, registered := l.node.Registry.Room(room)
	return registered
}

// Collect is a metrics.Source.
func (l *Log) Collect(out metrics.Sink) {
	s := l.Hub.Stats()
	metrics.Gauge(out, "sluice_room_logs", "Rooms whose event log is on this node.", s.Rooms)
	metrics.Gauge(out, "sluice_room_listeners", "Subscribers to room events.", s.Listeners)
	metrics.Counter(out, "sluice_room_events_total", "Room events, including messages.", s.Events)
	metrics.Counter(out, "sluice_room_messages_total", "Messages sent in rooms.", s.Messages)
	metrics.Counter(out, "sluice_room_snapshots_total", "Room snapshots sent to new subscribers, or to those that could not resume.", s.Snapshots)
	metrics.Counter(out, "sluice_room_events_missed_total", "Events that subscribers missed because they were too slow or disconnected for too long.", s.Missed)
	if l.node.Clustered() {
		metrics.Counter(out, "sluice_cluster_events_untold_total", "Room events that could not be delivered to an owner in time.", l.queue.lostCount())
	}
}
