package conformance

import (
	"encoding/binary"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pion/stun/v4"
)

// whipTURNChecks returns the checks of the TURN servers and credentials listed in a
// 201.
func whipTURNChecks() []Check {
	turn, link := checkBuilder("WHIP-TURN"), checkBuilder("WHIP-LINK")
	return []Check{
		link(8, "TURN REST draft", Choice, "the credentials in the 201 can create an allocation", func(t *T) {
			for _, s := range t.turnServers() {
				if s.transport == "udp" {
					t.dialTURN(s).allocate()
					return
				}
			}
			t.dialTURN(t.turnServers()[0]).allocate()
		}),
		turn(1, "RFC 8656 7.2", Must, "an Allocate request without credentials gets 401 with a realm and a nonce", func(t *T) {
			c := t.turn()
			m := c.challenge()
			c.want("an Allocate without credentials", m, 401)
			if codeOf(m) == 401 && (c.realm == "" || c.nonce == "") {
				t.Errorf("expected REALM and NONCE with the 401, got %q and %q", c.realm, c.nonce)
			}
		}),
		turn(2, "RFC 8489 9.2", Must, "a wrong password gets 401, and an unknown nonce gets 438 with a new one", checkTURNLogin),
		turn(3, "TURN REST draft", Choice, "expired credentials cannot create an allocation", func(t *T) {
			c := t.turn()
			expiry, rest, _ := strings.Cut(c.server.username, ":")
			if _, err := strconv.ParseInt(expiry, 10, 64); err != nil {
				t.Skipf("the usernames contain no expiry time")
			}
			c.server.username = strconv.FormatInt(time.Now().Add(-time.Hour).Unix(), 10) + ":" + rest
			c.want("a username that expired an hour ago", c.signed(stun.MethodAllocate, overUDP), 401)
		}),
		turn(4, "RFC 8656 7.2", Must, "an allocation lasts ten minutes to an hour, and a Refresh with lifetime 0 ends it", checkTURNLifetime),
		turn(6, "RFC 8656 12", Must, "channel numbers are 4000 to 4FFF, with one channel per peer", checkTURNChannels),
		turn(7, "RFC 8656 21", Choice, "the relay refuses peers with private addresses", checkTURNPeers),
		turn(8, "RFC 8656 7.2", Must, "invalid allocations are refused with the right error code", checkTURNCodes),
		turn(9, "RFC 8656", Should, "every TURN server in the 201 grants an allocation", func(t *T) {
			for _, s := range t.turnServers() {
				c, err := t.tryTURN(s)
				if err != nil {
					t.Errorf("expected to reach %s, got %v", s.uri, err)
				} else if got := codeOf(c.signed(stun.MethodAllocate, overUDP)); got != 0 {
					t.Errorf("expected an allocation from %s, got %s", s.uri, codeName(got))
				}
			}
		}),
		turn(11, "RFC 8489", Must, "a Binding request returns the client's mapped address", func(t *T) {
			c := t.turn()
			m := c.roundTrip(stun.MethodBinding)
			c.want("a Binding request without credentials", m, 0)
			var mapped stun.XORMappedAddress
			if codeOf(m) == 0 && mapped.GetFrom(m) != nil {
				t.Errorf("expected XOR-MAPPED-ADDRESS in the response, got none")
			}
		}),
	}
}

// turn returns a client of the first listed TURN server.
func (t *T) turn() *turnClient { return t.dialTURN(t.turnServers()[0]) }

// want checks that the response m has one of the codes, where 0 means success. to
// describes the request.
func (c *turnClient) want(to string, m *stun.Message, codes ...int) {
	if got := codeOf(m); !slices.Contains(codes, got) {
		c.t.Errorf("expected %s to %s, got %s", codeName(codes[0]), to, codeName(got))
	}
}

// codeName describes a result of codeOf for a failure message.
func codeName(code int) string {
	switch code {
	case 0:
		return "success"
	case noResponse:
		return "no response"
	}
	return strconv.Itoa(code)
}

func checkTURNLogin(t *T) {
	c := t.turn()
	c.challenge()
	valid := c.server.credential
	c.server.credential = "x" + valid
	c.want("a wrong password", c.signed(stun.MethodAllocate, overUDP), 401)
	c.server.credential = valid
	c = t.dialTURN(c.server)
	c.challenge()
	known := c.nonce
	c.nonce = "0123456789abcdef"
	m := c.signed(stun.MethodAllocate, overUDP)
	c.want("an unknown nonce", m, 438)
	c.storeNonce(m)
	if codeOf(m) == 438 && (c.nonce == "0123456789abcdef" || c.nonce == "") {
		t.Errorf("expected a new NONCE with the 438, got %q after %q", c.nonce, known)
	}
}

func checkTURNLifetime(t *T) {
	c := t.turn()
	wantLifetime := func(what string, m *stun.Message) {
		value, err := m.Get(stun.AttrLifetime)
		if err != nil || len(value) != 4 {
			t.Errorf("expected LIFETIME in the response to %s, got none", what)
		} else if s := binary.BigEndian.Uint32(value); s < 600 || s > 3600 {
			t.Errorf("expected 600 to 3600 seconds for %s, got %d", what, s)
		}
	}
	wantLifetime("an Allocate", c.allocate())
	m := c.signed(stun.MethodRefresh, lifetimeAttribute(1800))
	c.want("a Refresh", m, 0)
	if codeOf(m) == 0 {
		wantLifetime("a Refresh with 1800", m)
	}
	c.want("a Refresh with 0", c.signed(stun.MethodRefresh, lifetimeAttribute(0)), 0)
	c.want("a Refresh of a deleted allocation", c.signed(stun.MethodRefresh, lifetimeAttribute(600)), 437)
}

// checkTURNChannels binds channels to the server's own media address, because other
// peers may be refused.
func checkTURNChannels(t *T) {
	media, ok := firstUDP(t.Open(t.Room.WHIP, PublishOffer()).Answer)
	if !ok {
		t.Skipf("the answer has no UDP candidate to bind a channel to")
	}
	c := t.turn()
	c.allocate()
	bind := func(number uint16) *stun.Message {
		return c.signed(stun.MethodChannelBind, channelAttribute(number), peerAttribute(media))
	}
	c.want("a channel 3FFF", bind(0x3FFF), 400)
	if m := bind(0x4000); codeOf(m) == 0 { // behind a NAT the relay may know the media address differently
		c.want("the same channel again", bind(0x4000), 0)
		c.want("another channel to the same peer", bind(0x4001), 400)
	}
}

// internalPeers are addresses through which a relay could expose the server's internal
// network.
var internalPeers = []string{
	"0.0.0.0", "10.0.0.1", "100.64.0.1", "127.0.0.53", "169.254.169.254", "172.16.0.1", "192.168.0.1", "224.0.0.1", "255.255.255.255",
}

func checkTURNPeers(t *T) {
	media, _ := firstUDP(t.Open(t.Room.WHIP, PublishOffer()).Answer) // on failure, the zero address matches no peer
	c := t.turn()
	c.allocate()
	for _, text := range internalPeers {
		inner := netip.AddrPortFrom(netip.MustParseAddr(text), 22)
		if inner.Addr() == media.Addr() {
			continue
		}
		c.want("a permission for "+text, c.signed(stun.MethodCreatePermission, peerAttribute(inner)), 403)
	}
}

func checkTURNCodes(t *T) {
	servers := t.turnServers()
	c := t.dialTURN(servers[0])
	c.want("an allocation of TCP", c.signed(stun.MethodAllocate, transportAttribute(6)), 442)
	family := stun.RawAttribute{Type: stun.AttrRequestedAddressFamily, Value: []byte{9, 0, 0, 0}}
	c = t.dialTURN(servers[0])
	c.want("an unknown address family", c.signed(stun.MethodAllocate, overUDP, family), 440)
	c = t.dialTURN(servers[0])
	c.allocate()
	c.want("a second allocation from the same port", c.signed(stun.MethodAllocate, overUDP), 437)
	c.server = t.turnServers()[0] // credentials of another session
	if c.server.username != servers[0].username {
		c.want("a Refresh of another user's allocation", c.signed(stun.MethodRefresh, lifetimeAttribute(600)), 441)
	}
}
