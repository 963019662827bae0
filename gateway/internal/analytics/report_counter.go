package analytics

import (
	"time"

	"golang.org/x/time/rate"
)

const (
	// reportSlack is how far played time may run ahead of the node's clock, because
	// reports take different times to arrive.
	reportSlack = 2 * time.Second
	// A session counts at most one freeze per minFreezePeriod of played time.
	minFreezePeriod = 100 * time.Millisecond

	reportRate  = 1 // per second and session
	reportBurst = 5
)

// playCounters are the cumulative counters of a report.
type playCounters struct {
	played, frozen time.Duration
	freezes        int64
}

func countersOf(r Report) playCounters {
	return playCounters{fromMS(r.PlayedMS), fromMS(r.FreezeMS), r.Freezes}
}

// reportCounter turns the reports of one session into increments.
type reportCounter struct {
	since   time.Time    // when the session began on this node
	seen    time.Time    // when its latest report arrived
	base    playCounters // what another node has counted
	counted playCounters // what this node has counted
	limiter *rate.Limiter
}

func newReportCounter(since time.Time) reportCounter {
	return reportCounter{since: since, limiter: rate.NewLimiter(reportRate, reportBurst)}
}

// add returns what a report adds to the earlier ones. A repeated or overtaken report adds
// nothing. What exceeds the elapsed time is left for later reports.
func (c *reportCounter) add(r Report, now time.Time) Playback {
	total, elapsed := countersOf(r), now.Sub(c.since)
	p := Playback{Device: r.Device, FirstFrame: fromMS(r.FirstFrameMS)}
	if total.played-c.base.played >= c.counted.played {
		p.Width, p.Height = int32(r.Width), int32(r.Height)
	}
	p.Played = max(0, min(total.played-c.base.played, (elapsed+reportSlack).Truncate(time.Millisecond))-c.counted.played)
	c.counted.played += p.Played
	p.Frozen = max(0, min(total.frozen-c.base.frozen-c.counted.frozen, p.Played))
	c.counted.frozen += p.Frozen
	p.Freezes = max(0, min(total.freezes-c.base.freezes, int64(c.counted.played/minFreezePeriod))-c.counted.freezes)
	c.counted.freezes += p.Freezes
	c.seen = now
	return p
}
