package uplink

import (
	"cmp"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/base/fairshare"
	"github.com/sluicemedia/sluice/internal/node/problem"
	"github.com/sluicemedia/sluice/session"
)

const (
	// staleAfter is the age at which an unused reservation gives way to any caller. The
	// browser player falls back to HLS after as long.
	staleAfter = 4 * time.Second
	// relayHold is how long a new relay link is reserved. By then most of it is measured.
	relayHold = 6 * time.Second
)

// reservation holds a rate for a viewer from its admission until it starts, or for a new
// relay link. Their number is limited by those of requests, unconnected sessions and nodes.
type reservation struct {
	rate    int64 // 0 once it is displaced
	since   time.Time
	isRelay bool
	holder  fairshare.Holder
	session *session.Event // nil until the offer is answered
}

type relayKey struct{ room, node string }

// isUnused reports whether the reservation belongs to a viewer that has not connected.
func (r *reservation) isUnused() bool {
	switch {
	case r.isRelay || r.rate == 0:
		return false
	case r.session == nil:
		return true
	case r.session.Labels.Protocol != "": // such a session is connected before its client asks for media
		return r.session.Usage().Bytes == 0
	}
	return !r.session.Connected()
}

// Reserve admits a viewer of the given rate, or returns the problem "overloaded". The session
// must be opened with the labels, whose Value identifies it. The caller calls done after it has
// answered or refused the offer.
func (l *Link) Reserve(labels session.Labels, holder fairshare.Holder, rate int64) (done func(), err error) {
	if rate == 0 || !l.refresh() {
		return func() {}, nil
	}
	r := &reservation{rate: rate, since: time.Now(), holder: holder}
	l.mu.Lock()
	displaced, fits := l.makeRoom(r)
	wasOpen := l.refusedAt.IsZero()
	if fits {
		l.add(labels.Value, r)
	} else {
		l.refused++
		l.refusedAt, l.refusedRate = r.since, rate
	}
	l.mu.Unlock()
	if !fits {
		if wasOpen {
			l.cfg.Log.Warn("offers refused for load", l.logAttrs()...)
		}
		return nil, problem.Newf("overloaded", "The node's link has no room for this stream (reason: egress). Retry after the time in Retry-After.")
	}
	for _, e := range displaced {
		e.Close(session.CauseNoICE)
	}
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		if r.session == nil {
			l.remove(labels.Value)
		}
	}, nil
}

// makeRoom reports whether a new reservation fits, if need be in the place of unused ones that
// are stale or whose callers hold more. It returns their sessions, which must be closed so that
// they cannot connect later. The caller holds mu.
func (l *Link) makeRoom(newcomer *reservation) (displaced []*session.Event, fits bool) {
	if l.fits(newcomer.rate) {
		return nil, true
	}
	var unused []*reservation
	var shares fairshare.Shares
	shares.Add(newcomer.holder)
	for _, r := range l.reservations {
		if r.isUnused() {
			unused = append(unused, r)
			shares.Add(r.holder)
		}
	}
	own := shares.Of(newcomer.holder)
	unused = slices.DeleteFunc(unused, func(r *reservation) bool {
		return newcomer.since.Sub(r.since) < staleAfter && shares.Of(r.holder) <= own
	})
	slices.SortFunc(unused, func(a, b *reservation) int {
		return cmp.Or(shares.Of(b.holder)-shares.Of(a.holder), a.since.Compare(b.since))
	})
	needed := 0
	for missing := newcomer.rate - l.spare(); missing > 0; needed++ {
		if needed == len(unused) {
			return nil, false
		}
		missing -= unused[needed].rate
	}
	for _, r := range unused[:needed] {
		l.reserved -= r.rate
		if r.rate = 0; r.session != nil {
			displaced = append(displaced, r.session)
		}
	}
	return displaced, true
}

// ReserveRelay reserves the rate for relaying a room to another node, and reports whether it fits.
func (l *Link) ReserveRelay(room, node string, rate int64) bool {
	if !l.refresh() {
		return true
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	key := relayKey{room, node}
	if l.reservations[key] == nil && l.fits(rate) {
		l.add(key, &reservation{rate: rate, since: time.Now(), isRelay: true})
	}
	return l.reservations[key] != nil
}

// OnSession ties a reservation to its session.
func (l *Link) OnSession(e session.Event) {
	displaced := false
	l.mu.Lock()
	switch r := l.reservations[e.Labels.Value]; {
	case r == nil:
	case e.Type == session.Joined:
		r.session, displaced = new(e), r.rate == 0
	case e.Type == session.Left:
		l.remove(e.Labels.Value)
	}
	l.mu.Unlock()
	if displaced { // while its offer was being read
		e.Close(session.CauseNoICE)
	}
}

func (l *Link) add(key any, r *reservation) {
	l.reservations[key] = r
	l.reserved += r.rate
	l.limitBacklogs()
}

func (l *Link) remove(key any) {
	l.reserved -= l.reservations[key].rate
	delete(l.reservations, key)
	l.limitBacklogs()
}
