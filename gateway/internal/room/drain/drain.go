// Package drain moves a node's rooms, and then its sessions, to other nodes.
//
// Rooms move without interrupting media. Clients that read their session's events are
// then asked to reconnect, and open the new session before they close the old one. All
// other clients stay until shortly before the deadline, while this node relays their
// media to or from the room's new owner (closing.go). A stopping node does not wait that long
// if only encoders are left, unless Settings.WaitForEncoders is set.
//
// A drain has one goroutine for its sessions, and up to maxMoves for its rooms.
package drain

import (
	"context"
	"log/slog"
	"net/url"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/gateway/internal/node/metrics"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/gateway/internal/room/placement"
	"github.com/sluicemedia/sluice/internal/base/chanlock"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/internal/rtc/sse"
)

// Settings holds the node's settings for drains. They may change while it runs.
type Settings struct {
	// Deadline limits a drain that has no deadline of its own. A running drain keeps its deadline.
	Deadline time.Duration
	// WaitForEncoders makes a stopping node keep publishers that cannot be asked to reconnect
	// until shortly before the deadline, even if nothing else is left.
	WaitForEncoders bool
}

// Request says how to drain.
type Request struct {
	Deadline time.Duration
	// Kick closes publishers that cannot be asked to reconnect as soon as their room has moved.
	Kick bool
	// Stop means that the node stops afterwards. Such a drain cannot be changed or
	// undone, and it ends early if no other node is up.
	Stop bool
}

// Phase is the progress of a drain.
type Phase string

// The phases, in order.
const (
	None    Phase = "none"
	Moving  Phase = "moving"  // rooms are moving to other nodes
	Leaving Phase = "leaving" // sessions are reconnecting
	Closing Phase = "closing" // the remaining sessions are being closed
	Done    Phase = "drained"
)

// Status describes what is left on the node.
type Status struct {
	Phase           Phase
	Rooms           int
	Sessions        int
	PlainPublishers int           // publishers that cannot be asked to reconnect
	Left            time.Duration // until the deadline
}

// Reconnector asks the client of a session to reconnect to a URL. It reports whether
// the client is reading the session's events.
type Reconnector interface {
	Reconnect(id, url string) (notified bool, err error)
}

// Viewers is the Reconnector of viewers.
type Viewers interface {
	Reconnector
	// Events returns the event streams of a viewer.
	Events(id string) (*sse.Session, error)
	// Resume returns the state with which a viewer's next session continues on the same
	// layer, or "".
	Resume(id string) string
	// Target returns the publication that a viewer plays now, and the query parameters
	// with which its next session is steered alike.
	Target(id string) (publication string, query url.Values, ok bool)
}

// Encoders is the Reconnector of publishers that use another protocol than WHIP.
type Encoders interface {
	Reconnector
	Forwarded() []Forwarded
}

// Forwarded is an encoder that is connected to this node, but has its session on another.
type Forwarded struct {
	Room       string
	Disconnect func()
}

// TURN is the node's TURN server.
type TURN interface {
	// Drain sets whether new allocations are refused.
	Drain(refuse bool)
	// Guests returns the number of allocations for sessions on other nodes.
	Guests() int
}

// Config configures a Drainer.
type Config struct {
	Node     *node.Node
	Placer   *placement.Placer
	Owner    *placement.Owner
	SFU      *sfu.Rooms
	Sessions *session.Table
	TURN     TURN
	// PendingRecordings returns the number of recordings, and of writes of rooms' pasts, that still need this node.
	PendingRecordings func() int
	// IsRevocable reports whether a session was admitted because of its credentials.
	IsRevocable func(session.Labels) bool

	WHIP Reconnector
	WHEP Viewers
	// MarkMove, if not nil, adds to the query of a session's reconnect URL. It takes the
	// public ID. cancel is called if the client does not receive that URL.
	MarkMove func(id string, query url.Values) (cancel func())
	// Clients reconnect to BaseURL. With UseNodeURL they prefer the URL of the room's owner.
	BaseURL    func() string
	UseNodeURL bool

	Log *slog.Logger

	encoders Encoders // may be nil
}

// Drainer starts and cancels drains. It is safe for concurrent use.
type Drainer struct {
	cfg      Config
	settings atomic.Pointer[Settings]

	mu      chanlock.Mutex // guards current; held while a drain starts or is canceled
	current *run           // nil if the node is not draining
}

// New returns a Drainer.
func New(cfg Config, s Settings) *Drainer {
	d := &Drainer{cfg: cfg}
	d.SetSettings(s)
	return d
}

// SetEncoders adds the publishers of other protocols. Call it before the first drain.
func (d *Drainer) SetEncoders(e Encoders) { d.cfg.encoders = e }

// Settings returns the current settings.
func (d *Drainer) Settings() Settings { return *d.settings.Load() }

// SetSettings replaces the settings.
func (d *Drainer) SetSettings(s Settings) { d.settings.Store(&s) }

// Start begins a drain, replacing any earlier one unless that has Stop set. It returns
// a channel that is closed when the drain has ended or was canceled.
func (d *Drainer) Start(r Request) (done <-chan struct{}) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.current != nil {
		if d.current.request.Stop {
			return d.current.done
		}
		d.current.stop()
	}
	d.cfg.Node.SetAccepting(false)
	d.cfg.TURN.Drain(true)
	d.cfg.Placer.Drain(true)
	d.cfg.Log.Info("node draining", "deadline_ms", r.Deadline.Milliseconds(), "sessions", len(d.cfg.Sessions.List()))
	d.current = start(&d.cfg, d.Settings, r)
	return d.current.done
}

// Undo cancels the drain and accepts sessions and rooms again. Those that have moved
// stay where they are.
func (d *Drainer) Undo(ctx context.Context) error {
	d.mu.Lock()
	stopping := d.current != nil && d.current.request.Stop
	d.mu.Unlock()
	if stopping {
		return problem.New("stopping")
	}
	if d.cancel() {
		d.cfg.Log.Info("node no longer draining")
	}
	d.cfg.TURN.Drain(false)
	d.cfg.Placer.Drain(false)
	if err := setState(ctx, d.cfg.Node, cluster.Up); err != nil {
		return err
	}
	d.cfg.Node.SetAccepting(true)
	return nil
}

func setState(ctx context.Context, n *node.Node, state cluster.State) error {
	_, err := n.Registry.SetState(ctx, cluster.Request{}, n.ID, n.Registry.Self().Incarnation, state)
	return err
}

// Stop prepares the node to stop: it refuses new sessions and ends any drain. If
// graceful is set, it drains if another node is up, and returns no earlier than after
// delay. It takes at most deadline. The caller then closes the publishers with the media port.
func (d *Drainer) Stop(ctx context.Context, graceful bool, delay, deadline time.Duration) {
	earliest := time.Now().Add(min(delay, deadline))
	d.cfg.Node.SetAccepting(false)
	d.cfg.TURN.Drain(true)
	if graceful && d.cfg.Node.Clustered() && len(d.cfg.Node.Peers()) > 0 {
		<-d.Start(Request{Deadline: deadline, Stop: true}) //nolint:contextcheck // a drain has its own deadline
	}
	if graceful {
		time.Sleep(time.Until(earliest))
	}
	d.cancel()
	d.cfg.endAtStop(ctx)
}

// cancel ends the drain and reports whether there was one.
func (d *Drainer) cancel() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.current == nil {
		return false
	}
	d.current.stop()
	d.current = nil
	return true
}

// Status returns the progress of the drain.
func (d *Drainer) Status() Status {
	d.mu.Lock()
	current := d.current
	d.mu.Unlock()
	if current == nil {
		return Status{Phase: None, Sessions: len(d.cfg.Sessions.List()), Rooms: len(d.cfg.Owner.Rooms())}
	}
	s := *current.status.Load()
	s.Left = max(0, time.Until(current.deadline))
	return s
}

// SessionEnded lets a drain finish as soon as its last session has ended. It does not block.
func (d *Drainer) SessionEnded() {
	if !d.mu.TryLock() {
		return // a drain that is starting checks the sessions anyway
	}
	defer d.mu.Unlock()
	if d.current != nil {
		select {
		case d.current.sessionEnded <- struct{}{}:
		default:
		}
	}
}

// Collect is a metrics.Source.
func (d *Drainer) Collect(out metrics.Sink) {
	metrics.Bool(out, "sluice_draining", "1 while this node is draining or drained.", d.Status().Phase != None)
}
