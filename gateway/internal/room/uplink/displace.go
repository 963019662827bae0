package uplink

import (
	"cmp"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/base/fairshare"
)

// On a full link, unused reservations give way if they are stale or their callers hold more
// than the newcomer. If that is not enough, consumers may; see shares.go. The
// methods in this file require Link.mu.

// refusal describes a newcomer for which too few gave way. For one that holds and wants at least
// as much, the reservations are not searched again unless consumers make up for what was missing.
type refusal struct {
	shares  fairshare.Shares // without the newcomer
	share   int
	rate    int64
	missing int64 // after the reservations that would give way
}

// yielding returns the reservations that a new one may displace, and the share of each caller.
func (l *Link) yielding(newcomer *reservation) (unused []*reservation, shares fairshare.Shares) {
	shares.Add(newcomer.holder)
	for _, r := range l.reservations {
		if r != newcomer && r.isUnused() {
			unused = append(unused, r)
			shares.Add(r.holder)
		}
	}
	own, now := shares.Of(newcomer.holder), time.Now()
	return slices.DeleteFunc(unused, func(r *reservation) bool {
		return now.Sub(r.since) < staleAfter && shares.Of(r.holder) <= own
	}), shares
}

// canMakeRoom reports whether enough would give way for a newcomer and all earlier promises.
func (l *Link) canMakeRoom(newcomer *reservation) bool {
	d := demand{caller: callerOf(newcomer.holder), rate: newcomer.rate, live: newcomer.live}
	if h := l.hopeless; h != nil && newcomer.rate >= h.rate && h.shares.Of(newcomer.holder) >= h.share {
		if _, left := l.choose(d, h.missing+newcomer.rate-h.rate); left > 0 {
			return false
		}
	}
	var shares fairshare.Shares
	missing := newcomer.rate - l.spare()
	for _, r := range l.reservations {
		if r.isUnused() {
			shares.Add(r.holder)
		}
		if r.state == promised {
			missing += r.rate
		}
	}
	yielding, _ := l.yielding(newcomer)
	for _, r := range yielding {
		missing -= r.rate
	}
	_, left := l.choose(d, missing)
	if left > 0 {
		l.hopeless = &refusal{shares, shares.Of(newcomer.holder), newcomer.rate, missing}
	}
	return left <= 0
}

// makeRoom displaces others for a promised reservation, and returns the functions that end them.
// If too few give way by now, it displaces the newcomer.
func (l *Link) makeRoom(newcomer *reservation) (ends []func()) {
	if l.fits(newcomer.rate) {
		l.setState(newcomer, held)
		return nil
	}
	others, shares := l.yielding(newcomer)
	others = slices.DeleteFunc(others, func(r *reservation) bool { return r.state != held })
	slices.SortFunc(others, func(a, b *reservation) int {
		return cmp.Or(shares.Of(b.holder)-shares.Of(a.holder), a.since.Compare(b.since))
	})
	needed, missing := 0, newcomer.rate-l.spare()
	for ; missing > 0 && needed < len(others); needed++ {
		missing -= others[needed].rate
	}
	consumers, left := l.choose(demand{caller: callerOf(newcomer.holder), live: newcomer.live}, missing)
	if left > 0 {
		l.setState(newcomer, displaced)
		return nil
	}
	l.setState(newcomer, held)
	for _, r := range others[:needed] {
		l.setState(r, displaced)
		if r.session != nil {
			ends = append(ends, r.end)
		}
	}
	if newcomer.session != nil {
		newcomer.displaces = len(consumers) > 0
		return ends
	}
	return append(ends, l.displace(consumers)...)
}
