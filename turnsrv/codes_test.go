package turnsrv_test

import (
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pion/stun/v4"

	"github.com/sluicemedia/sluice/turnsrv"
)

// TestCredentials checks which credentials can create an allocation.
func TestCredentials(t *testing.T) {
	t.Parallel()
	var lastRefusal atomic.Pointer[string] // the subject and address of the last refusal
	n := start(t, func(c *turnsrv.Config) {
		c.Refused = func(subject string, from netip.Addr) {
			text := subject + " from " + from.String()
			lastRefusal.Store(&text)
		}
		keys := c.Keys
		c.Keys = func() []turnsrv.Key { return append(keys(), newKey("OLD")) }
		c.Ended = func(session string) bool {
			if session == "node.another0" {
				t.Error("Ended was called for forged credentials")
			}
			return session == "node.isgone00"
		}
	})
	later := time.Now().Add(time.Minute)
	for _, tc := range []struct {
		name    string
		key     turnsrv.Key
		subject string
		until   time.Time
		tamper  func(name, password string) (string, string)
		want    stun.ErrorCode
	}{
		{name: "of a session", key: n.key, subject: session, until: later},
		{name: "of the previous key", key: newKey("OLD"), subject: session, until: later},
		{name: "of no session", key: n.key, subject: "guest", until: later},
		{name: "expired", key: n.key, subject: session, until: time.Now().Add(-time.Second), want: 401},
		{name: "of an unknown key", key: newKey("NEW"), subject: session, until: later, want: 401},
		{name: "of another key with this name", key: turnsrv.Key{ID: "K1", Secret: []byte("guessed")}, subject: session, until: later, want: 401},
		{name: "of a session that has ended", key: n.key, subject: "node.isgone00", until: later, want: 401},
		{name: "prolonged", key: n.key, subject: session, until: later, want: 401, tamper: func(name, password string) (string, string) {
			return "9" + name, password
		}},
		{name: "of another session", key: n.key, subject: session, until: later, want: 401, tamper: func(name, password string) (string, string) {
			return strings.Replace(name, session, "node.another0", 1), password
		}},
		{name: "no time", key: n.key, subject: session, until: later, want: 401, tamper: func(_, password string) (string, string) { return "bob", password }},
	} {
		c := dial(t, n.udp, "", "")
		c.name, c.password = tc.key.Login(tc.subject, tc.until)
		if tc.tamper != nil {
			c.name, c.password = tc.tamper(c.name, c.password)
		}
		c.fetchNonce()
		lastRefusal.Store(nil)
		response := c.roundTrip(stun.MethodAllocate, udp)
		if got := codeOf(response); got != tc.want {
			t.Errorf("%s: got %d, want %d", tc.name, got, tc.want)
		}
		subject := lastRefusal.Load()
		if (subject != nil) != (tc.want != 0) || subject != nil && tc.tamper == nil && *subject != tc.subject+" from 127.0.0.1" {
			t.Errorf("%s: got refusal callback: %v", tc.name, subject)
		}
		if tc.want == 401 && (!response.Contains(stun.AttrRealm) || !response.Contains(stun.AttrNonce)) {
			t.Errorf("%s: the 401 has no realm and nonce to try again with", tc.name)
		}
	}
	if s := n.Stats(); s.Allocations != 3 || s.Refused[turnsrv.RefusedLogin] != 7 {
		t.Errorf("got %+v, want 3 allocations and 7 refused logins", s)
	}
}

// Error codes follow RFC 8656, and the response to a signed request is signed.
func TestErrorCodes(t *testing.T) {
	t.Parallel()
	n := start(t)
	otherPort := netip.MustParseAddrPort("127.0.0.1:9090")
	other, _ := n.key.Login("node.another0", time.Now().Add(time.Hour))
	for _, tc := range []struct {
		name      string
		before    func(c *client)
		roundTrip func(c *client) *stun.Message
		want      stun.ErrorCode
	}{
		{"a second allocation", (*client).mustAllocate, func(c *client) *stun.Message { return c.roundTrip(stun.MethodAllocate, udp) }, 437},
		{"no allocation to refresh", (*client).fetchNonce, func(c *client) *stun.Message { return c.roundTrip(stun.MethodRefresh) }, 437},
		{"no allocation for a permission", (*client).fetchNonce, func(c *client) *stun.Message { return c.roundTrip(stun.MethodCreatePermission, peer(n.own)) }, 437},
		{"another user's allocation", func(c *client) {
			c.allocate()
			c.name, c.password = n.key.Login("node.another0", time.Now().Add(time.Hour))
		}, func(c *client) *stun.Message { return c.roundTrip(stun.MethodRefresh) }, 441},
		{"another user's name without the password", func(c *client) { c.allocate(); c.name = other }, func(c *client) *stun.Message { return c.roundTrip(stun.MethodRefresh) }, 401},
		{"an old nonce", func(c *client) { c.nonce = stun.NewNonce("0123456789abcdef") }, func(c *client) *stun.Message { return c.roundTrip(stun.MethodAllocate, udp) }, 438},
		{"TCP to the peer", (*client).fetchNonce, func(c *client) *stun.Message {
			return c.roundTrip(stun.MethodAllocate, attribute{stun.AttrRequestedTransport, []byte{6, 0, 0, 0}})
		}, 442},
		{"IPv6, where there is none", (*client).fetchNonce, func(c *client) *stun.Message {
			return c.roundTrip(stun.MethodAllocate, udp, attribute{stun.AttrRequestedAddressFamily, []byte{2, 0, 0, 0}})
		}, 440},
		{"a pair of ports", (*client).fetchNonce, func(c *client) *stun.Message {
			return c.roundTrip(stun.MethodAllocate, udp, attribute{stun.AttrEvenPort, []byte{0x80}})
		}, 508},
		{"DONT-FRAGMENT", (*client).fetchNonce, func(c *client) *stun.Message {
			return c.roundTrip(stun.MethodAllocate, udp, attribute{stun.AttrDontFragment, nil})
		}, 420},
		{"a permission for another host", (*client).mustAllocate, func(c *client) *stun.Message {
			return c.roundTrip(stun.MethodCreatePermission, peer(netip.MustParseAddrPort("192.0.2.1:1")))
		}, 403},
		{"a channel to another port", (*client).mustAllocate, func(c *client) *stun.Message {
			return c.roundTrip(stun.MethodChannelBind, channel(0x4000), peer(otherPort))
		}, 403},
		{"a permission without a peer", (*client).mustAllocate, func(c *client) *stun.Message { return c.roundTrip(stun.MethodCreatePermission) }, 400},
		{"an invalid channel number", (*client).mustAllocate, func(c *client) *stun.Message {
			return c.roundTrip(stun.MethodChannelBind, channel(0x3000), peer(n.own))
		}, 400},
		{"two channels to one peer", func(c *client) {
			c.allocate()
			c.roundTrip(stun.MethodChannelBind, channel(0x4000), peer(n.own))
		}, func(c *client) *stun.Message {
			return c.roundTrip(stun.MethodChannelBind, channel(0x4001), peer(n.own))
		}, 400},
	} {
		c := n.login(t, n.udp, session)
		tc.before(c)
		password, name := c.password, c.name
		response := tc.roundTrip(c)
		if got := codeOf(response); got != tc.want {
			t.Errorf("%s: got %d, want %d", tc.name, got, tc.want)
		}
		if tc.want != 401 && tc.want != 438 && tc.want != 420 {
			if err := stun.NewLongTermIntegrity(name, realm, password).Check(response); err != nil {
				t.Errorf("%s: the error is not signed: %v", tc.name, err)
			}
		}
		c.name, c.password = name, password
		n.End(session)
	}
}

func (c *client) mustAllocate() { c.allocate() }

// The lifetime is ten minutes unless the client requests more.
func TestLifetime(t *testing.T) {
	t.Parallel()
	n := start(t)
	for requested, want := range map[time.Duration]time.Duration{0: 10 * time.Minute, 5 * time.Second: 10 * time.Minute, 5 * time.Minute: 10 * time.Minute, 59 * time.Minute: 59 * time.Minute} {
		c := n.login(t, n.udp, session)
		c.fetchNonce()
		attributes := []stun.Setter{udp}
		if requested > 0 {
			s := int(requested.Seconds())
			attributes = append(attributes, attribute{stun.AttrLifetime, []byte{0, 0, byte(s >> 8), byte(s)}})
		}
		got, err := c.roundTrip(stun.MethodAllocate, attributes...).Get(stun.AttrLifetime)
		if err != nil || len(got) != 4 || time.Duration(int(got[2])<<8|int(got[3]))*time.Second != want {
			t.Errorf("asked for %s: got %x, %v, want %s", requested, got, err, want)
		}
	}
}
