package inflight

import (
	"container/heap"
	"container/list"
	"net/netip"
)

// key names an account. A group of accounts has only one of the fields.
type key struct {
	subnet netip.Addr
	room   string
}

// account sums the bytes of holds, or of other accounts.
type account struct {
	key     key
	size    int64
	parent  *account
	index   int       // in parent.members
	members accounts  // of a group
	holds   list.List // of *hold, oldest first
}

// accounts is a heap with the largest account first.
type accounts []*account

func (h accounts) Len() int           { return len(h) }
func (h accounts) Less(i, j int) bool { return h[i].size > h[j].size }

func (h accounts) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index, h[j].index = i, j
}

func (h *accounts) Push(x any) {
	a := x.(*account) //nolint:forcetypeassert // nothing else is stored
	a.index, *h = len(*h), append(*h, a)
}

func (h *accounts) Pop() any {
	last := len(*h) - 1
	a := (*h)[last]
	(*h)[last], *h = nil, (*h)[:last]
	return a
}

// ranking orders groups by size, and the accounts within each group.
type ranking struct {
	groupOf          func(key) key
	root             account
	groups, accounts map[key]*account
}

func newRanking(groupOf func(key) key) *ranking {
	return &ranking{groupOf: groupOf, groups: map[key]*account{}, accounts: map[key]*account{}}
}

// add changes the size of an account, which exists while that is not 0, and returns it.
func (r *ranking) add(k key, size int64) *account {
	group := r.root.member(r.groups, r.groupOf(k))
	a := group.member(r.accounts, k)
	a.grow(r.accounts, size)
	group.grow(r.groups, size)
	return a
}

// largest returns the largest account of the largest group. The ranking is not empty.
func (r *ranking) largest() *account { return r.root.members[0].members[0] }

func (a *account) member(all map[key]*account, k key) *account {
	m := all[k]
	if m == nil {
		m = &account{key: k, parent: a}
		all[k] = m
		heap.Push(&a.members, m)
	}
	return m
}

func (a *account) grow(all map[key]*account, size int64) {
	a.size += size
	if a.size > 0 {
		heap.Fix(&a.parent.members, a.index)
		return
	}
	heap.Remove(&a.parent.members, a.index)
	delete(all, a.key)
}
