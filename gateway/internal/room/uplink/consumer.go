package uplink

import (
	"time"

	"github.com/sluicemedia/sluice/internal/base/fairshare"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// idleAfter is for how long a consumer must have been sent nothing before it gives way to any
// viewer of a live stream. It lets a publisher reconnect.
const idleAfter = 10 * time.Second

// consumer is a viewer's session or a destination, until it ends. Link.mu guards its fields.
type consumer struct {
	caller caller
	end    func()          // is called without Link.mu
	flow   func() sfu.Flow // nil for a session, which Config.Flows reports
	key    any             // of a session's reservation
	since  time.Time

	rate      int64 // its part of Link.playing or Link.pushed; 0 until it has started
	sending   bool
	sentAt    time.Time // when it was last sending, or had no rate
	started   bool      // a session has been in a sum, which has ended its reservation
	displaced bool
}

func newConsumer(holder fairshare.Holder, end func()) *consumer {
	now := time.Now()
	return &consumer{caller: callerOf(holder), end: end, since: now, sentAt: now}
}

// update records the consumer's flow, and returns the rate that it counts as.
func (c *consumer) update(f sfu.Flow, now time.Time) int64 {
	if c.displaced {
		return 0
	}
	if f.Sending || c.rate == 0 {
		c.sentAt = now
	}
	c.rate, c.sending = f.Rate, f.Sending
	return c.rate
}

func (c *consumer) isIdle(now time.Time) bool { return !c.sending && now.Sub(c.sentAt) >= idleAfter }

// displace stops counting consumers, and returns the functions that end them. It requires l.mu.
func (l *Link) displace(consumers []*consumer) (ends []func()) {
	for _, c := range consumers {
		if c.flow == nil {
			l.playing -= c.rate
		} else {
			l.pushed -= c.rate
		}
		c.rate, c.displaced = 0, true
		ends = append(ends, c.end)
		l.changed()
	}
	return ends
}

// Attach turns the reservation with the labels into a destination, which counts as flow returns
// until detach is called. If it has to give way, now or later, end is called; that must not wait.
func (l *Link) Attach(labels session.Labels, flow func() sfu.Flow, end func()) (detach func()) {
	first := flow()
	l.mu.Lock()
	r := l.reservations[labels.Value]
	if r == nil {
		l.mu.Unlock()
		return func() {}
	}
	c := newConsumer(r.holder, end)
	c.flow = flow
	var ends []func()
	if r.state == promised {
		ends = l.makeRoom(r)
	}
	if r.state == displaced {
		c.displaced, ends = true, append(ends, end)
	}
	l.remove(labels.Value)
	l.destinations[c] = struct{}{}
	l.pushed += c.update(first, time.Now())
	l.changed()
	l.mu.Unlock()
	run(ends)
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		delete(l.destinations, c)
		l.displace([]*consumer{c})
	}
}

func run(ends []func()) {
	for _, end := range ends {
		end()
	}
}
