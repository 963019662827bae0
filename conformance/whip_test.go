//go:build e2e

package conformance_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/conformance"
	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

// writeFile writes text to a temporary file and returns its path.
func writeFile(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// TestNodeWithAuth runs the checks that need tokens and ICE servers, which other tests
// skip. The token is valid for a single room.
func TestNodeWithAuth(t *testing.T) {
	const secret = "a secret that only this test knows"
	keys, err := auth.ParseKeys([]byte(secret))
	if err != nil {
		t.Fatal(err)
	}
	n := gatewaytest.Start(t, func(c *gateway.Config) {
		c.Open = false
		c.AuthKeyFile = writeFile(t, secret)
		c.ICEServersFile = writeFile(t, "stun:stun.example.org:3478\nturn:turn.example.org:3478?transport=udp secret=abcdefgh\n"+
			"turns:turn.example.org:5349?transport=tcp secret=abcdefgh\nturn:turn.example.org:3478?transport=tcp secret=abcdefgh\n")
	})
	target := targetOf(n)
	target.Token, err = keys.Mint(auth.Claims{
		Identity: "suite", Rooms: []auth.Pattern{"demo"}, Can: []auth.Grant{auth.Publish, auth.Subscribe}, Expires: time.Now().Add(time.Hour),
	})
	if err != nil {
		t.Fatal(err)
	}
	target.Only = []string{"WHIP-AUTH", "WHIP-LINK", "WHIP-CORS", "WHIP-HTTP", "WHIP-PROB", "WHIP-EXT"}
	report, err := conformance.Run(t.Context(), target)
	if err != nil {
		t.Fatal(err)
	}
	// The node is on loopback and accepts no token in the URL.
	skipped := []string{"WHIP-HTTP-07", "WHIP-AUTH-07"}
	for _, r := range report.Results {
		want := conformance.Pass
		if slices.Contains(skipped, r.ID) {
			want = conformance.Skip
		}
		if r.Result != want {
			t.Errorf("%s (%s): got %s, want %s: %s", r.ID, r.What, r.Result, want, r.Detail)
		}
	}
}
