package memory

// An audience is the clients of one credential, or all anonymous ones. It may hold less than the
// largest caller and still be what fills the ledger, so it has limits of its own once it holds a tenth.

// audienceOf returns the credential that names an owner's audience, and false unless the owner is a client.
func audienceOf(o Owner) (credential string, ok bool) {
	return o.Holder.Credential, o.Holder.Subnet.IsValid()
}

// sumAudiences returns the bytes of each audience for some uses. Ledger.mu is held.
func sumAudiences(entries []entry, uses ...Use) map[string]int64 {
	sums := map[string]int64{}
	for _, e := range entries {
		if credential, ok := audienceOf(e.owner); ok {
			for _, use := range uses {
				sums[credential] += e.sum(use)
			}
		}
	}
	return sums
}

// inLargeAudience reports whether an owner's audience holds a tenth of the limit, according to sums.
func (l *Ledger) inLargeAudience(o Owner, sums map[string]int64) bool {
	credential, ok := audienceOf(o)
	return ok && sums[credential] > l.limit.Load()/10
}

// laggingQueues returns the queues of the audiences whose queues take a tenth of the limit, without
// those of the largest caller. l.mu is held.
func (l *Ledger) laggingQueues(entries []entry, largest caller) (queues []*Account) {
	sums := sumAudiences(entries, Queues)
	for _, e := range entries {
		if !l.inLargeAudience(e.owner, sums) || largest.includes(e.owner) {
			continue
		}
		for p := range e.withParts() {
			if p.use == Queues {
				queues = append(queues, p)
			}
		}
	}
	return queues
}
