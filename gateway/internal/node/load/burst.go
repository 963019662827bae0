package load

import "time"

const (
	// burstShare is the CPU share of joins, at their assumed cost, above which they distort the
	// measurements: 20 viewers a second on each core. On a slow machine a join costs several
	// times as much, and the new viewer also gets a backlog of packets.
	burstShare = 0.02
	// burstGrace is how long an overload that began in a burst is attributed to its joins.
	burstGrace = 5 * time.Second
)

// burstDetector detects bursts of joins.
type burstDetector struct {
	active   bool
	admitted time.Duration // assumed CPU time for the joins admitted since the last sample
	share    ewma
}

func (b *burstDetector) admit(role Role) {
	if role == Viewer {
		b.admitted += viewerJoinCost
	} else {
		b.admitted += publisherJoinCost
	}
}

// observe ends a sample. connected is the assumed CPU time for the sessions that connected in
// it, and available the CPU time of the process, both in seconds.
func (b *burstDetector) observe(connected, available, alpha float64) {
	share := max(b.admitted.Seconds(), connected) / available
	b.admitted = 0
	b.share.add(share, alpha)
	b.active = max(share, float64(b.share)) > burstShare
}

// fitsSteadyLoad reports whether more sessions of a role are expected to fit once the present
// joins are over. It is optimistic, because it only decides whether an offer may wait for check.
func (c *controller) fitsSteadyLoad(role Role, r request, more int) bool {
	r.pending[role] += more
	limit := publisherLimit
	if role == Viewer {
		if c.link.full != ReasonNone || c.overload.reason != ReasonNone && !c.overload.byJoins {
			return false
		}
		limit = c.viewerLimit()
	}
	viewers, cores := float64(r.Connected[Viewer]+c.joining(Viewer, r)), c.last.capacity()
	others := float64(c.children) + float64(c.joining(Publisher, r))*publisherCost/cores
	return c.freeMemory(role, r) > 0 &&
		c.cpu.predictSteady(viewers, cores)+others <= limit && c.shards.predictSteady(viewers, float64(c.last.Cores)) <= limit
}
