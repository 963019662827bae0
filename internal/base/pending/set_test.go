package pending

import (
	"errors"
	"log/slog"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/test/testledger"
)

// client records why its connection was dropped.
type client struct {
	*Entry
	reason chan error
}

func connect(s *Set, from netip.Addr) client {
	reason := make(chan error, 1)
	return client{s.Add(from, func(err error) { reason <- err }), reason}
}

func (c client) want(t *testing.T, name string, want error) {
	t.Helper()
	var got error
	if len(c.reason) > 0 {
		got = <-c.reason
	}
	if !errors.Is(got, want) {
		t.Errorf("%s: got %v, want %v", name, got, want)
	}
}

func ipv6(subnet, host int) netip.Addr {
	return netip.AddrFrom16([16]byte{0x20, 0x01, 0x0d, 0xb8, 6: byte(subnet >> 8), byte(subnet), 14: byte(host >> 8), byte(host)})
}

func TestLargestSubnetLosesItsOldest(t *testing.T) {
	var s Set
	other, admitted := connect(&s, ipv6(1, 0)), connect(&s, ipv6(2, 0))
	admitted.Admit()
	var flood []client
	for host := range MaxConnections {
		flood = append(flood, connect(&s, ipv6(2, host)))
	}
	other.want(t, "another subnet", nil)
	admitted.want(t, "an admitted connection", nil)
	flood[0].want(t, "the oldest of the flood", errCrowded)
	flood[1].want(t, "the next", nil)

	other.Received(connectionSize / inputWeight)
	other.want(t, "the subnet that grew", nil)
	flood[1].want(t, "the next, once another has grown", errCrowded)
	for _, c := range append(flood, other) {
		c.Remove()
	}
	if s.Crowded() != 2 || s.size != 0 || len(s.subnets) != 0 {
		t.Errorf("got %d dropped, %d bytes and %d subnets, want 2 and an empty set", s.Crowded(), s.size, len(s.subnets))
	}
}

func TestFloodFromManySubnetsSparesAHandshake(t *testing.T) {
	var s Set
	for subnet := range MaxConnections {
		defer connect(&s, ipv6(subnet, 0)).Remove()
	}
	c := connect(&s, netip.MustParseAddr("192.0.2.1"))
	defer c.Remove()
	c.Received(4 << 10)
	for subnet := range MaxConnections / 2 {
		defer connect(&s, ipv6(MaxConnections+subnet, 0)).Remove()
	}
	c.want(t, "the client", nil)
}

func TestLimitsOfOneConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Set
		slow, large, admitted := connect(&s, ipv6(0, 0)), connect(&s, ipv6(0, 0)), connect(&s, ipv6(0, 0))
		ctx, cancel := large.Context(t.Context())
		defer cancel()
		admitted.Admit()
		admitted.Received(maxInput + 1)
		large.Received(maxInput)
		large.want(t, "at the limit", nil)
		large.Received(1)
		large.want(t, "beyond the limit", errInput)
		<-ctx.Done()
		time.Sleep(maxAge + time.Second)
		slow.want(t, "slow", errAge)
		admitted.want(t, "admitted", nil)
	})
}

func TestLedgerCountsAndEndsConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limits := func() memory.Limits { return memory.Limits{Total: maxSize, Process: maxSize} }
		ledger := memory.New(memory.Config{Limits: limits, Log: slog.New(slog.DiscardHandler)})
		go ledger.Run(t.Context())
		var s Set
		s.Charge(ledger)
		other := connect(&s, ipv6(1, 0))
		other.Received(100)
		if got := ledger.Usage(0).Bytes["connections"]; got != connectionSize+inputWeight*100 {
			t.Errorf("got %d bytes charged, want the connection and its input", got)
		}
		rooms := []*memory.Account{ledger.OpenRoom("a", memory.HLS), ledger.OpenRoom("b", memory.HLS), ledger.OpenRoom("c", memory.HLS)}
		for range MaxConnections - 2 {
			connect(&s, ipv6(2, 0))
		}
		if got := ledger.Usage(0).Ratio; got < 0.69 || got > 0.7 {
			t.Errorf("got %.2f of the ledger for connections, want the 0.7 that is spare", got)
		}
		for _, room := range rooms { // each is smaller than the connections
			room.Set(9 << 20)
		}
		time.Sleep(time.Second)
		if u := ledger.Usage(0); u.Ratio > 1 || u.Ended == 0 {
			t.Errorf("got %.2f times the limit with %d connections ended, want at most 1", u.Ratio, u.Ended)
		}
		for _, room := range rooms {
			room.Close()
		}
		other.want(t, "another subnet", nil)
		other.Admit()
		time.Sleep(maxAge)
		if got := ledger.Usage(0).Heap; got != 0 {
			t.Errorf("got %d bytes at the end, want 0", got)
		}
	})
}

func TestManySubnetsDoNotCostACallerItsMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ledger := testledger.Start(t, 256<<20)
		cameras := ledger.OpenRoom("cameras", memory.Packets)
		cameras.Set(64 << 20)
		var s Set
		s.Charge(ledger)
		for i := range MaxConnections {
			defer connect(&s, netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)})).Remove()
		}
		time.Sleep(time.Second)
		if err := cameras.Check(); err != nil || cameras.Allowance() < cameras.Size() {
			t.Errorf("got %v and an allowance of %d bytes, want no limit", err, cameras.Allowance())
		}
	})
}
