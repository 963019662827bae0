package turnsrv

import (
	"fmt"
	"net/netip"
	"testing"
)

func TestOneAddressLeavesAllocationsToOthers(t *testing.T) {
	t.Parallel()
	for ports, want := range map[Ports]int{{First: 40000, Last: 59999}: 3687, {First: 40000, Last: 40699}: 630} {
		s := &Server{
			cfg:         Config{Limits: DefaultLimits(), Ports: ports},
			allocations: map[*allocation]struct{}{}, perSession: map[string]int{}, perSubnet: map[netip.Addr]int{},
		}
		allocate := func(from string) bool {
			session := login{subject: fmt.Sprint("node.session", len(s.allocations))}
			return s.admit(&allocation{account: accountOf(session, netip.MustParseAddr(from))})
		}
		got := 0
		for allocate(fmt.Sprintf("2001:db8::%x", got)) {
			got++
		}
		if got != want || !allocate("192.0.2.1") {
			t.Errorf("ports %v: one subnet got %d allocations, want %d and another for someone else", ports, got, want)
		}
	}
}
