// Package fairshare chooses who gives up a place when all places are taken.
//
// No single key identifies a caller: a school shares an address, an audience shares a
// token, and a guest chooses its identity. Places are therefore counted by all three, and a
// holder's share is the sum. Nothing is limited while there are free places.
package fairshare

import "net/netip"

// Holder describes the caller that holds or wants a place.
type Holder struct {
	Subnet     netip.Addr
	Credential string // the key, JWT subject, password or invite that let it in
	Identity   string
	Moderator  bool // wins a tie against other callers
}

// Shares counts places. The zero value is empty.
type Shares struct {
	subnets                 map[netip.Addr]int
	credentials, identities map[string]int
}

// Add counts one place. Count the place that a newcomer wants too, so that two callers do
// not take turns in displacing each other.
func (s *Shares) Add(h Holder) { s.AddWeight(h, 1) }

// AddWeight counts a place by its size, where places differ. A negative weight takes it back.
func (s *Shares) AddWeight(h Holder, weight int) {
	if s.subnets == nil {
		s.subnets, s.credentials, s.identities = map[netip.Addr]int{}, map[string]int{}, map[string]int{}
	}
	s.subnets[h.Subnet] += weight
	s.credentials[h.Credential] += weight
	s.identities[h.Identity] += weight
}

// Remove reverses Add.
func (s *Shares) Remove(h Holder) {
	decrement(s.subnets, h.Subnet)
	decrement(s.credentials, h.Credential)
	decrement(s.identities, h.Identity)
}

func decrement[K comparable](counts map[K]int, key K) {
	if counts[key] > 1 {
		counts[key]--
	} else {
		delete(counts, key)
	}
}

// Of returns a holder's share, which has a meaning only in comparison with another.
func (s *Shares) Of(h Holder) int {
	share := 2 * (s.subnets[h.Subnet] + s.credentials[h.Credential] + s.identities[h.Identity])
	if h.Moderator {
		share--
	}
	return share
}

// Most returns the number of places of a holder's subnet or identity, whichever is larger.
func (s *Shares) Most(h Holder) int { return max(s.subnets[h.Subnet], s.identities[h.Identity]) }
