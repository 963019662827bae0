package uplink

import (
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/base/fairshare"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

const (
	// staleAfter is the age at which an unused reservation gives way to any caller. The
	// browser player falls back to HLS after as long.
	staleAfter = 4 * time.Second
	// relayHold is how long a new relay link is reserved. By then most of it is measured.
	relayHold = 6 * time.Second
)

var errNoRoom = problem.Newf("overloaded", "The node's link has no room for this stream (reason: egress). Retry after the time in Retry-After.")

// reservation holds a rate for a viewer from its admission until it starts, for media that
// resumes, or for a new relay link. Their number is limited by those of requests, sessions and nodes.
type reservation struct {
	rate    int64
	state   state
	since   time.Time
	hold    time.Duration // after which it ends; 0 for a viewer that has not started
	holder  fairshare.Holder
	live    bool           // the rate would be sent at once
	session *session.Event // nil until the offer is answered
	// displaces is set if consumers give way when the viewer starts. An offer that never connects
	// must not end any.
	displaces bool
}

type state int

const (
	held     state = iota
	promised       // it displaces others if its offer is answered
	displaced
)

type relayKey struct{ room, node string }

// isUnused reports whether the reservation belongs to a viewer that has not connected.
func (r *reservation) isUnused() bool {
	switch {
	case r.hold > 0 || r.rate == 0 || r.state == displaced:
		return false
	case r.session == nil:
		return true
	case r.session.Labels.Protocol != "": // such a session is connected before its client asks for media
		return r.session.Usage().Bytes == 0
	}
	return !r.session.Connected()
}

// Reserve admits a viewer with the given flow, or returns the problem "overloaded". The session
// must be opened with the labels, whose Value identifies it. The caller calls done after it has
// answered or refused the offer.
func (l *Link) Reserve(labels session.Labels, holder fairshare.Holder, flow sfu.Flow) (done func(), err error) {
	rate := flow.Rate
	if !l.refresh() {
		rate = 0 // only the holder is kept, for a limit that is learned later
	}
	r := &reservation{rate: rate, since: time.Now(), holder: holder.WithSubnet(), live: flow.Sending}
	l.mu.Lock()
	if !l.admits(rate) {
		r.state = promised
	}
	fits := r.state == held || l.canMakeRoom(r)
	if fits {
		l.add(labels.Value, r)
	}
	l.mu.Unlock()
	if !fits {
		return nil, l.refuse(rate)
	}
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		if r.session == nil {
			l.remove(labels.Value)
		}
	}, nil
}

// refuse records a refusal and returns its error.
func (l *Link) refuse(rate int64) error {
	l.mu.Lock()
	wasOpen := l.refusedAt.IsZero()
	l.refused++
	l.refusedAt, l.refusedRate = time.Now(), rate
	l.mu.Unlock()
	if wasOpen {
		l.cfg.Log.Warn("offers refused for load", l.logAttrs()...)
	}
	return errNoRoom
}

// Raise admits a higher rate for the session with the labels, or returns the problem "overloaded".
func (l *Link) Raise(labels session.Labels, from, to int64) error {
	if !l.refresh() {
		return nil
	}
	l.mu.Lock()
	r := l.reservations[labels.Value]
	if r == nil {
		r = &reservation{hold: maxSumAge}
	}
	if r.hold > 0 { // it has started, so the sum has its old rate and will soon have the new one
		r.since, to = time.Now(), to-from
	}
	more := max(0, to-r.rate)
	ends, fits := l.takeRoom(l.demandOf(labels, more))
	if fits {
		l.remove(labels.Value)
		r.rate += more
		l.add(labels.Value, r)
	}
	l.mu.Unlock()
	run(ends)
	if !fits {
		return l.refuse(more)
	}
	return nil
}

// demandOf describes a session that wants a higher rate. The caller holds mu.
func (l *Link) demandOf(labels session.Labels, rate int64) demand {
	if rate > 0 && !l.fits(rate) { // otherwise the search is not needed
		for _, c := range l.viewers {
			if c.key == labels.Value {
				return demand{caller: c.caller, rate: rate, live: c.sending}
			}
		}
	}
	return demand{rate: rate, onlyIdle: true}
}

// ReserveRelay reserves the rate for relaying a room to another node, and reports whether it fits.
func (l *Link) ReserveRelay(room, node string, rate int64) bool {
	if !l.refresh() {
		return true
	}
	key := relayKey{room, node}
	var ends []func()
	l.mu.Lock()
	fits := l.reservations[key] != nil
	if !fits {
		ends, fits = l.takeRoom(demand{rate: rate, live: true, onlyIdle: true})
		if fits {
			l.add(key, &reservation{rate: rate, since: time.Now(), hold: relayHold})
		}
	}
	l.mu.Unlock()
	run(ends)
	return fits
}

// OnSession ties a reservation to its session. Only then does it displace others, so that an
// offer that fails costs nobody a place.
func (l *Link) OnSession(e session.Event) {
	var ends []func()
	l.mu.Lock()
	switch r := l.reservations[e.Labels.Value]; {
	case e.Type == session.Left:
		l.remove(e.Labels.Value)
		delete(l.viewers, e.Session)
		l.ranking = nil
	case e.Type == session.Joined && r != nil:
		r.session = new(e)
		closeSession := e.Close // so that the closure does not keep all of e
		c := newConsumer(r.holder, func() { closeSession(diagnosis.CauseOverloaded) })
		c.key, l.viewers[e.Session] = e.Labels.Value, c
		if r.state == promised {
			ends = l.makeRoom(r)
		}
		if r.state == displaced { // while its offer was being read
			ends = append(ends, r.end)
		}
	}
	l.mu.Unlock()
	run(ends)
}

// end closes the session of a reservation that has given way, so that it cannot connect later.
func (r *reservation) end() { r.session.Close(diagnosis.CauseNoICE) }

func (l *Link) add(key any, r *reservation) {
	l.reservations[key] = r
	l.count(r, r.rate)
}

func (l *Link) remove(key any) {
	if r := l.reservations[key]; r != nil {
		delete(l.reservations, key)
		l.count(r, -r.rate)
	}
}

func (l *Link) setState(r *reservation, to state) {
	l.count(r, -r.rate)
	r.state = to
	l.count(r, r.rate)
}

// count accounts for a reservation that comes or goes.
func (l *Link) count(r *reservation, change int64) {
	if change != 0 {
		l.hopeless, l.ranking = nil, nil
	}
	if r.state == held {
		l.reserved += change
		l.shareSpare()
	}
}
