//go:build e2e && linux

package gateway_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/recording"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// recordFlags let a node record regardless of free disk space, without ffmpeg.
var recordFlags = []string{"--record-min-free", "0", "--record-ffmpeg", "off"}

// request sends a JSON body, which may be empty, requires the status and returns the
// response body.
func request(t *testing.T, status int, method, url, body string) []byte {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Content-Type", "application/json")
	r.Close = true
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	reply, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != status {
		t.Fatalf("%s %s: got %d %.300s (%v), want %d", method, url, resp.StatusCode, reply, err, status)
	}
	return reply
}

// recordRoom creates an automatically recorded room and returns its WHIP URL.
func recordRoom(t *testing.T, base, room string) (whip string) {
	t.Helper()
	request(t, 201, "POST", base+"/v1/rooms", fmt.Sprintf(`{"name":%q,"record":"auto"}`, room))
	return base + "/whip/" + room
}

func recordingsOf(t *testing.T, base, room string) []recordingJSON {
	t.Helper()
	var page struct{ Items []recordingJSON }
	if err := json.Unmarshal(request(t, 200, "GET", base+"/v1/rooms/"+room+"/recordings", ""), &page); err != nil {
		t.Fatal(err)
	}
	return page.Items
}

// awaitRecording waits until a room's first recording is in one of the states and
// returns it.
func awaitRecording(t *testing.T, base, room string, states ...recording.State) recordingJSON {
	t.Helper()
	var list []recordingJSON
	gatewaytest.Eventually(t, fmt.Sprint("the recording of ", room, " is ", states), func() bool {
		list = recordingsOf(t, base, room)
		return len(list) > 0 && slices.Contains(states, list[0].State)
	})
	return list[0]
}

func stopRecording(t *testing.T, base, room string) recordingJSON {
	t.Helper()
	request(t, 200, "POST", base+"/v1/recordings/"+awaitRecording(t, base, room, recording.Recording).ID+"/stop", "")
	return awaitRecording(t, base, room, recording.Ready)
}

// decodeRecording downloads the only part of a recording and returns its path. The file
// must match the manifest, and ffmpeg must decode every frame without a warning.
func decodeRecording(t *testing.T, r recordingJSON, args ...string) (file string) {
	t.Helper()
	if len(r.Parts) != 1 {
		t.Fatalf("got %+v, want one part", r)
	}
	p := r.Parts[0]
	data := request(t, 200, "GET", p.URL, "")
	if sum := fmt.Sprintf("%x", sha256.Sum256(data)); sum != p.SHA256 {
		t.Errorf("%s: the file has the hash %s, the manifest says %s", r.Room, sum, p.SHA256)
	}
	file = filepath.Join(t.TempDir(), p.File)
	writeFile(t, file, string(data))
	for i, got := range recordingtest.Decode(t, file, args...) {
		if want := p.Tracks[i].Frames + p.Tracks[i].Silence; got != want {
			t.Errorf("%s: ffmpeg decodes %d frames of %s, the manifest says %d", r.Room, got, p.Tracks[i].Kind, want)
		}
	}
	return file
}

// resumeDownload checks that curl can resume an interrupted download.
func resumeDownload(t *testing.T, url string) {
	t.Helper()
	want, file := request(t, 200, "GET", url, ""), filepath.Join(t.TempDir(), "half")
	writeFile(t, file, string(want[:len(want)/2]))
	status, err := exec.CommandContext(t.Context(), gatewaytest.Tool(t, "curl"), "-sS", "-C", "-", "-o", file, "-w", "%{http_code}", url).CombinedOutput()
	if got, readErr := os.ReadFile(file); err != nil || readErr != nil || string(status) != "206" || !bytes.Equal(got, want) {
		t.Errorf("curl -C - returned %s (%v, %v) and has %d bytes of %d", status, err, readErr, len(got), len(want))
	}
}
