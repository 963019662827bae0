//go:build linux

package compat

import (
	"encoding/json"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway"
)

// initDir is the directory of data.zip in which the release has run sluice init, and then its node.
const initDir = "init"

// initContent is what that node has stored.
type initContent struct {
	Requests  []exchange `json:"requests"`  // of rooms, keys and invites
	Guest     request    `json:"guest"`     // joins a meeting of the admin page with its invite
	Recording string     `json:"recording"` // its ID
	Frames    []int      `json:"frames"`    // of each track of that recording
	DVR       dvrRoom    `json:"dvr"`
}

func (c *initContent) checkGuestMayPublish(t *testing.T, base string) {
	t.Helper()
	var joined struct{ Token string }
	resp, body := c.Guest.send(t, base)
	if resp.StatusCode != http.StatusCreated || json.Unmarshal(body, &joined) != nil {
		t.Fatalf("join: got %d %s, want 201", resp.StatusCode, body)
	}
	// Offers are parsed after authorization, so 400 shows that the grant is there.
	replay(t, base, []exchange{{"a guest publishes", request{"POST", "/whip/team/guest", joined.Token, "not SDP"}, http.StatusBadRequest, nil}})
}

// TestInitializedNode starts a node with the sluice.yaml of a release's sluice init, on that node's data.
func TestInitializedNode(t *testing.T) {
	t.Parallel()
	started := 0
	eachRelease(t, func(t *testing.T, release string) {
		t.Helper()
		want := readExpected(t, release)
		if want.Init == nil {
			return
		}
		started++
		dir := filepath.Join(unpack(t, release), initDir)
		file, err := gateway.LoadFile(filepath.Join(dir, "sluice.yaml"))
		must(t, err)
		// Parallel tests share the working directory and the ports.
		file.Data, file.AuthTokenFile = filepath.Join(dir, file.Data), filepath.Join(dir, file.AuthTokenFile)
		file.HTTP, file.Media, file.URL = "127.0.0.1:0", "127.0.0.1:0", publicURL
		file.TURN, file.Admin, file.RTMP = "off", "off", "off"

		withoutFile, err := gateway.DefaultConfig()
		must(t, err)
		withoutFile.Data = file.Data
		if err := withoutFile.CheckSecured(); err == nil || !strings.Contains(err.Error(), "--config") {
			t.Errorf("without the file: got %v, want a refusal that names --config", err)
		}

		base := startAt(t, want.Time, dir, func(c *gateway.Config) { *c = file })
		replay(t, base, want.Init.Requests)
		want.Init.checkGuestMayPublish(t, base)
		checkFrames(t, readFile(t, downloadRecording(t, base, want.Init.Recording)), want.Init.Frames)
		checkFrames(t, want.Init.DVR.download(t, base), want.Init.DVR.Frames)
	})
	if started == 0 {
		t.Error("no release has a node of sluice init")
	}
}
