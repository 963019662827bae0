//go:build e2e

package recording_test

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/internal/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

// startDownload requests a file, and leaves its body unread.
func startDownload(t *testing.T, n fixture.Node, url, token string) io.Reader {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, n.LocalURL()+url[strings.Index(url, "/v1/"):], nil)
	if err != nil {
		t.Fatal(err)
	}
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	resp, err := sim.Client(t).Do(req)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { resp.Body.Close() })
	if resp.StatusCode != http.StatusOK {
		t.Fatalf("%s: got %s, want a file", url, resp.Status)
	}
	return resp.Body
}

// TestRunningDownloadObeysAChange changes something while three clients have not read a recording yet.
// An application may revoke a link as soon as it is used, so that ends no download.
func TestRunningDownloadObeysAChange(t *testing.T) {
	t.Parallel()
	for change, ended := range map[string]string{"nothing": "", "token": "token signed", "link": "", "recording": "token signed link"} {
		t.Run(change, func(t *testing.T) {
			t.Parallel()
			sim.Run(t, func(t *testing.T) {
				dir := t.TempDir()
				id := fixture.SeedRecordingOf(t, dir, "n1", 0, strings.Repeat("video", 2<<20)) // a connection buffers 4 MiB
				n := fixture.StartRoom(t, fixture.WithRecording, func(c *gateway.Config) { c.RecordDir = dir }).Node
				path, admin := "/v1/recordings/"+id, recorderOn(t, n)
				host := fixture.RecordingClient{T: t, Node: n, Token: fixture.Mint(t, fixture.ClaimsWith("host", "demo", auth.Record))}
				link := createLink(admin, id, "")
				downloads := map[string]io.Reader{
					"token":  startDownload(t, n, path+"/file", host.Token),
					"signed": startDownload(t, n, fixture.Decode[fixture.RecordingJSON](t, host.Do(200, "GET", path, "")).Parts[0].URL, ""),
					"link":   startDownload(t, n, fixture.Decode[fixture.RecordingJSON](t, link.open(t, n, 200)).Parts[0].URL, ""),
				}
				time.Sleep(time.Second)
				switch change {
				case "token":
					n.Revoke(t, "all-admin-key", `{"identity":"host"}`)
				case "link":
					admin.Do(204, "DELETE", linksPath(id)+"/"+link.ID, "")
				case "recording":
					admin.Do(204, "DELETE", path, "")
				}
				time.Sleep(time.Second)
				for name, body := range downloads {
					if _, err := io.Copy(io.Discard, body); (err != nil) != strings.Contains(ended, name) {
						t.Errorf("%s: got %v, want only these ended: %q", name, err, ended)
					}
				}
			})
		})
	}
}
