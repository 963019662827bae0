//go:build e2e

package recording_test

import (
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

func TestUnconnectedPublisherTakesNoPart(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		b := fixture.StartRoom(t, fixture.WithRecording)
		a := recorderOn(t, b.Node)
		publishOnly := func(identity string) string {
			return fixture.Mint(t, fixture.ClaimsWith(identity, "demo", auth.Publish))
		}
		publishAs(t, b.Node, "demo/ann", publishOnly("ann"))
		b.Offer("", "/whip/demo/before", publishOnly("before"))
		id := startRecording(a, "demo", `{"share":true}`)
		b.Offer("", "/whip/demo/during", publishOnly("during"))
		publishAs(t, b.Node, "demo/bob", publishOnly("bob"))
		publishAs(t, b.Node, "demo/guest", b.Guest("guest"))
		r := stopRecording(a, id)
		if want := []string{"ann", "bob"}; !slices.Equal(r.SharedWith, want) {
			t.Errorf("got %v, want %v", r.SharedWith, want)
		}
		playShared(fixture.CallUser{T: t, Node: b.Node, Token: publishOnly("bob")}, r)
	})
}

func TestSharedRecordingIsHiddenFromTokensOfOtherRooms(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.WithRecording, fixture.WithKeys(t))
		a := recorderOn(t, n)
		publisher := publishAs(t, n, "demo", tokenOf(t, "ann"))
		id := stopRecording(a, startRecording(a, "demo", `{"share":true}`)).ID
		publisher.Close()
		awaitShared(n.User(t, "ann"), id)
		check := func(rooms string, grant auth.Grant, want bool) {
			t.Helper()
			ann := fixture.CallUser{T: t, Node: n, Token: fixture.Mint(t, fixture.ClaimsWith("ann", rooms, grant))}
			isListed, status := len(sharedIDs(ann, "")) > 0, n.DoJSON(t, "GET", "/v1/me/recordings/"+id, ann.Token, "").StatusCode
			if isListed != want || (status == 200) != want {
				t.Errorf("%s on %s: got status %d and listed %t, want access %t", grant, rooms, status, isListed, want)
			}
		}
		check("demo", auth.Subscribe, true)
		check("user-*", auth.Call, true)
		check("other", auth.Subscribe, false)
		check("beta-*", auth.All, false)

		n.Revoke(t, "all-admin-key", `{"identity":"ann","room":"demo"}`)
		time.Sleep(2 * time.Minute)
		check("other", auth.Subscribe, false)
		check("*", auth.Call, false)
		check("demo", auth.Subscribe, true) // she was let in again
	})
}
