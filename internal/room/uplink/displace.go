package uplink

import (
	"cmp"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/base/fairshare"
	"github.com/sluicemedia/sluice/session"
)

// On a full link, unused reservations give way if they are stale or their callers hold more
// than the newcomer. The methods in this file require Link.mu.

// refusal describes a newcomer for which too few gave way. One that holds and wants at least as
// much is refused without another search.
type refusal struct {
	shares fairshare.Shares // without the newcomer
	share  int
	rate   int64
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
	if h := l.hopeless; h != nil && newcomer.rate >= h.rate && h.shares.Of(newcomer.holder) >= h.share {
		return false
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
	if missing > 0 {
		l.hopeless = &refusal{shares, shares.Of(newcomer.holder), newcomer.rate}
	}
	return missing <= 0
}

// makeRoom displaces others for a promised reservation, and returns their sessions, which must be
// closed so that they cannot connect later. If they have connected since, it displaces the newcomer.
func (l *Link) makeRoom(newcomer *reservation) (closing []*session.Event) {
	if l.fits(newcomer.rate) {
		l.setState(newcomer, held)
		return nil
	}
	others, shares := l.yielding(newcomer)
	others = slices.DeleteFunc(others, func(r *reservation) bool { return r.state != held })
	slices.SortFunc(others, func(a, b *reservation) int {
		return cmp.Or(shares.Of(b.holder)-shares.Of(a.holder), a.since.Compare(b.since))
	})
	needed := 0
	for missing := newcomer.rate - l.spare(); missing > 0; needed++ {
		if needed == len(others) {
			l.setState(newcomer, displaced)
			return nil
		}
		missing -= others[needed].rate
	}
	l.setState(newcomer, held)
	for _, r := range others[:needed] {
		if l.setState(r, displaced); r.session != nil {
			closing = append(closing, r.session)
		}
	}
	return closing
}
