//go:build linux

package compat

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io/fs"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/simstore"
	"github.com/sluicemedia/sluice/internal/test/testenv"
	"github.com/sluicemedia/sluice/internal/test/testlog"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// These directories of data.zip belong to a second node, which has lost the video on its disk.
const (
	storeNodeDir = "store-node"
	bucketDir    = "bucket"
)

// dvrRoom is what a room with DVR has stored.
type dvrRoom struct {
	Spans  exchange `json:"spans"`
	Clip   string   `json:"clip"`   // the path of a clip of its first span
	Frames []int    `json:"frames"` // of each track of that clip
}

// download checks the room's spans, and returns its clip.
func (r dvrRoom) download(t *testing.T, base string) []byte {
	t.Helper()
	replay(t, base, []exchange{r.Spans})
	return download(t, base, r.Clip)
}

// storeContent is what a release got out of its own bucket.
type storeContent struct {
	DVR    dvrRoom `json:"dvr"`
	Lost   string  `json:"lost"`   // the ID of a shared recording that has only backup chunks
	Frames []int   `json:"frames"` // of each track, after its recovery
}

// awaitRecovery waits until the lost recording is recovered, and returns its file.
func (s *storeContent) awaitRecovery(t *testing.T, base string) []byte {
	t.Helper()
	var list struct{ Items []struct{ ID, State string } }
	gatewaytest.Eventually(t, "the recovered recording is stored", func() bool {
		must(t, json.Unmarshal(download(t, base, "/v1/rooms/lost/recordings"), &list))
		return len(list.Items) > 0 && list.Items[0].State == "stored"
	})
	path, want := "/v1/recordings/"+list.Items[0].ID, object{"recovers": s.Lost, "cause": "node-lost", "share": true}
	replay(t, base, []exchange{{path, request{"GET", path, adminKey, ""}, http.StatusOK, want}})
	return download(t, base, path+"/file")
}

// TestStore starts a node on a release's bucket. DVR expires, so it is played with a stopped clock.
// Recovery waits for timers, so it runs in virtual time.
func TestStore(t *testing.T) {
	testenv.Tool(t, "versitygw")
	eachRelease(t, func(t *testing.T, release string) {
		t.Helper()
		want := readExpected(t, release)
		if want.Store == nil {
			return // the release had neither DVR nor backup chunks
		}
		dir, s3 := unpack(t, release), startStore(t)
		fillStore(t, s3, dir, want.Time)
		withStore := func(c *gateway.Config) {
			c.Data, c.RecordRegion = filepath.Join(dir, storeNodeDir), "us-east-1"
			c.RecordStore, c.DVRStore = s3.URL+"/recordings", s3.URL+"/dvr"
		}
		t.Run("DVR", func(t *testing.T) {
			checkFrames(t, want.Store.DVR.download(t, startAt(t, want.Time, dir, withStore)), want.Store.DVR.Frames)
		})
		var recovered []byte
		sim.Run(t, func(t *testing.T) {
			time.Sleep(time.Until(want.Time)) // in case this machine's clock is behind
			cfg := nodeConfig(t, dir)
			withStore(&cfg)
			cfg.RecordBackup = 2 * time.Second
			recovered = want.Store.awaitRecovery(t, gatewaytest.Run(t, cfg, slog.New(slog.NewTextHandler(testlog.Output(t), nil))).LocalURL())
		})
		checkFrames(t, recovered, want.Store.Frames)
	})
}

// startStore starts an S3 server, and puts its credentials into the environment.
func startStore(t *testing.T) *simstore.Server {
	t.Helper()
	s3 := simstore.Start(t)
	t.Setenv("AWS_ACCESS_KEY_ID", s3.AccessKey)
	t.Setenv("AWS_SECRET_ACCESS_KEY", s3.SecretKey)
	return s3
}

// fillStore copies the bucket in dir to the server. Its backup chunks are old enough to be recovered at now.
func fillStore(t *testing.T, s3 *simstore.Server, dir string, now time.Time) {
	t.Helper()
	must(t, fs.WalkDir(os.DirFS(filepath.Join(dir, bucketDir)), ".", func(key string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		data := readFile(t, dir, bucketDir, key)
		req, err := http.NewRequestWithContext(t.Context(), http.MethodPut, s3.URL+"/"+key, bytes.NewReader(data))
		must(t, err)
		digest := fmt.Sprintf("%x", sha256.Sum256(data))
		req.Header.Set("X-Amz-Content-Sha256", digest)
		req.Header.Set("X-Amz-Meta-Sha256", digest) // as the release set it
		// simstore signs the request, and gives the object this date.
		req.Header.Set("X-Amz-Date", now.Add(-15*time.Minute).Format("20060102T150405Z"))
		resp, err := http.DefaultClient.Do(req)
		must(t, err)
		if resp.StatusCode != http.StatusOK {
			t.Errorf("upload %s: got %s, want 200", key, resp.Status)
		}
		return resp.Body.Close()
	}))
}

func download(t *testing.T, base, path string) []byte {
	t.Helper()
	resp, body := request{"GET", path, adminKey, ""}.send(t, base)
	if resp.StatusCode != http.StatusOK {
		t.Fatalf("%s: got %d %s, want 200", path, resp.StatusCode, body)
	}
	return body
}

// countFrames decodes an MP4 file, and returns the number of frames in each track.
func countFrames(t *testing.T, mp4 []byte) []int {
	t.Helper()
	file := filepath.Join(t.TempDir(), "video.mp4")
	must(t, os.WriteFile(file, mp4, 0o600))
	return recordingtest.Decode(t, file)
}

// checkFrames decodes in a subtest, because only that needs ffmpeg.
func checkFrames(t *testing.T, mp4 []byte, want []int) {
	t.Helper()
	t.Run("decode", func(t *testing.T) {
		if got := countFrames(t, mp4); !slices.Equal(got, want) {
			t.Errorf("got frames %v, want %v", got, want)
		}
	})
}
