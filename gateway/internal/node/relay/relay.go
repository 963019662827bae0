package relay

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// Errors that callers act on.
var (
	// ErrGone means that the room was deleted at the source.
	ErrGone = errors.New("relay: the room is gone")
	// ErrLoop means that the source gets its publications from this node, or that the
	// chain of nodes is too long.
	ErrLoop = errors.New("relay: the source gets the room from here")
	// ErrClosed means that the Pull or the Relay was closed.
	ErrClosed = errors.New("relay: closed")
	// ErrRefused means that the source refused this node.
	ErrRefused = errors.New("relay: refused")
)

var errNoSource = errors.New("relay: this node no longer receives the room")

const defaultFanout = 16

// Config configures a Relay.
type Config struct {
	Rooms  *sfu.Rooms
	Node   string // name of this node
	Log    *slog.Logger
	Fanout int // maximum number of nodes that this one sends a room to; 0 means 16
	// Region is this node's region, and may be empty. A room is sent to each other region
	// once, in addition to Fanout.
	Region string
	// Memory is set by the node. Its type is internal, so other programs leave it nil.
	Memory *memory.Ledger
}

// Relay sends rooms to other nodes and receives rooms from them.
type Relay struct {
	cfg   Config
	log   *slog.Logger
	count counters

	draining atomic.Bool

	mu     sync.Mutex // guards the fields below; taken after Pull.mu, never before
	closed bool
	serial uint64                        // of the newest link
	links  map[string]map[*link]struct{} // by room: the nodes that pull it from here
	pulls  map[string][]*Pull            // by room; the slices are copy-on-write
	served sync.WaitGroup
}

// New returns a Relay. The caller must close it before closing the Rooms.
func New(cfg Config) *Relay {
	if cfg.Fanout <= 0 {
		cfg.Fanout = defaultFanout
	}
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	return &Relay{cfg: cfg, log: cfg.Log, links: make(map[string]map[*link]struct{}), pulls: make(map[string][]*Pull)}
}

// helloTimeout limits the handshake of a connection.
const helloTimeout = 5 * time.Second

// Serve sends a room to the node named peer, which requests it over conn. It returns
// when the link ends, and closes conn.
func (r *Relay) Serve(ctx context.Context, conn net.Conn, peer string) error {
	defer func() { _ = conn.Close() }()
	r.mu.Lock()
	if r.closed {
		r.mu.Unlock()
		return ErrClosed
	}
	r.served.Add(1)
	r.mu.Unlock()
	defer r.served.Done()
	configureConn(conn)
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	defer stop()
	if err := conn.SetDeadline(time.Now().Add(helloTimeout)); err != nil {
		return err
	}
	in := newFrameReader(conn)
	m, err := in.message()
	if err != nil {
		return err
	}
	h := m.Hello
	if h == nil {
		return fmt.Errorf("%w: no hello", errFrame)
	}
	now := time.Now()
	l := &link{
		relay: r, conn: conn, room: h.Room, node: peer, urgent: h.Urgent, began: now, heard: now,
		region: h.Region, redirected: h.Redirected, draining: h.Draining,
		wake: make(chan struct{}, 1), requests: make(chan *message, 16),
	}
	sources := r.sources(h.Room)
	if reason := r.admit(l, h, sources); reason != nil {
		return refuse(conn, reason)
	}
	defer r.forget(l)
	if l.redirected && !slices.Contains(sources, peer) && !r.awaitSource(ctx, l.room) {
		return errNoSource // not a refusal, so that the node asks its source again
	}
	l.follower, err = r.cfg.Rooms.Follow(h.Room)
	if err != nil {
		return errors.Join(err, refuse(conn, &refusal{Reason: reasonStop}))
	}
	defer l.follower.Close()
	l.follower.Watching(peer, nil) // registers the peer, so that its own viewer counts are not echoed to it
	l.send(&message{Welcome: &welcome{Version: version, Node: r.cfg.Node}})
	if err := conn.SetDeadline(time.Time{}); err != nil {
		return err
	}
	r.log.Info("room relayed", "room", l.room, "to", peer)
	err = l.serve(ctx, in, h)
	r.log.Info("room no longer relayed", "room", l.room, "to", peer, "reason", err)
	return err
}

// refuse sends a refusal and returns it as an error.
func refuse(conn net.Conn, reason *refusal) error {
	b, err := appendMessage(nil, &message{Refusal: reason})
	if err != nil {
		return err
	}
	if _, err := conn.Write(b); err != nil {
		return err
	}
	return fmt.Errorf("%w: %s", ErrRefused, reason.Reason)
}

// Close ends all links and pulls and waits for them.
func (r *Relay) Close() error {
	r.mu.Lock()
	r.closed = true
	pulls := r.allPulls()
	for _, links := range r.links {
		for l := range links {
			_ = l.conn.Close() // Serve returns the error
		}
	}
	r.mu.Unlock()
	for _, p := range pulls {
		p.Close()
	}
	r.served.Wait()
	return nil
}

// allPulls returns the pulls of all rooms. The caller must hold mu.
func (r *Relay) allPulls() []*Pull { return slices.Concat(slices.Collect(maps.Values(r.pulls))...) }

// pullsOf returns the pulls of a room.
func (r *Relay) pullsOf(room string) []*Pull {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.pulls[room]
}

// Stats holds the counters of a Relay. All but Links and Pulls are cumulative.
type Stats struct {
	Links, Pulls int // current connections to downstream and upstream nodes, one per room and node
	Sent         Traffic
	Received     Traffic
	Dropped      uint64 // video packets dropped because a link was too slow
}

// Traffic counts one direction.
type Traffic struct{ Packets, Bytes uint64 }

// Stats returns the Relay's counters.
func (r *Relay) Stats() Stats {
	s := Stats{
		Sent:     Traffic{r.count.packetsOut.Load(), r.count.bytesOut.Load()},
		Received: Traffic{r.count.packetsIn.Load(), r.count.bytesIn.Load()},
		Dropped:  r.count.dropped.Load(),
	}
	r.mu.Lock()
	for _, links := range r.links {
		s.Links += len(links)
	}
	pulls := r.allPulls()
	r.mu.Unlock()
	for _, p := range pulls {
		s.Pulls += len(p.nodes())
	}
	return s
}

type counters struct{ packetsOut, bytesOut, packetsIn, bytesIn, dropped atomic.Uint64 }

func (c *counters) sent(packets, bytes int) {
	c.packetsOut.Add(uint64(packets))
	c.bytesOut.Add(uint64(bytes))
}

func (c *counters) received(bytes int) {
	c.packetsIn.Add(1)
	c.bytesIn.Add(uint64(bytes))
}
