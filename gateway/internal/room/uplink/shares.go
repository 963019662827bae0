package uplink

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/base/fairshare"
)

// On a full link, consumers give way if they are idle or their callers take much more than
// another. The methods in this file require Link.mu, except for shed.

const (
	// shareMargin is the part of the limit by which a caller's rates must exceed another's, so that
	// a household does not lose a viewer to a neighbour.
	shareMargin = 0.25
	// The link is overloaded if it has to send overloadShare times its limit for overloadReadings
	// readings in a row. Below that it has headroom, and until then viewers can adapt.
	overloadShare    = 1.2
	overloadReadings = 4
)

// caller is who a flowing rate counts for. Unlike for places, address and credential must both
// match: an audience shares a token, a password or no credential at all, and its viewers must not
// end for one newcomer.
type caller struct {
	subnet     netip.Addr
	credential string
}

func callerOf(h fairshare.Holder) caller { return caller{h.Subnet, h.Credential} }

// ranking holds the callers' shares of the link.
type ranking struct {
	shares map[caller]int64 // the rates of consumers and reservations
	// The consumers with a rate. Those of the largest caller come first, and of them the newest.
	idle, others []*consumer
}

func (l *Link) rank() *ranking {
	if l.ranking != nil {
		return l.ranking
	}
	k, now := &ranking{shares: map[caller]int64{}}, time.Now()
	for _, r := range l.reservations {
		if r.hold == 0 && r.state != displaced {
			k.shares[callerOf(r.holder)] += r.rate
		}
	}
	all := slices.AppendSeq(slices.Collect(maps.Values(l.viewers)), maps.Keys(l.destinations))
	all = slices.DeleteFunc(all, func(c *consumer) bool { return c.rate == 0 })
	for _, c := range all {
		k.shares[c.caller] += c.rate
	}
	slices.SortFunc(all, func(a, b *consumer) int {
		return cmp.Or(cmp.Compare(k.shares[b.caller], k.shares[a.caller]), b.since.Compare(a.since))
	})
	for _, c := range all {
		if c.isIdle(now) {
			k.idle = append(k.idle, c)
		} else {
			k.others = append(k.others, c)
		}
	}
	l.ranking = k
	return k
}

// demand describes for whom consumers would give way.
type demand struct {
	caller caller
	rate   int64 // that it wants and that the ranking does not include yet
	live   bool  // that rate would be sent
	// onlyIdle is set if there is no caller to compare with, as for a relay.
	onlyIdle bool
	// urgent is set on an overloaded link. Otherwise a caller keeps a destination that is all it
	// takes, and all of them against an anonymous viewer, who is no reason to end a broadcast.
	urgent bool
}

// choose returns the consumers that give way to a demand for the missing rate, and what is still
// missing then. A learned limit may be wrong, so it ends no flowing media.
func (l *Link) choose(d demand, missing int64) (chosen []*consumer, left int64) {
	if missing <= 0 {
		return nil, missing
	}
	k := l.rank()
	if d.live {
		for _, c := range k.idle {
			chosen = append(chosen, c)
			missing -= c.rate
			if missing <= 0 {
				return chosen, missing
			}
		}
	} else {
		chosen, missing = l.chooseLarger(k.idle, d, nil, missing)
	}
	if l.cfg.Limit == 0 || d.onlyIdle {
		return chosen, missing
	}
	return l.chooseLarger(k.others, d, chosen, missing)
}

// chooseLarger adds to chosen the candidates whose callers exceed the demand's by the margin. The
// demand counts as granted, so that two callers do not take turns in displacing each other.
func (l *Link) chooseLarger(candidates []*consumer, d demand, chosen []*consumer, missing int64) (_ []*consumer, left int64) {
	change := map[caller]int64{d.caller: d.rate}
	for _, c := range chosen {
		change[c.caller] -= c.rate
	}
	before := l.rank().shares
	after := func(c caller) int64 { return before[c] + change[c] }
	least := after(d.caller) + max(1, int64(shareMargin*float64(l.limit)))
	for _, c := range candidates {
		if missing <= 0 || before[c.caller] < least {
			break
		}
		isKept := !d.urgent && c.flow != nil && c.sending && (after(c.caller) <= c.rate || d.caller.credential == "")
		if after(c.caller) >= least && !isKept {
			chosen, missing = append(chosen, c), missing-c.rate
			change[c.caller] -= c.rate
		}
	}
	return chosen, missing
}

// takeRoom displaces consumers so that the rate fits, unless too few give way. It returns the
// functions that end them.
func (l *Link) takeRoom(d demand) (ends []func(), fits bool) {
	if l.admits(d.rate) {
		return nil, true
	}
	chosen, left := l.choose(d, d.rate-l.spare())
	if left > 0 {
		return nil, false
	}
	return l.displace(chosen), true
}

// shed follows each reading. Rates can rise after their admission, so on an overloaded link the
// largest callers give way to the smallest. trusted says that the limit is known to be real.
func (l *Link) shed(trusted bool) {
	l.mu.Lock()
	l.overloaded++
	if l.limit == 0 || float64(l.sending) <= overloadShare*float64(l.limit) {
		l.overloaded = 0
	}
	var chosen []*consumer
	if trusted && l.overloaded >= overloadReadings {
		sending := slices.DeleteFunc(slices.Clone(l.rank().others), func(c *consumer) bool { return !c.sending })
		if len(sending) > 0 {
			chosen, _ = l.chooseLarger(sending, demand{caller: sending[len(sending)-1].caller, urgent: true}, nil, l.sending-l.limit)
		}
	}
	ends := l.displace(chosen)
	l.mu.Unlock()
	if len(ends) > 0 {
		l.cfg.Log.Warn("link overloaded: ending viewers of the tenants that use the most", append(l.logAttrs(), "viewers", len(ends))...)
	}
	run(ends)
}
