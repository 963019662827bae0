package memory

import (
	"cmp"
	"net/netip"
	"slices"
)

// groupKind names a way to tell callers apart.
type groupKind uint8

const (
	bySubnet groupKind = iota
	byCredential
	byIdentity
	byRoom
	groupKinds
)

// group stands for the accounts that have one subnet, credential, identity or room in common.
type group struct {
	kind   groupKind
	subnet netip.Addr
	name   string
}

// group returns the owner's group of a kind, and false if the owner has none.
func (o Owner) group(kind groupKind) (g group, known bool) {
	g.kind = kind
	switch h := o.Holder; kind {
	case bySubnet:
		g.subnet = h.Subnet
	case byCredential:
		g.name = h.Credential
		switch {
		case g.name != "":
		case h.Subnet.IsValid():
			g.name = "\x00\x00anonymous"
		default: // the room stands in for an unknown caller
			g.name = "\x00\x00room/" + o.Room
		}
	case byIdentity:
		g.name = h.Identity
	default:
		g.name = o.Room
	}
	return g, g.name != "" || g.subnet.IsValid()
}

// Payer returns the credential under which another node charges its copy of the owner's media.
func (o Owner) Payer() string {
	g, _ := o.group(byCredential)
	return g.name
}

// caller stands for the accounts that are in all of some groups. No single group identifies a
// caller: a load balancer hides addresses, an audience shares a token, and a guest chooses its identity.
type caller struct {
	groups []group
	load   int64
}

// includes reports whether an owner is part of the caller. The zero caller includes none.
func (c caller) includes(o Owner) bool {
	return len(c.groups) > 0 && !slices.ContainsFunc(c.groups, func(g group) bool { return !g.includes(o) })
}

func (g group) includes(o Owner) bool {
	own, _ := o.group(g.kind)
	return own == g
}

// entry is an account with its load at the time of a ranking.
type entry struct {
	*Account
	load int64
}

// largestCaller returns the caller that holds the most, and its entries. It reorders entries.
//
// It begins with the largest group. While one smaller group holds more than a quarter of that, it
// narrows the caller to it, so that the others behind an address or with a credential are spared.
func largestCaller(entries []entry) (c caller, held []entry) {
	for {
		g, load := largestGroup(entries, c)
		if load == 0 || load <= c.load/4 {
			if c.groups == nil {
				return caller{}, nil
			}
			return c, entries
		}
		c = caller{groups: append(c.groups, g), load: load}
		entries = slices.DeleteFunc(entries, func(e entry) bool { return !g.includes(e.owner) })
	}
}

// largestGroup returns the largest group of a kind that c does not have yet, and its load. A room
// counts half, so that a caller with many rooms gives way before a room with many callers.
func largestGroup(entries []entry, c caller) (largest group, load int64) {
	loads := map[group]int64{}
	for kind := range groupKinds {
		if slices.ContainsFunc(c.groups, func(g group) bool { return g.kind == kind }) {
			continue
		}
		for _, e := range entries {
			// Within a caller, the connections that belong to no room are a group too.
			if g, known := e.owner.group(kind); known || kind == byRoom && c.groups != nil {
				loads[g] += e.load
			}
		}
	}
	rank := func(g group) int64 {
		if g.kind == byRoom {
			return loads[g] / 2
		}
		return loads[g]
	}
	for g := range loads {
		// The order of equal groups is fixed, so that two of them do not take turns in giving way.
		if cmp.Or(cmp.Compare(rank(g), rank(largest)), cmp.Compare(largest.kind, g.kind), largest.subnet.Compare(g.subnet), cmp.Compare(largest.name, g.name)) > 0 {
			largest = g
		}
	}
	return largest, loads[largest]
}
