//go:build e2e

package recording_test

import (
	"cmp"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/simstore"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording"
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
// An application may revoke a link as soon as it is used, so that ends no download. Nor does a
// deletion end that of a client who may record: it may be saving a recording that is about to expire.
func TestRunningDownloadObeysAChange(t *testing.T) {
	t.Parallel()
	for change, ended := range map[string]string{"nothing": "", "token": "token signed", "link": "", "recording": "link"} {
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

// TestDeletionEndsALinksDownloadFromTheStore deletes a recording through another node than the one
// that sends it. It cannot be parallel, because the store's credentials come from the environment.
func TestDeletionEndsALinksDownloadFromTheStore(t *testing.T) {
	s3, dir := simstore.Start(t), t.TempDir()
	t.Setenv("AWS_ACCESS_KEY_ID", s3.AccessKey)
	t.Setenv("AWS_SECRET_ACCESS_KEY", s3.SecretKey)
	sim.Run(t, func(t *testing.T) {
		media := strings.Repeat("video", 2<<20) // more than one range request
		deleted, kept := fixture.SeedRecordingOf(t, dir, "n3", 0, media), fixture.SeedRecordingOf(t, dir, "n3", 1, media)
		nodes := fixture.StartNodes(t, 3, fixture.WithRecording, fixture.WithKeys(t), func(c *gateway.Config) {
			c.RecordStore, c.RecordRegion = s3.URL, "us-east-1"
			if c.Node == "n3" {
				c.RecordDir = dir
			}
		})
		admin, downloads := recorderOn(t, nodes[1]), make(map[string]io.Reader)
		for _, id := range []string{deleted, kept} {
			testwait.Eventually(t, "the recording is stored", func() bool {
				return fixture.Decode[fixture.RecordingJSON](t, admin.Do(200, "GET", "/v1/recordings/"+id, "")).State == recording.Stored
			})
		}
		if err := nodes[2].Stop(); err != nil {
			t.Fatal(err)
		}
		for _, id := range []string{deleted, kept} {
			file := fixture.Decode[fixture.RecordingJSON](t, createLink(admin, id, "").open(t, nodes[0], 200)).Parts[0].URL
			downloads[id] = startDownload(t, nodes[0], file, "")
		}
		time.Sleep(time.Second)
		admin.Do(204, "DELETE", "/v1/recordings/"+deleted, "")
		if _, err := io.Copy(io.Discard, downloads[deleted]); err == nil {
			t.Error("the download of the deleted recording has continued to its end")
		}
		if n, err := io.Copy(io.Discard, downloads[kept]); err != nil || n != int64(len(media)) {
			t.Errorf("the other download: got %d bytes and %v, want %d", n, err, len(media))
		}
	})
}

// The node that has deleted a recording cannot learn that a stopped node does not have it.
func TestDeletionEndsALinksDownloadWhileANodeIsDown(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		dir, otherDir := t.TempDir(), t.TempDir()
		id := fixture.SeedRecordingOf(t, dir, "n1", 0, strings.Repeat("video", 2<<20))
		fixture.SeedRecording(t, otherDir, "n3", 1)
		nodes := fixture.StartNodes(t, 3, fixture.WithRecording, fixture.WithKeys(t), func(c *gateway.Config) {
			c.RecordDir = cmp.Or(map[string]string{"n1": dir, "n3": otherDir}[c.Node], c.RecordDir)
		})
		admin := recorderOn(t, nodes[0])
		file := fixture.Decode[fixture.RecordingJSON](t, createLink(admin, id, "").open(t, nodes[0], 200)).Parts[0].URL
		if err := nodes[2].Stop(); err != nil {
			t.Fatal(err)
		}
		download := startDownload(t, nodes[0], file, "")
		time.Sleep(time.Second)
		admin.Do(204, "DELETE", "/v1/recordings/"+id, "")
		admin.Do(503, "GET", "/v1/recordings/"+id, "")
		if _, err := io.Copy(io.Discard, download); err == nil {
			t.Error("the download of the deleted recording has continued to its end")
		}
	})
}
