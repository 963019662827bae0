//go:build e2e

package recording_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

type listedRecording struct {
	ID, Room string
	Title    string `json:"room_title"`
	Exists   bool   `json:"room_exists"`
}

// listAll reads the recordings of all rooms in small pages.
func listAll(t *testing.T, n fixture.Node, token string) (all []listedRecording) {
	t.Helper()
	client := fixture.RecordingClient{T: t, Node: n, Token: token}
	for cursor := new(""); cursor != nil; {
		page := fixture.Decode[struct {
			Items []listedRecording
			Next  *string
		}](t, client.Do(200, "GET", "/v1/recordings?limit=2&cursor="+*cursor, ""))
		all = append(all, page.Items...)
		cursor = page.Next
	}
	return all
}

func TestRecordingsOfAllRooms(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		dirs := map[string]string{"n1": t.TempDir(), "n2": t.TempDir()}
		var want []listedRecording
		for i, room := range []string{"a-1", "a-2", "b", "a-1", "a-1", "b", "a-2"} {
			node := []string{"n1", "n2", "n2"}[i%3]
			r := listedRecording{ID: fixture.SeedRecording(t, dirs[node], node, i), Room: room}
			manifest := filepath.Join(dirs[node], r.ID, "recording.json")
			text, err := os.ReadFile(manifest)
			if err != nil {
				t.Fatal(err)
			}
			fixture.WriteFile(t, manifest, strings.Replace(string(text), `"demo"`, `"`+room+`"`, 1))
			if room == "b" {
				r.Title = "Board"
				r.Exists = true
			}
			want = slices.Insert(want, 0, r)
		}
		nodes := fixture.StartNodes(t, 2, fixture.WithKeys(t), func(c *gateway.Config) { c.RecordDir = dirs[c.Node] })
		nodes[0].CreateRoom(t, "all-admin-key", `{"name":"b","title":"Board"}`)
		operator := fixture.Mint(t, fixture.ClaimsWith("operator", "*", auth.Record))
		tenant := fixture.Mint(t, fixture.ClaimsWith("tenant", "a-*", auth.Record))
		for _, n := range nodes {
			testwait.Eventually(t, "all recordings are listed, the newest first", func() bool { return slices.Equal(listAll(t, n, operator), want) })
		}

		nodes[0].Revoke(t, "all-admin-key", `{"identity":"tenant","room":"a-2"}`)
		want = slices.DeleteFunc(want, func(r listedRecording) bool { return r.Room != "a-1" })
		if got := listAll(t, nodes[0], tenant); !slices.Equal(got, want) {
			t.Errorf("a tenant that is revoked in one room: got %v, want %v", got, want)
		}
	})
}
