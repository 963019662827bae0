package media_test

import (
	"encoding/json"
	"net/http"
	"net/url"
	"testing"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

// statusOf returns the status of the session at location and the HTTP status code.
func statusOf(t *testing.T, n fixture.Node, location, token string) (h fixture.SessionStatus, status int) {
	t.Helper()
	u, err := url.Parse(location)
	if err != nil {
		t.Fatal(err)
	}
	var headers []string
	if token != "" {
		headers = []string{"Authorization", "Bearer " + token}
	}
	a := n.Do(t, http.MethodGet, u.Path+"/status", headers, "")
	if a.StatusCode == http.StatusOK {
		if err := json.Unmarshal([]byte(a.Body), &h); err != nil {
			t.Fatalf("%v: %s", err, a.Body)
		}
	}
	return h, a.StatusCode
}

// TestSessionStatus checks that the status is authorized like its session URL and
// remains available after the session ends.
func TestSessionStatus(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.WithTokens(t))
		location, _ := n.Post(t, "/whip/demo", "publish-key", fixture.Offer(t, webrtc.RTPTransceiverDirectionSendonly))
		for token, want := range map[string]int{"": 200, "publish-key": 200, "wrong-token": 401, "other-room-key": 403} {
			if _, got := statusOf(t, n, location, token); got != want {
				t.Errorf("token %q: got %d, want %d", token, got, want)
			}
		}
		h, _ := statusOf(t, n, location, "")
		if h.State != "connecting" || h.Cause != nil || h.Advice != nil || h.Role != "publisher" {
			t.Errorf("got %+v of a new session", h)
		}
		u, err := url.Parse(location)
		if err != nil {
			t.Fatal(err)
		}
		if a := n.Do(t, http.MethodGet, "/s/node.unknown/status", nil, ""); a.StatusCode != http.StatusNotFound {
			t.Errorf("an unknown session: got %d, want 404", a.StatusCode)
		}
		if a := n.Do(t, http.MethodDelete, u.Path, nil, ""); a.StatusCode != http.StatusOK {
			t.Fatalf("DELETE: got %d", a.StatusCode)
		}
		ended, _ := statusOf(t, n, location, "")
		if ended.State != "ended" || ended.Cause == nil || *ended.Cause != "deleted" || ended.ID != h.ID || ended.Advice == nil {
			t.Errorf("got %+v of a session that was deleted", ended)
		}
	})
}

// TestEndedSessionsAreListed checks that the state filter can list recently ended
// sessions.
func TestEndedSessionsAreListed(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t)
		if a := n.Do(t, http.MethodPost, "/v1/rooms", []string{"Content-Type", "application/json"}, `{"name":"demo"}`); a.StatusCode != http.StatusCreated {
			t.Fatalf("create room: got %d", a.StatusCode)
		}
		first, _ := n.Post(t, "/whip/demo/one", "", fixture.Offer(t, webrtc.RTPTransceiverDirectionSendonly))
		n.Post(t, "/whip/demo/two", "", fixture.Offer(t, webrtc.RTPTransceiverDirectionSendonly))
		u, err := url.Parse(first)
		if err != nil {
			t.Fatal(err)
		}
		n.Do(t, http.MethodDelete, u.Path, nil, "")
		for query, want := range map[string][]string{
			"": {"two connecting"}, "?state=connecting": {"two connecting"}, "?state=live": nil, "?state=ended": {"one ended deleted"},
		} {
			a := n.Do(t, http.MethodGet, "/v1/rooms/demo/sessions"+query, nil, "")
			var list struct {
				Items []struct {
					Publication, State string
					Cause              *string
				}
			}
			if err := json.Unmarshal([]byte(a.Body), &list); err != nil {
				t.Fatalf("%v: %s", err, a.Body)
			}
			var got []string
			for _, s := range list.Items {
				line := s.Publication + " " + s.State
				if s.Cause != nil {
					line += " " + *s.Cause
				}
				got = append(got, line)
			}
			if len(got) != len(want) || len(got) > 0 && got[0] != want[0] {
				t.Errorf("%s: got %q, want %q", query, got, want)
			}
		}
		if a := n.Do(t, http.MethodGet, "/v1/rooms/demo/sessions?state=asleep", nil, ""); a.StatusCode != http.StatusBadRequest {
			t.Errorf("an unknown state: got %d, want 400", a.StatusCode)
		}
	})
}
