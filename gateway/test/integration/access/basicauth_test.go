//go:build e2e

package access_test

import (
	"encoding/base64"
	"net/http"
	"strings"
	"testing"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

func TestTokenInBasicCredentials(t *testing.T) {
	t.Parallel()
	n := fixture.Start(t, fixture.WithTokens(t))
	sdp := fixture.Offer(t, webrtc.RTPTransceiverDirectionSendonly)
	for _, tc := range []struct {
		method, path, credentials, header string
		status                            int
	}{
		{"POST", "/whip/demo/a", "cam:publish-key", "", 201},
		{"POST", "/whip/demo/b", ":publish-key", "", 201},
		{"POST", "/whip/demo/c", "publish-key:", "", 201},
		{"POST", "/whip/demo/d", "cam:publish-key", "Origin", 201},
		{"POST", "/whip/demo/e", "cam:watch-key-1", "", 403},
		{"POST", "/whip/demo/e", "publish-key:wrong", "", 401},
		{"POST", "/whip/demo/e", ":", "", 401},
		{"GET", "/v1/rooms", "me:all-admin-key", "", 200},
		{"GET", "/v1/rooms", "me:all-admin-key", "Origin", 401},
		{"GET", "/v1/rooms", "me:all-admin-key", "Sec-Fetch-Site", 401},
	} {
		headers := []string{"Content-Type", "application/sdp", "Authorization", "Basic " + base64.StdEncoding.EncodeToString([]byte(tc.credentials))}
		if tc.header != "" {
			headers = append(headers, tc.header, "other")
		}
		a := n.Do(t, tc.method, tc.path, headers, sdp)
		if a.StatusCode != tc.status {
			t.Errorf("%+v: got %d %s", tc, a.StatusCode, a.Body)
		}
		challenge := a.Header.Values("WWW-Authenticate")
		if a.StatusCode == http.StatusUnauthorized && (len(challenge) != 1 || !strings.HasPrefix(challenge[0], "Bearer ") || !strings.Contains(a.Body, "Bearer")) {
			t.Errorf("%+v: got %q and %s, want Bearer in both", tc, challenge, a.Body)
		}
	}
}
