//go:build e2e

package api_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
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
		fixture.RequestOK(t, nodes[0].Node, "PATCH", "/v1/rooms/d", `{"title":"Évening News"}`)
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
			testwait.Eventually(t, "a title matches", func() bool { return slices.Equal(search(n, "%C3%A9vening+n"), []string{"d"}) })
			for query, want := range map[string][]string{"sHo": {"late-SHOW", "show.1"}, ".": {"show.1"}, "*": nil, "%ff": nil, strings.Repeat("a", 64): nil} {
				if got := search(n, query); !slices.Equal(got, want) {
					t.Errorf("search=%s: got %v, want %v", query, got, want)
				}
			}
		}
		resp := nodes[0].Do(t, "GET", "/v1/rooms?search="+strings.Repeat("a", 257), nil, "")
		if resp.StatusCode != http.StatusBadRequest || !strings.Contains(resp.Body, "at most 256 bytes") {
			t.Errorf("a long search: got %d %s, want 400 with the limit", resp.StatusCode, resp.Body)
		}
	})
}

func TestRoomTotalsCoverAllPages(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 2)
		fixture.CreateNumberedRooms(t, nodes[0].Node, 0, 5)
		gatewaytest.Publish(t, nodes[0].LocalURL(), "r0003", 10, fixture.CodecNamed(t, "opus"))
		fixture.WaitLive(t, nodes[0].LocalURL(), "r0003")
		type totals struct{ Rooms, Live, Publications int }
		type page struct {
			Items  []struct{ Name string }
			Totals totals
		}
		for _, n := range nodes {
			var all, live page
			n.Get(t, "/v1/rooms?limit=1&totals=true", &all)
			if len(all.Items) != 1 || all.Totals != (totals{5, 1, 1}) {
				t.Errorf("%s: got %+v, want one of 5 rooms, of which one is live", n.Name(), all)
			}
			n.Get(t, "/v1/rooms?limit=1&live=true", &live)
			if len(live.Items) != 1 || live.Items[0].Name != "r0003" || live.Totals != (totals{}) {
				t.Errorf("%s: got %+v, want the live room and no totals", n.Name(), live)
			}
		}
	})
}

func TestLargePagesAreCompressed(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := gatewaytest.Start(t)
		fixture.CreateNumberedRooms(t, n, 0, 100)
		for query, wantCompressed := range map[string]bool{"limit=1": false, "limit=100": true} {
			resp, err := sim.Client(t).Get(n.LocalURL() + "/v1/rooms?" + query)
			if err != nil {
				t.Fatal(err)
			}
			var page struct{ Items []struct{ Name string } }
			err = json.NewDecoder(resp.Body).Decode(&page)
			_ = resp.Body.Close() // it was read
			if err != nil || query != fmt.Sprint("limit=", len(page.Items)) || resp.Uncompressed != wantCompressed {
				t.Errorf("%s: got %d rooms, %v, and compression %t", query, len(page.Items), err, resp.Uncompressed)
			}
		}
	})
}
