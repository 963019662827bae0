//go:build e2e && linux

package harness

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/recording"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// RecordFlags let a node record regardless of free disk space, without ffmpeg.
var RecordFlags = []string{"--record-min-free", "0", "--record-ffmpeg", "off"}

// Request sends a JSON body, which may be empty, requires the status and returns the
// response body.
func Request(t *testing.T, status int, method, url, body string) []byte {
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

// RecordRoom creates an automatically recorded room and returns its WHIP URL.
func RecordRoom(t *testing.T, base, room string) (whip string) {
	t.Helper()
	Request(t, 201, "POST", base+"/v1/rooms", fmt.Sprintf(`{"name":%q,"record":"auto"}`, room))
	return base + "/whip/" + room
}

// RecordingsOf lists a room's recordings.
func RecordingsOf(t *testing.T, base, room string) []fixture.RecordingJSON {
	t.Helper()
	var page struct{ Items []fixture.RecordingJSON }
	if err := json.Unmarshal(Request(t, 200, "GET", base+"/v1/rooms/"+room+"/recordings", ""), &page); err != nil {
		t.Fatal(err)
	}
	return page.Items
}

// AwaitRecording waits until a room's first recording is in one of the states and
// returns it.
func AwaitRecording(t *testing.T, base, room string, states ...recording.State) fixture.RecordingJSON {
	t.Helper()
	var list []fixture.RecordingJSON
	gatewaytest.Eventually(t, fmt.Sprint("the recording of ", room, " is ", states), func() bool {
		list = RecordingsOf(t, base, room)
		return len(list) > 0 && slices.Contains(states, list[0].State)
	})
	return list[0]
}

// StopRecording stops a room's recording, and waits until it is ready.
func StopRecording(t *testing.T, base, room string) fixture.RecordingJSON {
	t.Helper()
	Request(t, 200, "POST", base+"/v1/recordings/"+AwaitRecording(t, base, room, recording.Recording).ID+"/stop", "")
	return AwaitRecording(t, base, room, recording.Ready)
}

// DecodeRecording downloads the only part of a recording and returns its path. The file
// must match the manifest, and ffmpeg must decode every frame without a warning.
func DecodeRecording(t *testing.T, r fixture.RecordingJSON, args ...string) (file string) {
	t.Helper()
	if len(r.Parts) != 1 {
		t.Fatalf("got %+v, want one part", r)
	}
	p := r.Parts[0]
	data := Request(t, 200, "GET", p.URL, "")
	if sum := fmt.Sprintf("%x", sha256.Sum256(data)); sum != p.SHA256 {
		t.Errorf("%s: the file has the hash %s, the manifest says %s", r.Room, sum, p.SHA256)
	}
	file = filepath.Join(t.TempDir(), p.File)
	fixture.WriteFile(t, file, string(data))
	for i, got := range recordingtest.Decode(t, file, args...) {
		if want := p.Tracks[i].Frames + p.Tracks[i].Silence; got != want {
			t.Errorf("%s: ffmpeg decodes %d frames of %s, the manifest says %d", r.Room, got, p.Tracks[i].Kind, want)
		}
	}
	return file
}
