package relay

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

const (
	// lostSourceHold is how long publications stay live after their source is lost.
	lostSourceHold = 5 * time.Second
	// minRetry and maxRetry limit the backoff between attempts to reach a source.
	minRetry = 50 * time.Millisecond
	maxRetry = time.Second
	// standbyTime is how long a node stays on its standby before it asks the source for
	// a new parent.
	standbyTime = time.Second
	// catchUpTimeout is the longest that an old source is kept while the new one
	// catches up.
	catchUpTimeout = 5 * time.Second
)

// Pull receives a room from another node and reconnects when necessary. It has one
// goroutine, plus two per connection.
type Pull struct {
	relay *Relay
	room  string
	dial  func(ctx context.Context, node string) (net.Conn, error)
	log   *slog.Logger

	ctx      context.Context //nolint:containedctx // it spans the lifetime of the Pull, not a call
	cancel   context.CancelFunc
	done     sync.WaitGroup
	wake     chan struct{} // capacity 1; wakes run
	follower *sfu.Follower
	closing  atomic.Bool

	mu          sync.Mutex // guards the fields below; no callback of Rooms is made with it held
	source      string     // node to ask for the room; it may redirect
	eager       bool
	continuous  bool
	program     string // last passed to the room
	unreachable string // see hello
	finished    bool
	upstreams   []*upstream // newest last
	dialing     bool
	retry       time.Duration
	retryAt     time.Time
	mirrors     map[string]*mirror // by publication
	err         error              // why the source is unavailable; nil if it is available or not tried yet
	changed     chan struct{}      // closed and replaced on every change
}

// Pull starts receiving a room. dial connects to a node by name. source is the room's
// owner, or another node to get the room from.
func (r *Relay) Pull(room string, dial func(ctx context.Context, node string) (net.Conn, error), source string) *Pull {
	p := &Pull{
		relay: r, room: room, dial: dial, source: source, log: r.log.With("room", room),
		wake: make(chan struct{}, 1), mirrors: make(map[string]*mirror), changed: make(chan struct{}),
	}
	p.ctx, p.cancel = context.WithCancel(context.Background()) //nolint:forbidigo // Close cancels it
	var err error
	p.follower, err = r.cfg.Rooms.Follow(room)
	if err != nil {
		p.finish(errors.Join(ErrClosed, err))
		return p
	}
	if !r.register(p) {
		p.finish(ErrClosed)
		p.follower.Close()
	}
	return p
}

// register starts a Pull's goroutine. It returns false if the Relay is closed.
func (r *Relay) register(p *Pull) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		return false
	}
	r.pulls[p.room] = append(slices.Clip(r.pulls[p.room]), p)
	p.done.Go(p.run)
	return true
}

// Close stops the Pull and ends the publications that it received.
func (p *Pull) Close() {
	p.relay.abandon(p) // first, so that the publications do not end downstream
	p.mu.Lock()
	p.finish(ErrClosed)
	p.mu.Unlock()
	p.done.Wait()
	p.relay.unregister(p)
}

// abandon marks a Pull as closing. Unless there is another for its room, the nodes that
// were redirected here are disconnected, so that they ask their source again.
func (r *Relay) abandon(p *Pull) {
	r.mu.Lock()
	defer r.mu.Unlock()
	p.closing.Store(true)
	if slices.ContainsFunc(r.pulls[p.room], (*Pull).isOpen) {
		return
	}
	for l := range r.links[p.room] {
		if l.redirected {
			_ = l.conn.Close() // Serve returns the error
		}
	}
}

func (p *Pull) isOpen() bool { return !p.closing.Load() }

func (r *Relay) unregister(p *Pull) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.pulls[p.room] = slices.DeleteFunc(slices.Clone(r.pulls[p.room]), func(o *Pull) bool { return o == p })
	if len(r.pulls[p.room]) == 0 {
		delete(r.pulls, p.room)
	}
}

// finish stops the Pull with the given error. The caller must hold mu.
func (p *Pull) finish(reason error) {
	if !p.finished {
		p.finished, p.err = true, reason
	}
	p.cancel()
	p.broadcast()
}

// From changes the source. The old source is used until the new one has caught up.
func (p *Pull) From(source string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.source != source {
		p.source, p.err, p.retry, p.retryAt = source, nil, 0, time.Time{}
		p.notify()
	}
}

// Eager sets whether all simulcast layers are received, whether or not a viewer needs
// them. It is for a node that is about to own the room.
func (p *Pull) Eager(yes bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.eager = yes
	for _, u := range p.upstreams {
		u.notify()
	}
}

// Ready waits until all publications of the source, if it has any, are live here and
// have a keyframe to start from; a node with a region gets keyframes only with Prepare
// or Eager. It returns ErrGone, ErrLoop, ErrRefused or ErrClosed,
// or the context's error joined with the reason that the source was not reached.
func (p *Pull) Ready(ctx context.Context) error {
	for {
		p.mu.Lock()
		u, err, changed := p.primary(), p.err, p.changed
		ready := u != nil && u.complete && u.source == p.source && (!p.eager || u.hasAllLayers(time.Now()))
		final := p.finished || errors.Is(err, ErrGone) || errors.Is(err, ErrLoop) || errors.Is(err, ErrRefused)
		p.mu.Unlock()
		switch {
		case final:
			return err
		case ready:
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return errors.Join(ctx.Err(), err)
		}
	}
}

// await waits until done returns true, the Pull ends or ctx is done. It calls done with
// mu held.
func (p *Pull) await(ctx context.Context, done func() bool) {
	for ctx.Err() == nil {
		p.mu.Lock()
		ok, changed := p.finished || done(), p.changed
		p.mu.Unlock()
		if ok {
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// layerTimeout is how long Ready waits for a requested layer.
const layerTimeout = 2 * time.Second

// hasAllLayers reports whether a packet of every active layer has arrived, or
// layerTimeout has passed.
func (u *upstream) hasAllLayers(now time.Time) bool {
	if now.Sub(u.since) > layerTimeout {
		return true
	}
	for _, r := range u.routes {
		if r.track.Active && r.first.Load() == 0 && u.pull.localTrack(r) != nil {
			return false
		}
	}
	return true
}

// broadcast wakes the callers of Ready. The caller must hold mu.
func (p *Pull) broadcast() {
	close(p.changed)
	p.changed = make(chan struct{})
}

func (p *Pull) notify() {
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// run maintains the connections and mirrors until the Pull is closed.
func (p *Pull) run() {
	defer p.stop()
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		next := p.step(time.Now())
		timer.Reset(next)
		select {
		case <-p.ctx.Done():
			return
		case <-p.wake:
		case <-p.follower.Changed():
		case <-timer.C:
		}
	}
}

// stop closes all mirrors and connections.
func (p *Pull) stop() {
	defer p.follower.Close()
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, m := range p.mirrors {
		m.close()
	}
	clear(p.mirrors)
	for _, u := range p.upstreams {
		_ = u.conn.Close()
	}
}

// step does the pending work and returns the time until the next step.
func (p *Pull) step(now time.Time) (next time.Duration) {
	backup := p.backup()
	p.mu.Lock()
	defer p.mu.Unlock()
	if gone, _ := p.follower.Gone(); gone {
		p.finish(ErrGone)
		return time.Hour
	}
	p.retire(now)
	p.updateViewerCounts()
	p.requestAll(backup, now)
	p.apply()
	p.broadcast() // Ready or Prepare may be waiting for a layer
	if !p.dialing && p.shouldConnect(now) {
		p.dialing = true
		p.done.Go(p.connect)
	}
	return heartbeatInterval
}

// primary returns the newest live connection, or nil.
func (p *Pull) primary() *upstream {
	for _, u := range slices.Backward(p.upstreams) {
		if u.lost.IsZero() {
			return u
		}
	}
	return nil
}

// updateViewerCounts passes the source's viewer counts to the local room. The caller
// must hold mu.
func (p *Pull) updateViewerCounts() {
	if u := p.primary(); u != nil {
		p.follower.Watching(u.node, u.watching)
	} else if len(p.upstreams) == 0 { // no lost source is being held
		p.follower.Watching("", nil)
	}
}

// shouldConnect reports whether a new connection should be opened now.
func (p *Pull) shouldConnect(now time.Time) bool {
	u := p.primary()
	switch {
	case now.Before(p.retryAt):
		return false
	case u == nil:
		return true
	case u.source == "": // connected to the standby
		return u.complete && now.Sub(u.since) >= standbyTime
	}
	return u.source != p.source || u.misplaced
}

// retire closes connections that are no longer needed and removes lost ones.
func (p *Pull) retire(now time.Time) {
	newest := p.primary()
	p.upstreams = slices.DeleteFunc(p.upstreams, func(u *upstream) bool {
		switch {
		case u == newest:
			return false
		case newest != nil && newest.complete && (!u.lost.IsZero() || newest.hasCaughtUp(u, now)):
			u.kept = u.lost.IsZero() && newest.needsOlder(u, p.continuous)
			if u.kept {
				u.notify()
				return false
			}
		case !u.lost.IsZero() && now.Sub(u.lost) >= lostSourceHold:
		default:
			return false
		}
		_ = u.conn.Close()
		return true
	})
	if newest != nil {
		newest.kept = false
		newest.joining.Store(slices.ContainsFunc(p.upstreams, func(u *upstream) bool { return u != newest && !u.kept }))
	}
}

// needsOlder reports whether old delivers a session that u's node receives from this
// node, in which case both connections are needed. That happens when a room has moved
// twice and a publisher stayed on the first node. The room's owner also needs the
// publishers on old's node, which u's node may not receive at all.
func (u *upstream) needsOlder(old *upstream, isOwner bool) bool {
	for _, o := range old.offers {
		if slices.Contains(u.withheld, o.Session) || isOwner && len(o.Path) == 1 && !u.offersSession(o.Session) {
			return true
		}
	}
	return false
}

// offersSession reports whether the connection offers a session.
func (u *upstream) offersSession(session string) bool {
	for _, o := range u.offers {
		if o.Session == session {
			return true
		}
	}
	return false
}

// hasCaughtUp reports whether old can be closed without losing packets, or
// catchUpTimeout has passed.
func (u *upstream) hasCaughtUp(old *upstream, now time.Time) bool {
	if now.Sub(u.since) > catchUpTimeout {
		return true
	}
	for _, before := range old.routes {
		last := before.last.Load()
		if last == 0 || now.Sub(time.Unix(0, before.at.Load())) > time.Second {
			continue // the route is idle
		}
		for _, r := range u.routes {
			if r.publication.Session != before.publication.Session || r.track.key() != before.track.key() {
				continue
			}
			first := r.first.Load()
			if first == 0 || first > last+1 {
				return false
			}
			if r.mark == 0 {
				r.mark = last
			}
			if r.last.Load() < r.mark {
				return false
			}
		}
	}
	return true
}

// connect opens a connection to the source, to the node that the source redirects to,
// or to the standby of a lost parent.
func (p *Pull) connect() {
	p.mu.Lock()
	h := p.hello()
	source, node := p.source, p.source
	var current string
	if u := p.primary(); u != nil {
		current, u.misplaced = u.node, false
	} else if standby := p.standby(); standby != "" {
		node, h.Urgent = standby, true
	}
	p.mu.Unlock()
	u, last, err := p.find(source, node, current, h)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.dialing = false
	defer p.notify()
	now, primary := time.Now(), p.primary()
	p.unreachable = ""
	if err != nil && last != source && primary == nil {
		p.unreachable = last
	}
	switch {
	case p.finished:
		if u != nil {
			_ = u.conn.Close()
		}
		return
	case err != nil && source != p.source && !errors.Is(err, ErrGone):
		return // the source has changed in the meantime
	case err != nil && primary != nil && primary.source == source && !errors.Is(err, ErrGone):
		return // it failed to reattach, and will be asked again
	case err != nil:
		p.retry = min(max(2*p.retry, minRetry), maxRetry)
		p.retryAt = now.Add(p.retry)
		p.err = err
		if errors.Is(err, ErrGone) {
			p.finish(err)
		}
		p.broadcast()
		return
	}
	p.retry, p.retryAt = 0, time.Time{}
	if u == nil { // redirected to the current parent
		if primary != nil {
			primary.source = source
			if source == p.source {
				p.clearError()
			}
		}
		return
	}
	if !h.Urgent {
		u.source = source
	}
	u.since = now
	if n := len(p.upstreams); n > 0 {
		u.watching = p.upstreams[n-1].watching
	}
	p.upstreams = append(p.upstreams, u)
	p.updateViewerCounts()
	p.done.Go(func() { p.runUpstream(u) })
}

// hello returns the request for the room. The caller must hold mu.
func (p *Pull) hello() *hello {
	cfg := &p.relay.cfg
	return &hello{
		Version: version, Node: cfg.Node, Room: p.room, Eager: p.eager, Have: p.positions(), OnDemand: cfg.Region != "", Derived: true, Original: true,
		Region: cfg.Region, Draining: p.relay.draining.Load(), Unreachable: p.unreachable,
	}
}

// standby returns the node to try first after the loss of a parent, or "" to ask the
// source. The caller must hold mu.
func (p *Pull) standby() string {
	if len(p.upstreams) == 0 || p.retry != 0 {
		return ""
	}
	lost := p.upstreams[len(p.upstreams)-1]
	if lost.source != p.source || lost.standby == p.source && p.relay.cfg.Region != "" {
		return "" // a region's next head stays
	}
	return lost.standby
}

// find connects to a node, following its redirects, and also returns the last node that
// it tried. It returns no connection and no error if the redirects lead to current, the
// node that is already connected.
func (p *Pull) find(source, node, current string, h *hello) (u *upstream, last string, err error) {
	standby := ""
	for range maxDepth + 1 {
		if node == p.relay.cfg.Node {
			return nil, node, ErrLoop
		}
		if node == current && standby != "" {
			return nil, node, nil
		}
		h.Redirected = node != source
		u, reason, err := p.open(p.ctx, node, h)
		switch {
		case err != nil:
			return nil, node, err
		case u != nil:
			u.standby = standby
			return u, node, nil
		case reason.Reason != reasonFull || reason.Parent == "":
			return nil, node, reason.err()
		}
		standby, node = cmp.Or(reason.Standby, node), reason.Parent
	}
	return nil, node, ErrLoop
}

func (r *refusal) err() error {
	switch r.Reason {
	case reasonGone:
		return ErrGone
	case reasonLoop:
		return ErrLoop
	}
	return errors.Join(ErrRefused, errors.New(r.Reason))
}

// refused handles a refusal with which a source ends an established connection.
func (p *Pull) refused(u *upstream, reason *refusal) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if reason.Reason == reasonGone {
		p.finish(ErrGone)
	}
	if p.finished || u != p.primary() { // only the primary connection's refusal matters
		return
	}
	p.err = reason.err()
	p.broadcast()
}

// clearError records that the source is available. The caller must hold mu.
func (p *Pull) clearError() {
	if !p.finished {
		p.err = nil
	}
	p.broadcast()
}

// positions returns the last packet received of each track that is wanted.
func (p *Pull) positions() (have []position) {
	now := time.Now()
	for _, m := range p.mirrors {
		for key, t := range m.tracks {
			if last := t.feed.last(); last > 0 && len(have) < maxPositions && (p.eager || t.isWanted(now)) {
				have = append(have, position{Session: m.session, Track: key, Seq: last})
			}
		}
	}
	return have
}

// runUpstream runs a connection until it ends.
func (p *Pull) runUpstream(u *upstream) {
	ctx, cancel := context.WithCancel(p.ctx)
	stop := context.AfterFunc(ctx, func() { _ = u.conn.Close() })
	defer stop()
	var writer sync.WaitGroup
	writer.Go(func() {
		_ = u.writeRequests(ctx) // the reader fails too, and its error is logged
		cancel()
	})
	err := u.read()
	cancel()
	writer.Wait()
	p.mu.Lock()
	defer p.mu.Unlock()
	u.lost = time.Now()
	if !p.finished {
		p.log.Info("source of a relayed room ended", "node", u.node, "reason", err)
	}
	p.notify()
	p.broadcast()
}

// nodes returns the names of the nodes with a live connection.
func (p *Pull) nodes() (names []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, u := range p.upstreams {
		if u.lost.IsZero() {
			names = append(names, u.node)
		}
	}
	return names
}
