//go:build e2e

package turnsrv_test

import (
	"testing"
	"time"

	"github.com/pion/stun/v4"

	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/turnsrv"
)

// Connections beyond the limit are closed, and so are idle ones.
func TestConnectionLimits(t *testing.T) {
	t.Parallel()
	n := start(t, func(c *turnsrv.Config) { c.Limits.Connections, c.Limits.Idle = 4, 4*time.Second }) // the UDP socket counts as one
	busy := n.login(t, n.tcp, session)
	busy.allocate()
	ended := func(c *client) bool {
		_ = c.conn.SetReadDeadline(time.Now().Add(timeout))
		_, err := c.conn.Read(make([]byte, 1))
		return err != nil && !isTimeout(err)
	}
	var idle []*client
	for range 2 {
		idle = append(idle, dial(t, n.tcp, "", ""))
	}
	testwait.Eventually(t, "three connections", func() bool { return n.Stats().Connections == 3 })
	if !ended(dial(t, n.tcp, "", "")) || n.Stats().Refused[turnsrv.RefusedConnection] != 1 {
		t.Error("a connection over the limit was accepted")
	}
	for _, c := range idle {
		if !ended(c) {
			t.Error("an idle connection stayed open")
		}
	}
	if got := codeOf(busy.roundTrip(stun.MethodRefresh)); got != 0 {
		t.Errorf("the connection with an allocation: got %d", got)
	}
	busy.send([]byte("GET / HTTP/1.1\r\nHost: node\r\n\r\n"))
	if !ended(busy) {
		t.Error("the connection stayed open after an HTTP request")
	}
	testwait.Eventually(t, "its allocation ends with it", func() bool { s := n.Stats(); return s.Allocations == 0 && s.Connections == 0 })
}
