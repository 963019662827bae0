package turnsrv

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/pion/stun/v4"

	"github.com/sluicemedia/sluice/internal/base/fairshare"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/test/testledger"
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
			return s.admit(&allocation{account: s.accountOf(session, netip.MustParseAddr(from))})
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

// quotaServer is a server without sockets, on the node "here".
type quotaServer struct {
	*Server
	requests int
}

func newQuotaServer(limits Limits) *quotaServer {
	return &quotaServer{Server: &Server{
		cfg: Config{
			Limits: limits, Ports: Ports{First: 40000, Last: 59999}, Relayed: []netip.Addr{netip.MustParseAddr("203.0.113.7")},
			IsLocal: func(session string) bool { return strings.HasPrefix(session, "here.") },
		},
		allocations: map[*allocation]struct{}{}, ports: map[uint16]bool{},
		perSession: map[string]int{}, perAddress: map[netip.Addr]int{}, perSubnet: map[netip.Addr]int{},
	}}
}

// allocate requests count allocations, each for another session of a node, and returns how many it gets.
func (s *quotaServer) allocate(node, from string, count int) (got int) {
	m := stun.MustBuild(stun.NewType(stun.MethodAllocate, stun.ClassRequest), stun.RawAttribute{Type: stun.AttrRequestedTransport, Value: []byte{protocolUDP, 0, 0, 0}})
	for range count {
		s.requests++
		pc := &packetConn{server: s.Server, transport: &fakeTransport{}}
		pc.request = request{message: m.Raw, from: netip.AddrPortFrom(netip.MustParseAddr(from), 5000)}
		if pc.admit(fmt.Sprintf("0:K1:%s.%d", node, s.requests), "", nil) {
			got++
		}
	}
	return got
}

func TestOnlyLocalSessionsAreExemptFromLimits(t *testing.T) {
	for node, want := range map[string]struct{ ofAddress, withoutMemory int }{"here": {300, 1}, "there": {256, 0}} {
		s := newQuotaServer(DefaultLimits())
		s.cfg.Memory = testledger.Start(t, testledger.Small)
		if got := s.allocate(node, "192.0.2.1", 300); got != want.ofAddress {
			t.Errorf("%s: one address got %d allocations, want %d", node, got, want.ofAddress)
		}
		s.cfg.Memory.Open(memory.Owner{Holder: fairshare.Holder{Subnet: netip.MustParseAddr("192.0.2.2")}}, memory.Sessions).Set(56 << 20)
		if got := s.allocate(node, "192.0.2.2", 1); got != want.withoutMemory {
			t.Errorf("%s: got %d allocations without memory, want %d", node, got, want.withoutMemory)
		}
	}
}

func TestFullServerEvictsTheLargestSubnet(t *testing.T) {
	t.Parallel()
	const total = 100
	for name, c := range map[string]struct {
		holder     string // the node of the sessions that fill the server
		each       int    // their allocations per address
		node, from string // the newcomer
		want       int    // of 10
	}{
		"sessions of another node":     {"there", 5, "there", "192.0.2.1", 4},
		"equal shares":                 {"there", 1, "there", "192.0.2.1", 0},
		"a local session wins a tie":   {"there", 1, "here", "192.0.2.1", 1},
		"also within its own address":  {"there", 1, "here", "198.51.100.0", 1},
		"local sessions above a tenth": {"here", 90, "there", "192.0.2.1", 10},
		"local sessions up to a tenth": {"here", 10, "here", "192.0.2.1", 0},
	} {
		limits := DefaultLimits()
		limits.Allocations = total
		s := newQuotaServer(limits)
		for i := 0; len(s.allocations) < total; i++ {
			s.allocate(c.holder, fmt.Sprint("198.51.100.", i), c.each)
		}
		if got := s.allocate(c.node, c.from, 10); got != c.want || len(s.allocations) != total {
			t.Errorf("%s: got %d allocations and %d in all, want %d and %d", name, got, len(s.allocations), c.want, total)
		}
	}
}
