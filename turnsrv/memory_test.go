package turnsrv_test

import (
	"fmt"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/pion/stun/v4"

	"github.com/sluicemedia/sluice/internal/base/fairshare"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/base/pending"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testledger"
	"github.com/sluicemedia/sluice/turnsrv"
)

// chargedListener adds its connections to a set, as the listeners of a node do.
type chargedListener struct {
	net.Listener
	set *pending.Set
}

func (l chargedListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return l.set.Track(c, nil), nil
}

func TestConnectionsEndNoOtherCallersWork(t *testing.T) {
	for name, request := range map[string]func(*client){
		"binding requests": func(c *client) { c.roundTrip(stun.MethodBinding) },
		"allocations": func(c *client) {
			c.fetchNonce()
			c.roundTrip(stun.MethodAllocate, udp)
		},
	} {
		t.Run(name, func(t *testing.T) {
			sim.Run(t, func(t *testing.T) {
				ledger, set := testledger.Start(t, testledger.Small), &pending.Set{}
				set.Charge(ledger)
				cameras := ledger.OpenRoom("cameras", memory.Sessions)
				cameras.OnEnd(cameras.Close)
				cameras.Set(54 << 20) // of 64 MiB
				n := start(t, func(c *turnsrv.Config) {
					c.Listeners[0] = chargedListener{c.Listeners[0], set}
					c.Memory = ledger
				})
				for i := range 240 {
					request(n.login(t, n.tcp, fmt.Sprint("sessionless", i)))
					time.Sleep(10 * time.Millisecond)
				}
				if cameras.Ended() || cameras.IsFull() {
					t.Errorf("got ended=%t with %v, want the cameras kept and the limit held", cameras.Ended(), ledger.Usage(0).Bytes)
				}
			})
		})
	}
}

func TestAllocationsAreCharged(t *testing.T) {
	ledger := testledger.Start(t, testledger.Small)
	n := start(t, func(c *turnsrv.Config) { c.Memory = ledger })
	ledger.Open(memory.Owner{Holder: fairshare.Holder{Subnet: netip.MustParseAddr("127.0.0.1")}}, memory.Sessions).Set(60 << 20)
	before := ledger.Usage(0).Heap
	sessionless := n.login(t, n.udp, "sessionless")
	sessionless.fetchNonce()
	if got := codeOf(sessionless.roundTrip(stun.MethodAllocate, udp)); got != stun.CodeInsufficientCapacity {
		t.Errorf("without a session: got %d, want 508", got)
	}
	n.login(t, n.udp, session).allocate()
	if ledger.Usage(0).Heap == before {
		t.Error("the session's allocation is not charged")
	}
	n.End(session)
	if got := ledger.Usage(0).Heap; got != before {
		t.Errorf("got %d bytes after its end, want %d", got, before)
	}
}
