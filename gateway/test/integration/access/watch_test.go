//go:build e2e

package access_test

import (
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

// TestEventStreamsEndWithTheirTokens checks that a stream ends when its token expires
// or is revoked.
func TestEventStreamsEndWithTheirTokens(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.AsNode(gatewaytest.Start(t, fixture.WithKeys(t)))
		listen := func(c auth.Claims) *http.Response {
			t.Helper()
			req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, n.LocalURL()+"/v1/rooms/demo/events", nil)
			if err != nil {
				t.Fatal(err)
			}
			req.Header.Set("Authorization", "Bearer "+fixture.Mint(t, c))
			resp, err := n.Client.Do(req)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = resp.Body.Close() }) // it was read, or the test has failed
			if resp.StatusCode != http.StatusOK {
				t.Fatalf("got %s", resp.Status)
			}
			return resp
		}
		short, other := fixture.ClaimsWith("ann", "demo", auth.Subscribe), fixture.ClaimsWith("bob", "demo", auth.Subscribe)
		short.Expires = time.Now().Add(5 * time.Second).Truncate(time.Second)
		expires, revoked := listen(short), listen(other)
		for name, tc := range map[string]struct {
			resp *http.Response
			end  func() time.Time
		}{
			"expired": {expires, func() time.Time { return short.Expires }},
			"revoked": {revoked, func() time.Time {
				if resp := n.DoJSON(t, "POST", "/v1/revocations", "all-admin-key", `{"identity":"bob","room":"demo"}`); resp.StatusCode != http.StatusCreated {
					t.Fatalf("got %d %s", resp.StatusCode, resp.Body)
				}
				return time.Now()
			}},
		} {
			end := tc.end()
			if _, err := io.Copy(io.Discard, tc.resp.Body); err != nil {
				t.Errorf("%s: the stream broke off: %v", name, err)
			}
			if late := time.Since(end); late > time.Second {
				t.Errorf("%s: the stream ended %v after the token", name, late)
			}
		}
	})
}
