package packager

import "time"

// quietTime is how long a stream must have delivered nothing before it counts as paused,
// so that one that is delivering a backlog is not overtaken.
const quietTime = 100 * time.Millisecond

// progress tells how far a stream has come. A stream that is late, but steadily so, is not
// paused. The zero value is a stream without delay that has delivered nothing.
type progress struct {
	newest    time.Duration // the latest media time
	arrived   time.Duration // when that media reached the node
	delivered time.Duration // when it reached the packager
}

func (p *progress) advance(at, arrived, now time.Duration) {
	p.newest, p.arrived, p.delivered = at, arrived, now
}

// expected returns the media time that the stream would have reached by now.
func (p *progress) expected(now time.Duration) time.Duration { return p.newest + now - p.arrived }

// overdue reports whether the stream is paused and should have reached a time by now.
func (p *progress) overdue(at, now time.Duration) bool {
	return now-p.delivered >= quietTime && p.expected(now) >= at
}
