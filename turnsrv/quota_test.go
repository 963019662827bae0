package turnsrv_test

import (
	"bytes"
	"fmt"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/pion/stun/v4"

	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/turnsrv"
)

// TestQuotas checks the limits per session and on ports, and refusal while draining.
func TestQuotas(t *testing.T) {
	t.Parallel()
	n := start(t, func(c *turnsrv.Config) {
		c.Limits.AllocationsOfSession, c.Limits.Allocations, c.Ports = 2, 4, turnsrv.Ports{First: 50000, Last: 50002}
	})
	allocate := func(subject string) stun.ErrorCode {
		c := n.login(t, n.udp, subject)
		c.fetchNonce()
		return codeOf(c.roundTrip(stun.MethodAllocate, udp))
	}
	for i, want := range []stun.ErrorCode{0, 0, 486} {
		if got := allocate(session); got != want {
			t.Errorf("allocation %d of a session: got %d, want %d", i+1, got, want)
		}
	}
	n.Drain(true)
	if got := allocate("node.another0"); got != 508 {
		t.Errorf("while it drains: got %d, want 508", got)
	}
	n.Drain(false)
	for i, want := range []stun.ErrorCode{0, 508} {
		if got := allocate("node.another0"); got != want {
			t.Errorf("port %d of three: got %d, want %d", i+3, got, want)
		}
	}
	n.End(session)
	if got := allocate("node.another0"); got != 0 {
		t.Errorf("after a session has ended: got %d", got)
	}
}

func TestNodeQuota(t *testing.T) {
	t.Parallel()
	n := start(t, func(c *turnsrv.Config) { c.Limits.Allocations = 2 })
	for i, want := range []stun.ErrorCode{0, 0, 508} {
		c := n.login(t, n.udp, fmt.Sprintf("node.another%d", i))
		c.fetchNonce()
		if got := codeOf(c.roundTrip(stun.MethodAllocate, udp)); got != want {
			t.Errorf("allocation %d: got %d, want %d", i+1, got, want)
		}
	}
}

func isTimeout(err error) bool {
	e, ok := err.(net.Error) //nolint:errorlint // the error is not wrapped
	return ok && e.Timeout()
}

// A client that does not read loses packets but does not block the sender.
func TestSlowClient(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := start(t, func(c *turnsrv.Config) { c.Limits.Bytes = 1 << 40 })
		slow := n.login(t, n.tcp, session)
		slow.allocate()
		if code := codeOf(slow.roundTrip(stun.MethodChannelBind, channel(0x4000), peer(n.own))); code != 0 {
			t.Fatalf("no channel: %d", code)
		}
		data, longest := bytes.Repeat([]byte{7}, 1200), time.Duration(0)
		for range 20_000 { // more than all buffers hold
			start := time.Now()
			n.media.first().Writer.WriteDatagram(data)
			longest = max(longest, time.Since(start))
		}
		dropped := n.Stats().Dropped
		t.Logf("%d of 20,000 packets dropped, the longest call took %v", dropped, longest)
		if dropped == 0 {
			t.Error("nothing was dropped")
		}
		if longest > 2*time.Second {
			t.Errorf("the media path was blocked for %v", longest)
		}
	})
}

// A client gets a relayed address of the requested family, or IPv4 by default.
func TestFamilies(t *testing.T) {
	t.Parallel()
	n := start(t, func(c *turnsrv.Config) { c.Relayed = append(c.Relayed, netip.MustParseAddr("2001:db8::7")) })
	for family, want := range map[byte]int{0: 8, 1: 8, 2: 20} {
		c := n.login(t, n.udp, session)
		c.fetchNonce()
		attributes := []stun.Setter{udp}
		if family != 0 {
			attributes = append(attributes, attribute{stun.AttrRequestedAddressFamily, []byte{family, 0, 0, 0}})
		}
		got, err := c.roundTrip(stun.MethodAllocate, attributes...).Get(stun.AttrXORRelayedAddress)
		if err != nil || len(got) != want {
			t.Errorf("family %d: got the relayed address %x, %v, want %d bytes", family, got, err, want)
		}
	}
}
