//go:build e2e

package api_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func TestRoomSearch(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 2)
		sdp := fixture.Offer(t, webrtc.RTPTransceiverDirectionSendonly)
		for _, name := range []string{"a", "b", "c", "late-SHOW", "z"} { // exist on one node only
			nodes[0].Post(t, "/whip/"+name, "", sdp)
		}
		for _, name := range []string{"d", "show.1"} {
			fixture.RequestOK(t, nodes[0].Node, "POST", "/v1/rooms", `{"name":"`+name+`"}`)
		}
		search := func(n fixture.Node, query string) (names []string) {
			for cursor := new(""); cursor != nil; {
				var items []struct{ Name string }
				items, cursor = fixture.ListPage[struct{ Name string }](t, n, "GET", "/v1/rooms?limit=1&search="+query+"&cursor="+*cursor)
				for _, item := range items {
					names = append(names, item.Name)
				}
			}
			return names
		}
		for _, n := range nodes {
			testwait.Eventually(t, "an empty search lists all rooms", func() bool { return len(search(n, "")) == 7 })
			for query, want := range map[string][]string{"sHo": {"late-SHOW", "show.1"}, ".": {"show.1"}, "*": nil, "%ff": nil, strings.Repeat("a", 64): nil} {
				if got := search(n, query); !slices.Equal(got, want) {
					t.Errorf("search=%s: got %v, want %v", query, got, want)
				}
			}
		}
		resp := nodes[0].Do(t, "GET", "/v1/rooms?search="+strings.Repeat("a", 65), nil, "")
		if resp.StatusCode != http.StatusBadRequest || !strings.Contains(resp.Body, "at most 64 bytes") {
			t.Errorf("a long search: got %d %s, want 400 with the limit", resp.StatusCode, resp.Body)
		}
	})
}
