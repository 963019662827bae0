//go:build e2e && long

package calls_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

// Data channels and participants keep their messages and their order while the room
// moves back and forth.
func TestDataChannelsSurviveMoves(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		from, to := fixture.StartEdgeRoom(t)
		a, b := fixture.ViewDataOn(t, from, 1000), fixture.ViewDataOn(t, to, 1000)
		b.Send(`{"type":"message"}`)
		b.WantProblem("field-invalid")
		ann := fixture.OpenRoomTab(t, from, "", fixture.TabQuery("ann")+`&state={"hand":true}`)
		for round := range 6 {
			fixture.OpenRoomTab(t, to, "", fixture.TabQuery("bob"))
			if r := from.DoJSON(t, "POST", "/v1/rooms/demo/move", "", `{"to":"`+to.Name()+`"}`); r.StatusCode != http.StatusOK {
				t.Fatalf("got %d %s", r.StatusCode, r.Body)
			}
			for i, c := range []fixture.DataClient{a, b} {
				text := fmt.Sprint(round, i)
				c.Say(text)
				for _, c := range []fixture.DataClient{a, b} {
					f := c.Next("")
					for ; f.Type == "ack" || f.Type == "pong"; f = c.Next("") {
					}
					if f.Data.Text != text {
						t.Fatalf("got %s, want the message %q", f.Text, text)
					}
				}
			}
			from.DoJSON(t, "POST", "/v1/rooms/demo/messages"+fixture.TabQuery("bob"), "", `{"text":"while away","to":"`+ann.ID+`"}`)
			again := fixture.OpenRoomTab(t, from, "", fixture.TabQuery("ann"))
			if snapshot := again.Next("snapshot"); again.ID != ann.ID || !strings.Contains(snapshot.Text, `"state":{"hand":true}`) {
				t.Fatalf("%s came back as %s to %s", ann.ID, again.ID, snapshot.Text)
			}
			again.WantMessage("while away")
			from, to = to, from
		}
		late := fixture.ViewDataOn(t, to, 1000)
		late.WantMessage("0 0")
		late.WantMessage("0 1")
	})
}

// Characters that JSON encoders escape count once on an edge, as they do on the owner.
func TestDataChannelBodyLimitOnEdge(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		_, edge := fixture.StartEdgeRoom(t)
		c := fixture.ViewDataOn(t, edge, 10)
		c.Send(`{"type":"message","text":"markup","body":"` + strings.Repeat("<", events.MaxBody-2) + `"}`)
		c.Next("ack")
	})
}
