//go:build e2e && long

package calls_test

import (
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/calls"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

// TestAbsentPartyIsHungUp has two parties with only an event stream each, on different
// nodes, and one whose stream has closed.
func TestAbsentPartyIsHungUp(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 3, fixture.WithKeys(t))
		ann, bob, cy := nodes[0].User(t, "ann"), nodes[1].User(t, "bob"), nodes[2].User(t, "cy")
		nodes[0].User(t, "bob").Connect("")
		c := ann.Place(`{"to":["bob","cy"]}`, calls.Ringing)
		listen := func(u fixture.CallUser, action string) *fixture.SSEStream {
			return fixture.OpenStream(t, fixture.HTTP1.Client(t), u.Node.LocalURL()+"/v1/rooms/"+c.Room+"/events", fixture.BearerOf(u.Enter(c, action))...)
		}
		listen(bob, "accept")
		listen(ann, "join")
		cys := listen(cy, "accept")
		time.Sleep(5 * time.Second) // if the streams did not count, their parties would be hung up first
		cys.Close()
		left := time.Now()
		for !slices.ContainsFunc(c.Parties, func(p calls.Party) bool { return p.State == calls.Ended }) && time.Since(left) < time.Minute {
			time.Sleep(time.Second)
			c = fixture.Decode[calls.Call](t, ann.Request("", "GET", "/v1/calls/"+c.ID, ""))
		}
		want := []calls.Party{{Identity: "ann", State: calls.Accepted}, {Identity: "bob", State: calls.Accepted}, {Identity: "cy", State: calls.Ended}}
		if took := time.Since(left); !slices.Equal(c.Parties, want) || took < 29*time.Second {
			t.Errorf("after %v: got %v, want %v after 30 s", took, c.Parties, want)
		}
	})
}
