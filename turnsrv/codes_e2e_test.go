//go:build e2e

package turnsrv_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/pion/stun/v4"

	"github.com/sluicemedia/sluice/turnsrv"
)

// Expiry and key rotation affect only new allocations.
func TestAllocationOutlivesCredentials(t *testing.T) {
	t.Parallel()
	var rotated atomic.Bool
	n := start(t, func(c *turnsrv.Config) {
		keys := c.Keys
		c.Keys = func() []turnsrv.Key {
			if rotated.Load() {
				return []turnsrv.Key{newKey("NEXT")}
			}
			return keys()
		}
	})
	until := time.Now().Add(4 * time.Second).Truncate(time.Second)
	name, password := n.key.Login(session, until)
	c, other := dial(t, n.udp, name, password), dial(t, n.udp, name, password)
	c.allocate()
	rotated.Store(true)
	time.Sleep(time.Until(until))
	other.fetchNonce()
	if got := codeOf(other.roundTrip(stun.MethodAllocate, udp)); got != 401 {
		t.Errorf("a new allocation with expired credentials: got %d, want 401", got)
	}
	for _, response := range []*stun.Message{
		c.roundTrip(stun.MethodRefresh), c.roundTrip(stun.MethodCreatePermission, peer(n.own)), c.roundTrip(stun.MethodChannelBind, channel(0x4001), peer(n.own)),
	} {
		if got := codeOf(response); got != 0 {
			t.Errorf("%s on the existing allocation: got %d", response.Type.Method, got)
		}
	}
}
