package turnsrv

import (
	"net/netip"

	"github.com/sluicemedia/sluice/internal/base/fairshare"
)

// account identifies the quotas that an allocation counts against.
type account struct {
	session string
	live    bool       // the session is known to run
	address netip.Addr // zero for a live session and for loopback
	subnet  netip.Addr // zero for loopback
}

// accountOf returns the account of credentials that Config.Ended has not refused.
func (s *Server) accountOf(l login, from netip.Addr) account {
	a := account{session: l.subject, live: l.hasSession() && (s.cfg.IsLocal == nil || s.cfg.IsLocal(l.subject))}
	from = from.Unmap()
	if from.IsLoopback() {
		return a
	}
	a.subnet = fairshare.Subnet(from)
	if !a.live {
		a.address = from
	}
	return a
}

// admit registers an allocation. It returns false if that would exceed a limit or the
// server is closing.
func (s *Server) admit(a *allocation) bool {
	limits, acct := s.cfg.Limits, a.account
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closing || len(s.allocations) >= limits.Allocations || !s.hasQuotaLocked(acct) {
		return false
	}
	s.allocations[a] = struct{}{}
	s.perSession[acct.session]++
	s.perSubnet[acct.subnet]++
	if acct.address.IsValid() {
		s.perAddress[acct.address]++
	}
	s.count.allocated.Add(1)
	return true
}

// capacity returns the number of allocations at which the server is full.
func (s *Server) capacity() int {
	return min(s.cfg.Limits.Allocations, int(s.cfg.Ports.Last)-int(s.cfg.Ports.First)+1)
}

// hasQuotaLocked reports whether acct may have another allocation. s.mu must be held.
func (s *Server) hasQuotaLocked(acct account) bool {
	// One client can open many sessions, so the last tenth is kept for subnets that hold less than that.
	total := s.capacity()
	if kept := total / 10; acct.subnet.IsValid() && kept > 0 && len(s.allocations) >= total-kept && s.perSubnet[acct.subnet] >= kept {
		return false
	}
	return s.perSession[acct.session] < s.cfg.Limits.AllocationsOfSession &&
		(!acct.address.IsValid() || s.perAddress[acct.address] < s.cfg.Limits.AllocationsOfAddress)
}

// hasQuota reports whether acct may have another allocation.
func (s *Server) hasQuota(acct account) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.hasQuotaLocked(acct)
}

// victimFor returns the allocation that a full server evicts for acct, or nil. It belongs to the
// subnet that holds the most, if that is more than acct would hold; a live session wins a tie.
// Live sessions were admitted by the node, so they are evicted only from a subnet with more than a tenth.
func (s *Server) victimFor(acct account) (victim *allocation) {
	s.mu.Lock()
	defer s.mu.Unlock()
	total := s.capacity()
	if len(s.allocations) < total {
		return nil
	}
	own, most := 1, 0
	for a := range s.allocations {
		held, isNeighbor := s.perSubnet[a.account.subnet], a.account.subnet == acct.subnet
		switch {
		case isNeighbor && (a.account.live || !acct.live):
			own++
		case a.account.live && held <= total/10:
		case held > most, held == most && isNeighbor:
			victim, most = a, held
		}
	}
	if most > own || most == own && acct.live && !victim.account.live {
		return victim
	}
	return nil
}

// release unregisters an allocation and frees its port.
func (s *Server) release(a *allocation) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, ok := s.allocations[a]; !ok {
		return
	}
	delete(s.allocations, a)
	delete(s.ports, a.relayed.Port())
	decrement(s.perSession, a.account.session)
	decrement(s.perSubnet, a.account.subnet)
	if a.account.address.IsValid() {
		decrement(s.perAddress, a.account.address)
	}
}

// decrement decrements counts[key] and deletes the entry at zero.
func decrement[K comparable](counts map[K]int, key K) {
	counts[key]--
	if counts[key] <= 0 {
		delete(counts, key)
	}
}
