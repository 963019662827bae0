//go:build e2e

package api_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/getkin/kin-openapi/openapi3"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

// documentedWrites returns the query parameters of each write under /v1 in openapi.yaml, by its route.
func documentedWrites(t *testing.T) map[string][]string {
	t.Helper()
	writes := map[string][]string{}
	for path, item := range fixture.LoadOpenAPI(t).Paths.Map() {
		for method, operation := range item.Operations() {
			isRead := method == http.MethodGet || method == http.MethodHead || method == http.MethodOptions
			if isRead || !strings.HasPrefix(path, "/v1/") {
				continue
			}
			var names []string
			for _, p := range slices.Concat(item.Parameters, operation.Parameters) {
				if p.Value.In == openapi3.ParameterInQuery {
					names = append(names, p.Value.Name)
				}
			}
			writes[method+" "+strings.NewReplacer("{", ":", "}", "").Replace(path)] = names
		}
	}
	return writes
}

// TestWritesTakeOnlyDocumentedParameters sends each write the parameters of all writes, and an unknown one.
func TestWritesTakeOnlyDocumentedParameters(t *testing.T) {
	t.Parallel()
	writes, all := documentedWrites(t), []string{"dry_run"}
	for _, names := range writes {
		all = append(all, names...)
	}
	slices.Sort(all)
	all = slices.Compact(all)
	sim.Run(t, func(t *testing.T) {
		b := fixture.StartRoom(t)
		b.Set(`{"waiting_room":true}`)
		for route, documented := range writes {
			method, path, _ := strings.Cut(route, " ")
			path = fixture.RouteParam.ReplaceAllString(strings.Replace(path, ":room", "demo", 1), "none")
			token := fixture.Mint(t, fixture.ClaimsWith("ann", "*", append([]auth.Grant{auth.Call}, fixture.AllGrants...)...))
			if strings.HasSuffix(path, "/join/wait") {
				token = fixture.Decode[struct{ Ticket string }](t, b.Call("", http.MethodPost, "/v1/rooms/demo/join", "", fixture.WithPassword("bob"))).Ticket
			}
			for _, name := range all {
				want := "has no query parameter"
				if slices.Contains(documented, name) {
					want = "more than once"
				}
				a := b.Node.DoJSON(t, method, path+"?"+name+"=1&"+name+"=2", token, "")
				if a.StatusCode != http.StatusBadRequest || !strings.Contains(a.Body, want) {
					t.Errorf("%s with %s: got %d %.200s, want 400 and %q", route, name, a.StatusCode, a.Body, want)
				}
			}
			time.Sleep(10 * time.Second) // for the limit on failed requests
		}
		b.Call("", http.MethodGet, "/v1/rooms/demo", "all-admin-key", "")
	})
}

func TestOffersHonourThePublicationParameter(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		b := fixture.StartRoom(t)
		b.Set(`{"wait":false}`)
		key := b.StreamKey().Secret
		camera := b.Publish("main", key, "")
		b.Offer("not-live", "/whep/demo?publication=screen", "watch-key-1")
		for _, path := range []string{"/whip/demo?publication=screen", "/whip/demo/screen?publication=screen"} {
			b.WantText(b.Call("", http.MethodGet, b.Offer("", path, key)+"/status", "", ""), `"publication":"screen"`)
		}
		b.Offer("query-malformed", "/whip/demo/main?publication=screen", key)
		b.Offer("query-malformed", "/whip/demo?publication=&publication=screen", key)
		b.Offer("query-malformed", "/whep/demo/main?publication=screen", "watch-key-1")
		b.WantText(b.Call("", http.MethodGet, "/v1/rooms/demo/publications/main", "all-admin-key", ""), camera.Session)
	})
}
