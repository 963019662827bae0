package calls

import (
	"slices"

	"github.com/sluicemedia/sluice/gateway/internal/node/events"
)

const (
	// maxMissedPerCallee limits the callers that a callee is told of.
	maxMissedPerCallee = 20
	// maxMissedPerCaller limits the callees that are told of one caller, so that none can displace the others.
	maxMissedPerCaller = 100
	// maxMissed limits all missed calls of a node, to a few MiB.
	maxMissed = 10_000
)

// missedCall is the latest call of a caller that a callee has not answered.
type missedCall struct {
	From    string      `json:"from"`
	Created events.Time `json:"created"`
	to      string
}

// missedCalls holds the missed calls that this node has seen, the oldest first. Every node sees every
// call, so a callee that was offline learns of them on any node.
type missedCalls []missedCall

// note takes the final state of a callee. An answer settles the earlier calls of that caller.
func (all *missedCalls) note(r *record, callee Party) {
	*all = slices.DeleteFunc(*all, func(c missedCall) bool { return c.to == callee.Identity && c.From == r.caller() })
	if callee.State != Unavailable && callee.State != Missed && callee.State != Cancelled {
		return
	}
	*all = append(*all, missedCall{r.caller(), events.Time(r.Created), callee.Identity})
	all.trim(maxMissedPerCaller, func(c missedCall) bool { return c.From == r.caller() })
	all.trim(maxMissedPerCallee, func(c missedCall) bool { return c.to == callee.Identity })
	all.trim(maxMissed, func(missedCall) bool { return true })
}

// trim removes the oldest of the matching calls if there are more than limit.
func (all *missedCalls) trim(limit int, matches func(missedCall) bool) {
	for i, c := range slices.Backward(*all) {
		if matches(c) {
			limit--
		}
		if limit < 0 {
			*all = slices.Delete(*all, i, i+1)
			return
		}
	}
}

// of returns the missed calls of a callee, the oldest first.
func (all *missedCalls) of(callee string) []missedCall {
	list := []missedCall{}
	for _, c := range *all {
		if c.to == callee {
			list = append(list, c)
		}
	}
	return list
}
