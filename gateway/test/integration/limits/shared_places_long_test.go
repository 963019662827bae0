//go:build e2e && long

package limits_test

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

func TestUnconnectedSessionsOfANodeAreShared(t *testing.T) {
	t.Parallel()
	b := fixture.StartRoom(t)
	abuser, sdp := fixture.Mint(t, fixture.ClaimsWith("eve", "other", auth.Publish)), fixture.Offer(t, webrtc.RTPTransceiverDirectionSendonly)
	const unconnectedPublishers = 512
	for range unconnectedPublishers + 1 {
		b.OfferFrom(1, "/whip/other", abuser, sdp)
	}
	b.Offer("", "/whip/demo", "publish-key")
}

func TestParticipantListIsShared(t *testing.T) {
	t.Parallel()
	b := fixture.StartRoom(t, behindLocalProxy)
	invite, client := b.Invite(`{}`), fixture.HTTP1.Client(t)
	early := fixture.OpenRoomTab(t, b.Node, b.Join("", invite.As("ann")), fixture.TabQuery("ann"))
	go func() {
		for range early.Frames { // it gets more than its queue holds
		}
	}()
	var token string
	for i := range events.MaxParticipants - 1 {
		if i%20 == 0 { // the limit of one token
			token = b.Join("", invite.As(fmt.Sprint("eve", i)))
		}
		request, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, b.Node.LocalURL()+"/v1/rooms/demo/events"+fixture.TabQuery(fmt.Sprint(i))+"&last_event_id="+fmt.Sprint(i+1), nil)
		request.Header.Set("Authorization", "Bearer "+token)
		request.Header.Set("X-Forwarded-For", "::1") // has no limit on streams
		a, err := client.Do(request)
		if err != nil || a.StatusCode != http.StatusOK {
			t.Fatalf("participant %d: got %v, %v", i, a, err)
		}
		t.Cleanup(func() { _ = a.Body.Close() })
	}
	late := fixture.OpenRoomTab(t, b.Node, b.Join("", invite.As("bob")), fixture.TabQuery("bob"))
	b.WantText(b.Call("", "GET", "/v1/rooms/demo/participants?limit=1000", "moderate-key", ""), early.ID, late.ID)
}
