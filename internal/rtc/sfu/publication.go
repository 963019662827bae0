package sfu

import (
	"slices"
	"time"
)

const (
	// takeoverSilence is how long a publisher must have sent no media before another
	// may take over.
	takeoverSilence = 2 * time.Second
	// handoverTimeout is how long a publication stays live after a takeover from a live
	// publisher while the new one has sent no media.
	handoverTimeout = 5 * time.Second
	// takeoverCooldown is the minimum time between takeovers from a live publisher. It
	// prevents flapping between encoders that retry forever. A claim that starts during
	// the cooldown waits rather than being refused.
	takeoverCooldown = 5 * time.Second
	// maxWaiting limits the claims that wait for a takeover.
	maxWaiting = 8
)

// publication is a named stream that publishers claim and viewers subscribe to. Its
// fields are guarded by the room's lock.
type publication struct {
	name      string
	claims    map[*Claim]struct{} // current and waiting ones
	current   *Claim              // the current publisher, or nil
	takenOver time.Time           // time of the last takeover from a live publisher
	// waiting holds the started claims. The last one takes over at takeoverTime, which
	// ends the others. Ending them earlier would only make them retry earlier.
	waiting []*Claim
	demand  demandCounts
}

// live reports whether the publisher has sent media or has just taken over from a live
// one.
func (p *publication) live() bool {
	return p.current != nil && (p.current.live() || !p.current.handover.IsZero())
}

// busy reports whether newcomer must be refused the publication.
func (p *publication) busy(newcomer *Claim, replace bool, now time.Time) bool {
	old := p.current
	switch {
	case old == nil || old == newcomer:
		return false
	case old.relayed != nil || newcomer.relayed != nil:
		return old.refusesTakeover(newcomer, now)
	case now.Sub(old.lastActiveTime(now)) >= takeoverSilence || now.Before(old.yieldUntil):
		return false
	}
	same := old.cfg.Identity != "" && old.cfg.Identity == newcomer.cfg.Identity
	return !same && !replace
}

// takeoverTime returns the earliest time at which a waiting claim may take over. The
// result can change, so call it again at that time.
func (p *publication) takeoverTime() (until time.Time) {
	switch {
	case p.current == nil:
		return until
	case p.current.relayed != nil:
		until = p.waiting[len(p.waiting)-1].keyframeDeadline()
	case !p.takenOver.IsZero() && !time.Now().Before(p.current.yieldUntil):
		until = p.takenOver.Add(takeoverCooldown)
	}
	// Both delays protect the current publisher's viewers, so neither applies once it is silent.
	if silent := p.current.lastMediaTime().Add(takeoverSilence); silent.Before(until) {
		until = silent
	}
	return until
}

// setPublisher makes c the publisher and returns the previous one, if any.
func (p *publication) setPublisher(c *Claim, now time.Time) (old *Claim) {
	old = p.current
	if old != nil && p.live() {
		c.handover = now.Add(handoverTimeout)
		if now.Sub(old.lastMediaTime()) < takeoverSilence && old.relayed == nil && c.relayed == nil {
			p.takenOver = now
		}
	}
	p.current = c
	p.dequeue(c)
	return old
}

// enqueue adds c to the waiting claims. If there are too many, it returns the oldest
// for the caller to evict.
func (p *publication) enqueue(c *Claim) (dropped *Claim) {
	p.dequeue(c)
	p.waiting = append(p.waiting, c)
	if len(p.waiting) > maxWaiting {
		return p.waiting[0]
	}
	return nil
}

// dequeue removes c from the waiting claims.
func (p *publication) dequeue(c *Claim) {
	p.waiting = slices.DeleteFunc(p.waiting, func(o *Claim) bool { return o == c })
}
