package access

import (
	"context"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
)

const (
	// streamCheckDelay lets a stream deliver the event about a room's new settings before it ends.
	streamCheckDelay = 500 * time.Millisecond
	// streamRecheckInterval is the time between the checks of a stream that depends on its caller's
	// presence, which can end on any node.
	streamRecheckInterval = 2 * time.Second
)

// WatchRoom is Sessions.Watch for a room's event stream. listed reports whether the stream
// belongs to a participant. A moderator can neither see nor remove any other stream, so that
// also ends when its caller would have to wait.
func (a *Authority) WatchRoom(p Principal, room string, listed bool) (over <-chan struct{}, done func()) {
	ended, b := make(chan struct{}), p.bearer()
	b.operator = p.AllowsEverywhere(auth.Admin)
	// What a stream shows depends on its grants. A client that keeps some of them connects again.
	b.needs = filter([]auth.Grant{auth.Publish, auth.Subscribe, auth.Moderate, auth.Admin}, func(g auth.Grant) bool { return p.Allows(room, g) })
	if p.onlyPresent {
		p.Admitted = time.Time{}
	}
	if !listed {
		b.unlisted = &p
	}
	x := a.Sessions.open("", room, b, func(diagnosis.Cause) { close(ended) })
	if !listed && a.HasWaitingRoom(room) && !a.isAdmitted(p, room) { // either may have changed since Enter
		a.unchecked.Add(room)
	}
	return ended, func() { a.leases.close(x) }
}

// checkStreams ends the unlisted streams of callers that have to wait, until ctx ends.
func (a *Authority) checkStreams(ctx context.Context) {
	// again has, by room, the streams that depend on presence, and whether the last check found it.
	again := map[string]map[*Principal]bool{}
	ticker := time.NewTicker(streamRecheckInterval)
	defer ticker.Stop()
	for {
		select {
		case <-a.unchecked.Wake():
		case <-ticker.C:
			for name := range again {
				a.unchecked.Add(name)
			}
			continue
		case <-ctx.Done():
			return
		}
		names := a.unchecked.Take()
		select {
		case <-time.After(streamCheckDelay):
		case <-ctx.Done():
			return
		}
		for name := range names {
			room, present := lookupRoom(a.registry, name), map[*Principal]bool{}
			a.leases.endIf(leaseKey{byRoom, name}, func(b bearer, _ string) bool {
				p := b.unlisted
				if p == nil || !room.WaitingRoom || a.isAdmitted(*p, name) || a.skipsWaiting(*p, room) {
					return false
				}
				present[p] = a.isPresent(ctx, *p, name)
				return !present[p] && !again[name][p] // a single miss may be a failed call to another node
			})
			again[name] = present
			if len(present) == 0 {
				delete(again, name)
			}
		}
	}
}
