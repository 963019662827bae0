package diskqueue

import (
	"cmp"
	"container/heap"
	"maps"
	"slices"
)

// Measure is a way to compare the accounts of a Ledger.
type Measure int

// Values of Measure.
const (
	ByBytes Measure = iota
	ByCount
)

// Charge is a queued value's share of a queue.
type Charge struct {
	Account string // usually the room
	Seq     uint64 // unique in the queue
	Size    int64
	// Group, if not empty, joins accounts that one caller may have opened, so that they compete
	// as one. An account has the group of its first charge until it gets a charge without any.
	Group string
}

// Ledger tracks which account uses how much of a queue, so that a full queue can drop values
// of the largest. The zero value is empty. It is not safe for concurrent use.
type Ledger struct {
	accounts map[string]*account
	groups   map[string]*account
	ranks    rankings // of the groups, and of the accounts that have none
	count    int
	bytes    int64
}

// Len returns the number of charges.
func (l *Ledger) Len() int { return l.count }

// Bytes returns the sum of their sizes.
func (l *Ledger) Bytes() int64 { return l.bytes }

// Add adds a charge.
func (l *Ledger) Add(c Charge) {
	l.count, l.bytes = l.count+1, l.bytes+c.Size
	if l.accounts == nil {
		l.accounts, l.groups = map[string]*account{}, map[string]*account{}
	}
	a := l.accounts[c.Account]
	if a == nil {
		a = &account{name: c.Account, group: c.Group}
		l.accounts[c.Account] = a
	} else {
		l.unrank(a)
	}
	if c.Group == "" {
		a.group = ""
	}
	a.insert(entry{c.Seq, c.Size})
	l.rank(a)
}

// Remove removes a charge, and reports whether it existed.
func (l *Ledger) Remove(c Charge) bool {
	a := l.accounts[c.Account]
	if a == nil {
		return false
	}
	at, found := a.search(c.Seq)
	if !found {
		return false
	}
	l.count, l.bytes = l.count-1, l.bytes-a.entries()[at].size
	l.unrank(a)
	if a.count == 1 {
		delete(l.accounts, c.Account)
	} else {
		a.delete(at)
		l.rank(a)
	}
	return true
}

// rank adds an account to the rankings. It must not change until unrank.
func (l *Ledger) rank(a *account) {
	a.first = a.entries()[0].seq
	if a.group == "" {
		l.ranks.push(a)
		return
	}
	g := l.groups[a.group]
	if g == nil {
		g = &account{members: &rankings{}, first: a.first}
		l.groups[a.group] = g
	} else {
		l.ranks.remove(g)
	}
	g.members.push(a)
	g.count, g.bytes = g.count+a.count, g.bytes+a.bytes
	l.ranks.push(g)
}

func (l *Ledger) unrank(a *account) {
	if a.group == "" {
		l.ranks.remove(a)
		return
	}
	g := l.groups[a.group]
	l.ranks.remove(g)
	g.members.remove(a)
	g.count, g.bytes = g.count-a.count, g.bytes-a.bytes
	if g.count == 0 {
		delete(l.groups, a.group)
	} else {
		l.ranks.push(g)
	}
}

// Largest finds the largest account or group, and returns its bytes. The charges are the first
// and last of that account, or of the group's largest. Of equal accounts it picks the one with
// the oldest charge. The Ledger must not be empty.
func (l *Ledger) Largest(m Measure) (oldest, newest Charge, bytes int64) {
	a := l.ranks[m].accounts[0]
	bytes = a.bytes
	if a.members != nil {
		a = a.members[m].accounts[0]
	}
	entries := a.entries()
	return a.charge(entries[0]), a.charge(entries[len(entries)-1]), bytes
}

// Accounts returns the charges of each account, oldest first. The account with the fewest
// bytes comes first.
func (l *Ledger) Accounts() [][]Charge {
	var all [][]Charge
	for _, a := range slices.SortedFunc(maps.Values(l.accounts), func(a, b *account) int { return a.compare(b, ByBytes) }) {
		charges := make([]Charge, len(a.entries()))
		for i, e := range a.entries() {
			charges[i] = a.charge(e)
		}
		all = append(all, charges)
	}
	return all
}

// Journal changes ledgers along with a transaction, and reverts the changes if that fails.
type Journal []change

type change struct {
	ledger *Ledger
	charge Charge
	added  bool
}

// Add adds a charge to l.
func (j *Journal) Add(l *Ledger, c Charge) {
	l.Add(c)
	*j = append(*j, change{l, c, true})
}

// Remove removes a charge from l, if it exists.
func (j *Journal) Remove(l *Ledger, c Charge) {
	if l.Remove(c) {
		*j = append(*j, change{l, c, false})
	}
}

// Rollback reverts all changes.
func (j *Journal) Rollback() {
	for _, c := range slices.Backward(*j) {
		if c.added {
			c.ledger.Remove(c.charge)
		} else {
			c.ledger.Add(c.charge)
		}
	}
	*j = nil
}

type entry struct {
	seq  uint64
	size int64
}

// account holds a sorted list of entries. Changes near either end of it are cheap. A group is
// an account with members instead of entries.
type account struct {
	name, group string
	buffer      []entry
	head        int // the elements of buffer before it are unused
	members     *rankings

	count int
	bytes int64
	first uint64 // Seq that decides between equals
	index [2]int // in its rankings
}

func (a *account) entries() []entry { return a.buffer[a.head:] }

func (a *account) charge(e entry) Charge { return Charge{a.name, e.seq, e.size, a.group} }

func (a *account) search(seq uint64) (at int, found bool) {
	return slices.BinarySearchFunc(a.entries(), seq, func(e entry, seq uint64) int { return cmp.Compare(e.seq, seq) })
}

func (a *account) insert(e entry) {
	a.count, a.bytes = a.count+1, a.bytes+e.size
	n := len(a.entries())
	at, _ := a.search(e.seq)
	if at >= n/2 {
		a.buffer = slices.Insert(a.buffer, a.head+at, e)
		return
	}
	if a.head == 0 {
		a.buffer, a.head = append(make([]entry, n, 2*n), a.buffer...), n
	}
	a.head--
	entries := a.entries()
	copy(entries, entries[1:at+1])
	entries[at] = e
}

func (a *account) delete(at int) {
	entries := a.entries()
	a.count, a.bytes = a.count-1, a.bytes-entries[at].size
	if at >= len(entries)/2 {
		a.buffer = slices.Delete(a.buffer, a.head+at, a.head+at+1)
	} else {
		copy(entries[1:], entries[:at])
		a.head++
	}
	if cap(a.buffer) > 4*len(entries)+16 {
		a.buffer, a.head = slices.Clone(a.entries()), 0
	}
}

// compare returns a positive number if a has to give way before b.
func (a *account) compare(b *account, m Measure) int {
	order := cmp.Compare(a.bytes, b.bytes)
	if m == ByCount {
		order = cmp.Or(cmp.Compare(a.count, b.count), order)
	}
	return cmp.Or(order, cmp.Compare(b.first, a.first))
}

// rankings has the same accounts in a ranking for each Measure.
type rankings [2]ranking

func (r *rankings) push(a *account) {
	for m := range r {
		r[m].measure = Measure(m)
		heap.Push(&r[m], a)
	}
}

func (r *rankings) remove(a *account) {
	for m := range r {
		heap.Remove(&r[m], a.index[m])
	}
}

// ranking is a max-heap of accounts.
type ranking struct {
	measure  Measure
	accounts []*account
}

func (r *ranking) Len() int           { return len(r.accounts) }
func (r *ranking) Less(i, j int) bool { return r.accounts[i].compare(r.accounts[j], r.measure) > 0 }
func (r *ranking) Swap(i, j int) {
	r.accounts[i], r.accounts[j] = r.accounts[j], r.accounts[i]
	r.accounts[i].index[r.measure], r.accounts[j].index[r.measure] = i, j
}

// Push implements heap.Interface.
func (r *ranking) Push(x any) {
	if a, ok := x.(*account); ok {
		a.index[r.measure] = len(r.accounts)
		r.accounts = append(r.accounts, a)
	}
}

// Pop implements heap.Interface.
func (r *ranking) Pop() any {
	last := len(r.accounts) - 1
	a := r.accounts[last]
	r.accounts = slices.Delete(r.accounts, last, last+1)
	return a
}
