//go:build long

package gateway_test

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/events"
)

func TestUnconnectedSessionsOfANodeAreShared(t *testing.T) {
	t.Parallel()
	b := startRoomFixture(t)
	abuser, sdp := mint(t, claimsWith("eve", "other", auth.Publish)), offer(t, webrtc.RTPTransceiverDirectionSendonly)
	const unconnectedPublishers = 512
	for range unconnectedPublishers + 1 {
		b.offerFrom(1, "/whip/other", abuser, sdp)
	}
	b.offer("", "/whip/demo", "publish-key")
}

func TestParticipantListIsShared(t *testing.T) {
	t.Parallel()
	b := startRoomFixture(t, behindLocalProxy)
	invite, client := b.invite(`{}`), http1.client(t)
	early := openRoomTab(t, b.n, b.join("", invite.as("ann")), tabQuery("ann"))
	go func() {
		for range early.frames { // it gets more than its queue holds
		}
	}()
	var token string
	for i := range events.MaxParticipants - 1 {
		if i%20 == 0 { // the limit of one token
			token = b.join("", invite.as(fmt.Sprint("eve", i)))
		}
		request, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, b.n.LocalURL()+"/v1/rooms/demo/events"+tabQuery(fmt.Sprint(i))+"&last_event_id="+fmt.Sprint(i+1), nil)
		request.Header.Set("Authorization", "Bearer "+token)
		request.Header.Set("X-Forwarded-For", "::1") // has no limit on streams
		a, err := client.Do(request)
		if err != nil || a.StatusCode != http.StatusOK {
			t.Fatalf("participant %d: got %v, %v", i, a, err)
		}
		t.Cleanup(func() { _ = a.Body.Close() })
	}
	late := openRoomTab(t, b.n, b.join("", invite.as("bob")), tabQuery("bob"))
	b.wantText(b.call("", "GET", "/v1/rooms/demo/participants?limit=1000", "moderate-key", ""), early.id, late.id)
}
