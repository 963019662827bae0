package playout

import "time"

// quietTime is how long a stream must have delivered nothing before it counts as paused,
// so that one that is delivering a backlog is not overtaken.
const quietTime = 100 * time.Millisecond

// Progress tells how far a stream has come. A stream that is late, but steadily so, is not
// paused. The zero value is a stream without delay that has delivered nothing.
type Progress struct {
	Newest    time.Duration // the latest media time
	arrived   time.Duration // when that media reached the node
	Delivered time.Duration // when it reached the reader
}

// Advance records that the stream has reached the time at.
func (p *Progress) Advance(at, arrived, now time.Duration) {
	p.Newest, p.arrived, p.Delivered = at, arrived, now
}

// Expected returns the media time that the stream would have reached by now.
func (p *Progress) Expected(now time.Duration) time.Duration { return p.Newest + now - p.arrived }

// Overdue reports whether the stream is paused and should have reached a time by now.
func (p *Progress) Overdue(at, now time.Duration) bool {
	return now-p.Delivered >= quietTime && p.Expected(now) >= at
}
