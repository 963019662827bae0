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
	"github.com/sluicemedia/sluice/internal/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/testenv"
)

// After another program has filled the disk, one moderator cannot use up the registry's reserve.
func TestModeratorsShareTheLastDiskSpace(t *testing.T) {
	t.Parallel()
	dir, keys := testenv.SmallDisk(t, "24m"), filepath.Join(t.TempDir(), "keys")
	fixture.WriteFile(t, keys, "greedy-key a* admin name=A\nother-key b* admin name=B\n")
	n := fixture.Start(t, func(c *gateway.Config) { c.Data, c.AuthTokenFile = filepath.Join(dir, "data"), keys })
	filler := filepath.Join(dir, "filler")
	if os.WriteFile(filler, make([]byte, 24<<20), 0o600) == nil {
		t.Fatal("the disk is not full")
	}
	defer func() { _ = os.Remove(filler) }()
	// Large writes take the part of the reserve that is not shared, which would need thousands of requests.
	room, err := n.Registry().CreateRoom(t.Context(), cluster.Request{}, cluster.Room{Name: "large", PasswordHash: strings.Repeat("x", 8<<10)})
	for err == nil {
		_, err = n.Registry().UpdateRoom(t.Context(), cluster.Request{}, room, 0)
	}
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
