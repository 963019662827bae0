//go:build e2e

package encoders_test

import (
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

type refusal struct{ Protocol, Problem, Detail string }

// lastRefusal returns the last refusal of the room demo on a node.
func lastRefusal(t *testing.T, n fixture.Node) refusal {
	t.Helper()
	return fixture.Decode[struct {
		Last refusal `json:"last_refusal"`
	}](t, n.DoJSON(t, "GET", "/v1/rooms/demo/keys", admin, "")).Last
}

func TestRefusedWHIPEncoder(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		r := fixture.StartRoom(t)
		offer := func(headers ...string) {
			r.Node.Do(t, "POST", "/whip/demo", append(headers, "Authorization", "Bearer wrong-key", "Content-Type", "application/sdp"), "v=0")
		}
		offer("Origin", "https://app.example.org")
		if got := lastRefusal(t, r.Node); got != (refusal{}) {
			t.Errorf("got %+v for a page, which shows the reason itself", got)
		}
		offer()
		if got := lastRefusal(t, r.Node); got.Protocol != "whip" || got.Problem != "invalid-token" || strings.Contains(got.Detail, "wrong-key") {
			t.Errorf("got %+v, want invalid-token by WHIP, without the key", got)
		}
		r.WantText(r.Call("", "GET", "/v1/rooms/demo/health", admin, ""), "An encoder was refused.")
		r.Publish("main", r.StreamKey().Secret, "")
		if got := lastRefusal(t, r.Node); got != (refusal{}) {
			t.Errorf("got %+v after an encoder was accepted", got)
		}
	})
}
