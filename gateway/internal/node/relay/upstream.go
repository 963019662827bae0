package relay

import (
	"context"
	"fmt"
	"maps"
	"net"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// upstream is a connection through which this node receives a room. It has two
// goroutines: a reader and a writer.
type upstream struct {
	pull    *Pull
	conn    net.Conn
	in      *frameReader
	node    string // at the other end
	source  string // the source that led to node; "" for a standby
	standby string // node to connect to if this one is lost
	wake    chan struct{}
	joining atomic.Bool // an older connection is closed once this one has caught up

	packets, bytes atomic.Uint64

	// The reader writes routes with Pull.mu held, so it may read them without the lock.
	routes map[uint16]*route

	// Guarded by Pull.mu.
	offers    map[uint32]*publication
	complete  bool
	program   string
	misplaced bool           // the other node has asked this one to reattach
	withheld  []string       // from Complete: sessions that the other node did not offer
	kept      bool           // replaced by a newer connection, but still needed for sessions that it lacks
	watching  map[string]int // viewers on that node and beyond; inherited from the previous connection until reported
	lost      time.Time      // when the connection ended; zero while it is live
	since     time.Time      // when the connection was established
}

// route is a track as received over one connection.
type route struct {
	track       track
	publication *publication
	on          bool // requested from the source; guarded by Pull.mu
	paused      bool // stopped for lack of demand, so the missed packets are not requested
	routed      bool // Pull.route has seen it
	restart     bool // to be requested from its keyframe again, because it has a new feed
	mark        uint64
	feed        atomic.Pointer[feed] // nil if the packets are discarded
	awaitsCut   atomic.Bool          // packets are also discarded until the restart arrives

	first, last atomic.Uint64 // first and highest sequence numbers received
	at          atomic.Int64  // arrival of the last packet, in Unix nanoseconds
}

func (u *upstream) notify() {
	select {
	case u.wake <- struct{}{}:
	default:
	}
}

// open connects to a node and requests the room. It returns the connection or the
// node's refusal.
func (p *Pull) open(ctx context.Context, node string, h *hello) (*upstream, *refusal, error) {
	ctx, cancel := context.WithTimeout(ctx, helloTimeout)
	defer cancel()
	conn, err := p.dial(ctx, node)
	if err != nil {
		return nil, nil, err
	}
	stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })
	in, m, err := handshake(conn, h)
	if !stop() && err == nil {
		err = ctx.Err()
	}
	if err != nil || m.Welcome == nil {
		_ = conn.Close()
	}
	switch {
	case err != nil:
		return nil, nil, err
	case m.Refusal != nil:
		return nil, m.Refusal, nil
	case m.Welcome == nil:
		return nil, nil, fmt.Errorf("%w: no welcome", errFrame)
	}
	return &upstream{
		pull: p, conn: conn, in: in, node: node, wake: make(chan struct{}, 1),
		routes: make(map[uint16]*route), offers: make(map[uint32]*publication),
	}, nil, nil
}

func handshake(conn net.Conn, h *hello) (*frameReader, *message, error) {
	configureConn(conn)
	b, err := appendMessage(nil, &message{Hello: h})
	if err != nil {
		return nil, nil, err
	}
	if _, err := conn.Write(b); err != nil {
		return nil, nil, err
	}
	in := newFrameReader(conn)
	m, err := in.message()
	return in, m, err
}

// read handles incoming frames until the connection ends.
func (u *upstream) read() error {
	var extended time.Time
	for {
		if now := time.Now(); now.Sub(extended) > heartbeatInterval {
			extended = now
			if err := u.conn.SetReadDeadline(now.Add(idleTimeout)); err != nil {
				return err
			}
		}
		kind, body, err := u.in.next()
		if err != nil {
			return err
		}
		switch kind {
		case framePacket, frameCut:
			u.packet(body, kind == frameCut, time.Now())
		case frameClock:
			u.clock(body, time.Now())
		case frameMessage:
			m, err := parseMessage(body)
			if err != nil {
				return err
			}
			if err := u.message(m); err != nil {
				return err
			}
		default: // ignore frame types of later versions
		}
	}
}

func (u *upstream) packet(body []byte, cut bool, now time.Time) {
	p, ok := parsePacket(body)
	if !ok {
		return
	}
	u.packets.Add(1)
	u.bytes.Add(uint64(len(body)))
	u.pull.relay.count.received(len(body))
	r := u.routes[p.track]
	if r == nil {
		return
	}
	if f := r.feed.Load(); f != nil && (cut || !r.awaitsCut.Load()) {
		if cut {
			r.awaitsCut.Store(false)
		}
		f.push(p.rtp, sfu.Number{Seq: p.seq, Arrived: now.Add(-p.age), Cut: cut, Redundant: p.redundant()})
		if p.age <= maxLiveAge && f.resuming.Load() {
			f.resuming.Store(false)
			u.pull.notify()
		}
	}
	if r.first.CompareAndSwap(0, p.seq) {
		u.pull.notify()
	}
	r.last.Store(max(r.last.Load(), p.seq))
	r.at.Store(now.UnixNano())
	if u.joining.Load() {
		u.pull.notify()
	}
}

// clock passes a clock frame to its track as a sender report.
func (u *upstream) clock(body []byte, now time.Time) {
	id, ntp, timestamp, ok := parseClock(body)
	if !ok {
		return
	}
	p := u.pull
	p.mu.Lock()
	defer p.mu.Unlock()
	if r := u.routes[id]; r != nil {
		if t := p.localTrack(r); t != nil {
			t.track.SenderReport(ntp, timestamp, now)
		}
	}
}

// message handles a control message from the source.
func (u *upstream) message(m *message) error {
	p := u.pull
	switch {
	case m.Refusal != nil:
		p.refused(u, m.Refusal)
		return fmt.Errorf("%w: %s", ErrRefused, m.Refusal.Reason)
	case m.Publication != nil:
		return u.handlePublication(m.Publication)
	case m.Ended != nil:
		u.ended(*m.Ended)
	case m.Gone != nil:
		p.mu.Lock()
		defer p.mu.Unlock()
		if o := u.offers[*m.Gone]; o != nil {
			delete(u.offers, *m.Gone)
			u.unroute(o)
			p.apply()
		}
	case m.Complete:
		u.handleComplete(m.Withheld)
	case m.Program != nil:
		p.mu.Lock()
		defer p.mu.Unlock()
		u.program = *m.Program
		p.updateProgram()
	case m.Reattach:
		p.mu.Lock()
		defer p.mu.Unlock()
		u.misplaced = true
		p.notify()
	case m.Watching != nil:
		p.mu.Lock()
		defer p.mu.Unlock()
		u.watching = m.Watching
		p.updateViewerCounts()
	}
	return nil
}

// handlePublication records a new or changed publication.
func (u *upstream) handlePublication(o *publication) error {
	p := u.pull
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(u.offers) >= maxPublications {
		return fmt.Errorf("%w: more than %d publications", errFrame, maxPublications)
	}
	u.offers[o.ID] = o
	if u.source == p.source { // the source has something to offer, so there is no loop
		p.clearError()
	}
	for i := range o.Tracks {
		t := &o.Tracks[i]
		r := u.routes[t.ID]
		if r == nil {
			r = &route{on: t.On}
			u.routes[t.ID] = r
		}
		r.track, r.publication = *t, o
	}
	p.apply()
	return nil
}

func (u *upstream) unroute(o *publication) {
	for id, r := range u.routes {
		if r.publication.ID == o.ID {
			delete(u.routes, id)
		}
	}
}

// ended handles the end of a track.
func (u *upstream) ended(id uint16) {
	p := u.pull
	p.mu.Lock()
	defer p.mu.Unlock()
	r := u.routes[id]
	if r == nil {
		return
	}
	delete(u.routes, id)
	if t := p.localTrack(r); t != nil && !p.isRouted(t.feed) {
		p.mirrors[r.publication.Name].endTrack(r.track.key())
	}
}

// handleComplete waits until the tracks have forwarded the initial backlog, and then
// marks the connection complete.
func (u *upstream) handleComplete(withheld []string) {
	p := u.pull
	for _, r := range u.routes {
		if f := r.feed.Load(); f != nil {
			f.flush()
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	u.complete, u.withheld = true, withheld
	p.clearError()
	if !p.finished && len(u.offers) == 0 && len(withheld) > 0 && !p.isLive(withheld) {
		p.err = ErrLoop
	}
	p.notify()
}

// writeRequests sends requests and heartbeats to the source until the connection ends.
func (u *upstream) writeRequests(ctx context.Context) error {
	tick := time.NewTicker(heartbeatInterval)
	defer tick.Stop()
	sent := sentState{descendants: -1}
	for {
		var b []byte
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-u.wake:
		case <-tick.C:
			b, _ = appendMessage(b, new(message)) // an empty message cannot fail
		}
		for _, m := range u.pendingRequests(time.Now(), &sent) {
			var err error
			if b, err = appendMessage(b, m); err != nil {
				return err
			}
		}
		if len(b) == 0 {
			continue
		}
		if _, err := u.conn.Write(b); err != nil {
			return err
		}
	}
}

// sentState holds the counts last sent to the source.
type sentState struct {
	descendants int
	draining    *bool // nil until it is first sent
	demand      map[string]demand
	watching    map[string]int
	viewersSent time.Time // when watching was sent
}

// pendingRequests returns the messages to send to the source now.
func (u *upstream) pendingRequests(now time.Time, sent *sentState) (list []*message) {
	p := u.pull
	p.mu.Lock()
	defer p.mu.Unlock()
	newest := p.primary()
	primary := newest == u
	for id, r := range u.routes {
		t := p.localTrack(r)
		// t is nil while a local publisher holds the publication's name. When that
		// publisher leaves, the track resumes from its last keyframe.
		on := t != nil && (p.eager || t.isWanted(now))
		if u.kept && newest != nil && newest.offersSession(r.publication.Session) {
			on = false
		}
		if on && r.on && r.restart {
			r.on, list = false, append(list, &message{Want: &want{Track: id}})
		}
		if on != r.on {
			r.on = on
			w := &want{Track: id, On: on}
			if on && (!r.paused || u.kept) && !r.awaitsCut.Load() { // only a start at the keyframe has a cut
				w.After = t.feed.last()
			}
			r.restart = r.restart && !on
			list = append(list, &message{Want: w})
		}
		r.paused = !on && t != nil
		if t != nil && primary && r.on && t.feed.keyframe.Swap(false) {
			list = append(list, &message{Keyframe: &id})
		}
	}
	if n := p.relay.descendants(p.room, u.node); n != sent.descendants {
		sent.descendants = n
		list = append(list, &message{Below: &n})
	}
	if draining := p.relay.draining.Load(); sent.draining == nil || draining != *sent.draining {
		sent.draining = &draining
		list = append(list, &message{Draining: &draining})
	}
	if d := u.demand(); !maps.Equal(d, sent.demand) {
		sent.demand = d
		list = append(list, &message{Demand: d})
	}
	watching := map[string]int{}
	if primary {
		watching = p.follower.Others()
	}
	if !sameViewers(watching, sent.watching) && now.Sub(sent.viewersSent) >= viewerCountInterval {
		sent.watching, sent.viewersSent = watching, now
		list = append(list, &message{Watching: watching})
	}
	return list
}
