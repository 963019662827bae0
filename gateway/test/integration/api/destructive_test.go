//go:build e2e

package api_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

func TestDestructiveRoutesRefuseWhatTheyWouldIgnore(t *testing.T) {
	t.Parallel()
	for _, route := range fixture.Start(t).Routes() {
		method, path, _ := strings.Cut(route, " ")
		isOwnSession := strings.HasPrefix(path, "/s/")
		if isOwnSession || method != http.MethodDelete && route != "POST /v1/rooms/:room/end" {
			continue
		}
		t.Run(route, func(t *testing.T) {
			n := startUnchecked(t, fixture.WithDVR) // each has its own limit of failed requests
			n.CreateRoom(t, "", `{"name":"demo"}`)
			path := fixture.RouteParam.ReplaceAllString(strings.Replace(path, ":room", "demo", 1), "none")
			for _, tc := range []struct{ query, body, want string }{
				{"?to=7d;", "", "query-malformed"},
				{"?to=%WHEN%", "", "query-malformed"},
				{"?before=7d", "", "query-malformed"},
				{"", `{"to":"7d"}`, "takes no body"},
				{"", "to=7d", "takes no body"},
				{"", `["a"]`, "takes no body"},
				{"", `{} {"to":"7d"}`, "takes no body"},
			} {
				a := n.Do(t, method, path+tc.query, []string{"Content-Type", formType}, tc.body)
				if a.StatusCode != http.StatusBadRequest || !strings.Contains(a.Body, tc.want) {
					t.Errorf("%+v: got %d %s, want 400", tc, a.StatusCode, a.Body)
				}
			}
			if a := n.Do(t, "GET", "/v1/rooms/demo", nil, ""); a.StatusCode != http.StatusOK {
				t.Errorf("got %d, want the room to remain", a.StatusCode)
			}
			for _, body := range []string{"", "{}", "\ufeff{ }\r\n", "\n", "null", `""`} {
				if a := n.Do(t, method, path, fixture.AsJSON, body); strings.Contains(a.Body, "json-malformed") {
					t.Errorf("%q: got %s, want the body accepted", body, a.Body)
				}
			}
		})
	}
}
