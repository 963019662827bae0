package turnsrv_test

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/pion/stun/v4"

	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/turnsrv"
)

// addressListener gives each connection the next remote address of from.
type addressListener struct {
	net.Listener
	from chan netip.Addr
}

type addressConn struct {
	net.Conn
	remote net.Addr
}

func (c addressConn) RemoteAddr() net.Addr { return c.remote }

func (l addressListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return addressConn{c, net.TCPAddrFromAddrPort(netip.AddrPortFrom(<-l.from, 5000))}, nil
}

// isOpen reports whether the server responds on the client's connection.
func (c *client) isOpen() bool {
	_ = c.conn.SetDeadline(time.Now().Add(timeout))
	if _, err := c.conn.Write(stun.MustBuild(stun.TransactionID, stun.BindingRequest).Raw); err != nil {
		return false
	}
	_, err := c.conn.Read(make([]byte, 4096))
	return err == nil
}

func TestConnectionsAreSharedBySubnet(t *testing.T) {
	t.Parallel()
	const none, sessionless = "", "sessionless"
	type group struct {
		subnet, count int
		subject       string // of its allocations
		wantOpen      int
	}
	for name, groups := range map[string][]group{ // 20 connections fit, and 12 of one subnet
		"the limit of a subnet":         {{1, 13, none, 12}},
		"the largest subnet":            {{1, 8, none, 8}, {2, 12, none, 9}, {3, 3, none, 3}},
		"with allocations":              {{1, 8, sessionless, 8}, {2, 12, sessionless, 9}, {3, 3, none, 3}},
		"without an allocation first":   {{1, 10, sessionless, 10}, {1, 2, none, 0}, {2, 10, none, 10}},
		"the oldest first":              {{1, 1, none, 0}, {1, 11, none, 11}, {2, 9, none, 9}},
		"no eviction for the largest":   {{1, 9, none, 9}, {2, 12, none, 11}},
		"an allocation wins a tie":      {{1, 10, sessionless, 10}, {2, 9, none, 9}, {3, 1, none, 1}, {2, 1, none, 0}},
		"an idle connection loses it":   {{1, 10, none, 9}, {2, 9, none, 9}, {3, 1, none, 1}, {2, 1, none, 1}},
		"live sessions above one tenth": {{1, 12, session, 11}, {2, 9, none, 9}},
		"live sessions up to one tenth": {
			{1, 2, session, 2},
			{2, 2, session, 2},
			{3, 2, session, 2},
			{4, 2, session, 2},
			{5, 2, session, 2},
			{6, 2, session, 2},
			{7, 2, session, 2},
			{8, 2, session, 2},
			{9, 2, session, 2},
			{10, 2, session, 2},
			{11, 1, none, 0},
		},
	} {
		t.Run(name, func(t *testing.T) {
			sim.Run(t, func(t *testing.T) {
				from := make(chan netip.Addr, 1)
				n := start(t, func(c *turnsrv.Config) {
					c.Listeners[0] = addressListener{c.Listeners[0], from}
					c.Limits.Connections, c.Limits.ConnectionsOfAddress, c.Limits.AllocationsOfSession = 21, 12, 100 // the UDP socket counts as one
				})
				clients, total := make([][]*client, len(groups)), 0
				for i, g := range groups {
					for range g.count {
						total++
						from <- netip.MustParseAddr(fmt.Sprintf("2001:db8:0:%x::%x", g.subnet, total))
						c := n.login(t, n.tcp, g.subject)
						if c.isOpen() && g.subject != none {
							c.allocate()
						}
						clients[i] = append(clients[i], c)
						time.Sleep(time.Millisecond)
					}
				}
				want := 0
				for i, g := range groups {
					want += g.wantOpen
					if got := len(slices.DeleteFunc(clients[i], func(c *client) bool { return !c.isOpen() })); got != g.wantOpen {
						t.Errorf("group %d: got %d open connections, want %d", i, got, g.wantOpen)
					}
				}
				if got := n.Stats().Connections; got != want {
					t.Errorf("got %d connections in the statistics, want %d", got, want)
				}
			})
		})
	}
}

func TestConnectionWithoutAllocationIsClosed(t *testing.T) {
	t.Parallel()
	const idle = 30 * time.Second
	hold := func(c *client) {
		c.allocate()
		time.Sleep(2 * idle)
	}
	for name, prepare := range map[string]func(*node, *client){
		"never allocated": func(*node, *client) {},
		"deleted by the client": func(_ *node, c *client) {
			hold(c)
			c.roundTrip(stun.MethodRefresh, attribute{stun.AttrLifetime, make([]byte, 4)})
		},
		"ended by the media server": func(n *node, c *client) {
			hold(c)
			c.roundTrip(stun.MethodChannelBind, channel(0x4000), peer(n.own))
			n.media.first().Ended()
		},
	} {
		for _, sends := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, sends=%t", name, sends), func(t *testing.T) {
				sim.Run(t, func(t *testing.T) {
					n := start(t, func(c *turnsrv.Config) { c.Limits.Idle = idle })
					c := n.login(t, n.tcp, session)
					prepare(n, c)
					time.Sleep(idle - time.Second)
					if n.Stats().Connections != 1 || sends && !c.isOpen() {
						t.Fatal("the connection was closed before the idle time")
					}
					time.Sleep(2 * time.Second)
					if n.Stats().Connections != 0 || c.isOpen() {
						t.Error("the connection is open after the idle time")
					}
				})
			})
		}
	}
}
