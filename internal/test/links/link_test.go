package links

import (
	"math/rand/v2"
	"time"
)

// linkFaults describes a viewer's link. All but the rate limit applies in both directions.
type linkFaults struct {
	rate       float64 // bit/s; 0 means no limit
	queue, rtt time.Duration
	loss       float64
	burstLoss  float64       // the share of the time in which everything is lost
	burst      time.Duration // the mean length of those periods
	stall      periodic      // holds packets back
	outage     periodic      // loses them
	dip        periodic      // lowers the rate to dipRate
	dipRate    float64
	detour     periodic // makes the round trip detourRTT
	detourRTT  time.Duration
	bucket     int           // in bytes; if it is set, a policer enforces the rate instead of a queue
	jitter     time.Duration // the mean of a random delay toward the viewer, which keeps the order
}

// periodic is a fault at the end of each period. The zero value is none.
type periodic struct{ length, period time.Duration }

// remaining returns how long the fault still lasts, or 0 outside of it.
func (p periodic) remaining(age time.Duration) time.Duration {
	if p.period == 0 || p.period-age%p.period > p.length {
		return 0
	}
	return p.period - age%p.period
}

// link decides the fate of packets. Both servers meet the same faults: those in time are drawn
// in advance, and the loss of a packet depends on its media and on how often that was sent.
type link struct {
	linkFaults
	seed     uint64
	start    time.Duration
	bursts   map[time.Duration]bool // by millisecond since start
	attempts map[label]uint64
	unnamed  uint64        // packets without a label so far
	idleAt   time.Duration // when the bottleneck will have sent its queue
	latest   time.Duration // when the last packet left the link
}

func newLink(s scenario) *link {
	l := &link{linkFaults: s.link, seed: s.seed, start: s.join, bursts: map[time.Duration]bool{}, attempts: map[label]uint64{}}
	r := rand.New(rand.NewPCG(s.seed, 0xb0257))
	for at := time.Duration(0); l.burst > 0 && at < s.watch; {
		at += time.Duration(r.ExpFloat64() * float64(l.burst) / l.burstLoss)
		for d := range time.Duration(r.ExpFloat64()*float64(l.burst)) / ms {
			l.bursts[at/ms+d] = true
		}
	}
	return l
}

// name returns what decides the random loss of a packet to the viewer. media is nil if it has no label.
func (l *link) name(media *label) uint64 {
	if media == nil {
		l.unnamed++
		return 1<<63 | l.unnamed
	}
	l.attempts[*media]++
	return uint64(media.frame)<<40 | uint64(media.index)<<28 | uint64(media.count)<<16 | l.attempts[*media]
}

func (l *link) loses(now time.Duration, name uint64) bool {
	age := now - l.start
	return l.bursts[age/ms] || l.outage.remaining(age) > 0 || rand.New(rand.NewPCG(l.seed, name*0x9e3779b97f4a7c15)).Float64() < l.loss
}

func (l *link) oneWay(now time.Duration) time.Duration {
	if l.detour.remaining(now-l.start) > 0 {
		return l.detourRTT / 2
	}
	return l.rtt / 2
}

// up returns when a packet from the viewer arrives, or false if it is lost. That depends on the
// time, so that the same request meets the same fate.
func (l *link) up(now time.Duration) (arrival time.Duration, ok bool) {
	return now + l.stall.remaining(now-l.start) + l.oneWay(now), !l.loses(now, 1<<62|uint64(now/(5*ms)))
}

// down returns when a packet arrives at the viewer, or else what happened to it.
func (l *link) down(now time.Duration, size int, media *label) (arrival time.Duration, fault string) {
	name := l.name(media)
	if l.loses(now, name) {
		return 0, "lost"
	}
	now += l.stall.remaining(now - l.start)
	rate := l.rate
	if l.dip.remaining(now-l.start) > 0 {
		rate = l.dipRate
	}
	switch {
	case l.bucket > 0:
		idleAt := max(l.idleAt, now) + sendingTime(size, rate)
		if idleAt-now > sendingTime(l.bucket, rate) {
			return 0, "dropped by the policer"
		}
		l.idleAt = idleAt
	case rate > 0:
		if l.idleAt-now > l.queue {
			return 0, "dropped by the queue"
		}
		l.idleAt = max(l.idleAt, now) + sendingTime(size, rate)
		now = l.idleAt
	}
	l.latest = max(l.latest, now+time.Duration(float64(l.jitter)*rand.New(rand.NewPCG(name*0x9e3779b97f4a7c15, l.seed)).ExpFloat64()))
	return l.latest + l.oneWay(now), ""
}

func sendingTime(bytes int, rate float64) time.Duration {
	return time.Duration(float64(8*bytes) / rate * float64(second))
}
