//go:build e2e

package cluster_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

func TestStreamKeyDeletion(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 3, fixture.WithKeys(t), withURLs)
		owner, other := fixture.Room{T: t, Node: nodes[0]}, fixture.Room{T: t, Node: nodes[2]}
		owner.Node.CreateRoom(t, "all-admin-key", `{"name":"demo","waiting_room":true}`)
		key, kept := other.StreamKey(), other.StreamKey()
		keptSession := owner.Offer("", "/whip/demo/kept", kept.Secret)

		sdp, sdpType := fixture.Offer(t, webrtc.RTPTransceiverDirectionSendonly), []string{"Content-Type", "application/sdp"}
		used := waitRedirect(t, nodes[1], "/whip/demo/a?token="+key.Secret, "", sdp).RequestURI()
		unused := waitRedirect(t, nodes[1], "/whip/demo/b", key.Secret, sdp).RequestURI()
		redirected := owner.Node.Do(t, "POST", used, sdpType, sdp)
		if redirected.StatusCode != http.StatusCreated || strings.Contains(used, key.Secret) {
			t.Fatalf("%s: got %d %s, want 201 without the secret", used, redirected.StatusCode, redirected.Body)
		}
		direct := owner.Offer("", "/whip/demo/c", key.Secret)

		other.Call("", "DELETE", "/v1/rooms/demo/keys/"+key.ID, "admin-key-1", "")
		owner.AwaitCause(direct, "token-revoked")
		owner.AwaitCause(fixture.PathOf(t, redirected.Header.Get("Location")), "token-revoked")
		owner.WantCause(keptSession, "")
		other.Offer("invalid-token", "/whip/demo", key.Secret)
		if got := fixture.ProblemName(t, owner.Node.Do(t, "POST", unused, sdpType, sdp)); got != "invalid-token" {
			t.Errorf("the ticket of a deleted key: got %q, want invalid-token", got)
		}

		other.Call("", "DELETE", "/v1/rooms/demo", "admin-key-1", "")
		owner.AwaitCause(keptSession, "room-ended")
		other.Node.CreateRoom(t, "all-admin-key", `{"name":"demo"}`)
		other.Offer("invalid-token", "/whip/demo", kept.Secret)
	})
}
