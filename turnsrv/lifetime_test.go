package turnsrv_test

import (
	"bytes"
	"testing"

	"github.com/pion/stun/v4"
)

func TestShortLifetimeIsRaised(t *testing.T) {
	t.Parallel()
	n := start(t)
	c := n.login(t, n.udp, session)
	c.fetchNonce()
	lifetime := func(seconds byte) stun.Setter { return attribute{stun.AttrLifetime, []byte{0, 0, 0, seconds}} }
	password := c.password
	c.password = "wrong"
	if got := codeOf(c.roundTrip(stun.MethodAllocate, udp, lifetime(5))); got != 401 {
		t.Fatalf("a wrong password: got %d, want 401", got)
	}
	c.password = password
	for _, response := range []*stun.Message{c.roundTrip(stun.MethodAllocate, udp, lifetime(0)), c.roundTrip(stun.MethodRefresh, lifetime(5))} {
		if got, err := response.Get(stun.AttrLifetime); err != nil || !bytes.Equal(got, []byte{0, 0, 600 >> 8, 600 & 0xFF}) {
			t.Errorf("%s: got the lifetime %x, %v, want 600 s", response.Type, got, err)
		}
	}
}
