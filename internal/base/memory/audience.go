package memory

import "slices"

// An audience is the clients of one credential, or all anonymous ones. It may hold less than the
// largest caller and still be what fills the ledger, so it has limits of its own once it holds a tenth.

// minLagging is the bytes of a client's queues beyond which it is not keeping up.
const minLagging = 64 << 10

// sumAudiences returns the bytes that each audience holds for some uses, by credential. Ledger.mu is held.
func sumAudiences(entries []entry, uses ...Use) map[string]int64 {
	sums := map[string]int64{}
	for _, e := range entries {
		if h := e.owner.Holder; h.Subnet.IsValid() {
			for _, use := range uses {
				sums[h.Credential] += e.sum(use)
			}
		}
	}
	return sums
}

// inLargeAudience reports whether an owner's audience holds a tenth of the limit, according to sums.
func (l *Ledger) inLargeAudience(o Owner, sums map[string]int64) bool {
	return o.Holder.Subnet.IsValid() && sums[o.Holder.Credential] > l.limit.Load()/10
}

// lagging returns the clients that do not keep up, where their queues take a tenth of the limit for
// one audience. It leaves out those of the largest caller. l.mu is held.
func (l *Ledger) lagging(entries []entry, largest caller) []entry {
	slow := slices.DeleteFunc(slices.Clone(entries), func(e entry) bool { return e.sum(Queues) <= minLagging || largest.includes(e.owner) })
	sums := sumAudiences(slow, Queues)
	return slices.DeleteFunc(slow, func(e entry) bool { return !l.inLargeAudience(e.owner, sums) })
}

// crowdedAt returns the load beyond which a large audience is not admitted.
func (l *Ledger) crowdedAt() int64 { return l.limit.Load() / 20 * 19 }

// overgrown returns the clients of a large audience that has itself taken half of what is in use
// beyond crowdedAt: its connections and queues can still grow after their admission. l.mu is held.
func (l *Ledger) overgrown(entries []entry, largest caller, excess int64) []entry {
	if l.uncrowded == nil {
		return nil
	}
	sums, beyond := sumAudiences(entries, Sessions, Queues), l.limit.Load()+excess-l.crowdedAt()
	return slices.DeleteFunc(slices.Clone(entries), func(e entry) bool {
		credential := e.owner.Holder.Credential
		return !l.inLargeAudience(e.owner, sums) || largest.includes(e.owner) || sums[credential]-l.uncrowded[credential] < beyond/2
	})
}

// queuesOf returns the accounts and parts of entries that count queues. Ledger.mu is held.
func queuesOf(entries []entry) (queues []*Account) {
	for _, e := range entries {
		for p := range e.withParts() {
			if p.use == Queues {
				queues = append(queues, p)
			}
		}
	}
	return queues
}
