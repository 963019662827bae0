//go:build e2e

package limits_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/testenv"
)

// After another program has filled the disk, one moderator cannot use up the registry's reserve.
func TestModeratorsShareTheLastDiskSpace(t *testing.T) {
	t.Parallel()
	n := startWithLastDiskSpace(t, "greedy-key a* admin name=A\nother-key b* admin name=B\n")
	revoke := func(key, room string, i int) fixture.Response {
		body := fmt.Sprintf(`{"room":%q,"identity":"%d-%s"}`, room, i, strings.Repeat("x", 100))
		return n.Do(t, "POST", "/v1/revocations", append(fixture.BearerOf(key), fixture.AsJSON...), body)
	}
	last, count := revoke("greedy-key", "a", 0), 1
	for ; last.StatusCode == http.StatusCreated; count++ {
		last = revoke("greedy-key", fmt.Sprint("a", count), count)
	}
	if last.StatusCode != http.StatusServiceUnavailable {
		t.Fatalf("after %d revocations: got %d %s, want 503", count, last.StatusCode, last.Body)
	}
	for i := range 100 {
		if got := revoke("other-key", "b", i); got.StatusCode != http.StatusCreated {
			t.Fatalf("revocation %d of another moderator: got %d %s", i, got.StatusCode, got.Body)
		}
	}
}

// Further tokens do not get a tenant the space of other tenants, or that of the operator.
func TestTokensDoNotMultiplyTheLastDiskSpace(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		rooms     string   // of each token; # stands for its number
		protected []string // keys
	}{
		"identities": {"acme-*", []string{"beta-key", "room-key", "operator-key"}},
		"rooms":      {"acme-#", []string{"beta-key", "operator-key"}},
		"prefixes":   {"acme-#*", []string{"operator-key"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const tokens = 40
			keys := []string{"operator-key * admin", "beta-key beta-* admin", "room-key beta-1 admin"}
			for i := range tokens {
				keys = append(keys, strings.ReplaceAll("acme-key-# "+c.rooms+" admin name=A#", "#", fmt.Sprint(i)))
			}
			n := startWithLastDiskSpace(t, strings.Join(keys, "\n"))
			for i := range tokens {
				last := revokeIdentity(t, n, fmt.Sprint("acme-key-", i), fmt.Sprint("acme-", i), 0)
				for count := 1; last.StatusCode == http.StatusCreated; count++ {
					last = revokeIdentity(t, n, fmt.Sprint("acme-key-", i), fmt.Sprint("acme-", i), count)
				}
				if last.StatusCode != http.StatusServiceUnavailable {
					t.Fatalf("token %d: got %d %s, want 503", i, last.StatusCode, last.Body)
				}
				for _, key := range c.protected {
					if got := revokeIdentity(t, n, key, "beta-1", i); got.StatusCode != http.StatusCreated {
						t.Fatalf("%s after token %d: got %d %s", key, i, got.StatusCode, got.Body)
					}
				}
			}
		})
	}
}

// startWithLastDiskSpace starts a node on a full disk, with only the shared part of its reserve.
func startWithLastDiskSpace(t *testing.T, keyFile string) fixture.Node {
	t.Helper()
	dir, keys := testenv.SmallDisk(t, "24m"), filepath.Join(t.TempDir(), "keys")
	fixture.WriteFile(t, keys, keyFile)
	n := fixture.Start(t, func(c *gateway.Config) { c.Data, c.AuthTokenFile = filepath.Join(dir, "data"), keys })
	filler := filepath.Join(dir, "filler")
	if os.WriteFile(filler, make([]byte, 24<<20), 0o600) == nil {
		t.Fatal("the disk is not full")
	}
	t.Cleanup(func() { _ = os.Remove(filler) })
	// Large writes take the part of the reserve that is not shared, which would need thousands of requests.
	room, err := n.Registry().CreateRoom(t.Context(), cluster.Request{}, cluster.Room{Name: "large", PasswordHash: strings.Repeat("x", 8<<10)})
	for err == nil {
		_, err = n.Registry().UpdateRoom(t.Context(), cluster.Request{}, room, 0)
	}
	return n
}

func revokeIdentity(t *testing.T, n fixture.Node, key, room string, i int) fixture.Response {
	t.Helper()
	body := fmt.Sprintf(`{"room":%q,"identity":"%0250d","token_id":"%0250d"}`, room, i, i)
	return n.Do(t, "POST", "/v1/revocations", append(fixture.BearerOf(key), fixture.AsJSON...), body)
}
