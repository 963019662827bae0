package gateway_test

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/events"
	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// recordingJSON is a recording as the API returns it.
type recordingJSON struct {
	recording.Manifest
	Parts []struct {
		recording.Part
		URL          string `json:"url"`
		ThumbnailURL string `json:"thumbnail_url"`
	} `json:"parts"`
}

// withRecording lets a node record regardless of free disk space, without ffmpeg.
func withRecording(c *gateway.Config) { c.RecordMinFree, c.RecordFFmpeg = 0, "off" }

// recordingClient calls the recording API of a node with a token.
type recordingClient struct {
	t     *testing.T
	node  node
	token string
}

func (a recordingClient) do(status int, method, path, body string, headers ...string) response {
	a.t.Helper()
	if a.token != "" {
		headers = append(headers, "Authorization", "Bearer "+a.token)
	}
	if body != "" {
		headers = append(headers, asJSON...)
	}
	got := a.node.do(a.t, method, path, headers, body)
	if got.StatusCode != status {
		a.t.Fatalf("%s %.100s: got %d %.300s, want %d", method, path, got.StatusCode, got.Body, status)
	}
	return got
}

// publish publishes to the room demo and waits until it is live.
func (a recordingClient) publish() {
	a.t.Helper()
	gatewaytest.PublishClips(a.t, a.node.URL()+"/whip/demo", gatewaytest.Way{Token: "publish-key-1"},
		&recordingtest.Sender{Clip: recordingtest.FakeVideo("H264", recordingtest.Small)})
	gatewaytest.Eventually(a.t, "the room is live", func() bool {
		info, err := a.node.Rooms().Info("demo")
		return err == nil && info.Live
	})
}

// await waits until cond is true for the recordings of demo and returns them, oldest
// first.
func (a recordingClient) await(what string, cond func([]recordingJSON) bool) (list []recordingJSON) {
	a.t.Helper()
	gatewaytest.Eventually(a.t, what, func() bool {
		list = decode[struct{ Items []recordingJSON }](a.t, a.do(200, "GET", "/v1/rooms/demo/recordings", "")).Items
		return cond(list)
	})
	return list
}

func hasMedia(list []recordingJSON) bool { return len(list) > 0 && list[len(list)-1].Bytes > 0 }

func allEnded(list []recordingJSON) bool {
	return len(list) > 0 && !slices.ContainsFunc(list, func(r recordingJSON) bool { return r.State == recording.Recording || r.State == recording.Finishing })
}

func TestRecordingAPI(t *testing.T) {
	t.Parallel()
	keys := filepath.Join(t.TempDir(), "keys")
	writeFile(t, keys, "publish-key-1 demo publish\nrecord-key-1 demo record\nrecord-key-2 other record\n")
	n := start(t, withRecording, func(c *gateway.Config) { c.AuthTokenFile = keys })
	a, otherRoom, anonymous := recordingClient{t, n, "record-key-1"}, recordingClient{t, n, "record-key-2"}, recordingClient{t, n, ""}
	const all = "/v1/rooms/demo/recordings"
	a.do(409, "POST", all, "")
	a.publish()
	a.do(422, "POST", all, `{"layers":"some"}`)
	a.do(422, "POST", all, `{"publication":"../x"}`)
	one := strings.TrimPrefix(a.do(201, "POST", all, "").Header.Get("Location"), n.URL())
	a.do(409, "POST", all, "{}")
	a.do(409, "GET", one+"/file", "")
	a.do(409, "DELETE", one, "")
	otherRoom.do(404, "POST", one+"/stop", "")
	a.await("the recording has media", hasMedia)
	a.do(200, "POST", one+"/stop", "")
	part := a.await("the recording is ready", allEnded)[0].Parts[0]
	if got := decode[recordingJSON](t, a.do(200, "GET", one, "")); len(got.Parts[0].Chain) != 1 || part.Chain != nil {
		t.Errorf("got the chain %v, and in the list %v", got.Parts[0].Chain, part.Chain)
	}

	head := a.do(206, "GET", one+"/file", "", "Range", "bytes=0-99")
	tail := a.do(206, "GET", one+"/files/0", "", "Range", "bytes=100-", "If-Range", head.Header.Get("ETag"))
	if sum := fmt.Sprintf("%x", sha256.Sum256([]byte(head.Body+tail.Body))); sum != part.SHA256 {
		t.Errorf("two ranges have the hash %s, want %s", sum, part.SHA256)
	}
	a.do(304, "GET", one+"/file", "", "If-None-Match", head.Header.Get("ETag"))
	a.do(416, "GET", one+"/file", "", "Range", "bytes=99999999-")
	for _, name := range []string{"1", "-1", "00", "..", "%2e%2e", "..%2frecording.json", "%00", strings.Repeat("a", 4096)} {
		a.do(404, "GET", one+"/files/"+name, "")
		a.do(404, "GET", "/v1/recordings/"+name+"/file", "")
	}

	_, key, _ := strings.Cut(part.URL, "?")
	anonymous.do(200, "GET", one+"/files/0?"+key, "")
	anonymous.do(401, "GET", one+"/files/0?"+key+"0", "") // an extended expiry
	anonymous.do(401, "GET", one+"/files/1?"+key, "")
	anonymous.do(401, "DELETE", one+"?"+key, "")
	otherRoom.do(404, "GET", one+"/file", "")
	if want := `sluice_recordings{state="ready"} 1`; !strings.Contains(scrape(t, n), want) {
		t.Errorf("the metrics lack %s", want)
	}
	a.do(204, "DELETE", one, "")
	anonymous.do(404, "GET", one+"/files/0?"+key, "")
}

// nextRecordingEvent skips to the next recording event and requires it to have the
// given type.
func nextRecordingEvent(t *testing.T, f *logReader, want events.Type) (r events.Recording) {
	t.Helper()
	e := f.next(t)
	for !e.Type.Lasts() {
		e = f.next(t)
	}
	if err := json.Unmarshal(e.Data, &r); err != nil || e.Type != want {
		t.Fatalf("got %s %s (%v), want %s", e.Type, e.Data, err, want)
	}
	return r
}

func autoRoom(t *testing.T, n node) (recordingClient, *logReader) {
	t.Helper()
	a, log := recordingClient{t, n, ""}, &logReader{node: n, client: sim.Client(t)}
	a.do(201, "POST", "/v1/rooms", `{"name":"demo","record":"auto"}`)
	log.next(t) // the snapshot
	a.publish()
	return a, log
}

func TestAutoRecordingExpires(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	a, log := autoRoom(t, start(t, withRecording, func(c *gateway.Config) { c.RecordDir, c.RecordKeep = dir, time.Second }))
	id := nextRecordingEvent(t, log, events.RecordingStarted).Recording
	a.await("the recording has media", hasMedia)
	a.do(200, "PATCH", "/v1/rooms/demo", `{"record":"off"}`)
	for _, want := range []events.Type{events.RecordingStopped, events.RecordingReady, events.RecordingDeleted} {
		if got := nextRecordingEvent(t, log, want); got.Recording != id || got.Bytes == 0 {
			t.Errorf("%s: got %+v", want, got)
		}
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("%v is left (%v)", left, err)
	}
}

func TestAutoRecordingReportsFullDisk(t *testing.T) {
	t.Parallel()
	a, log := autoRoom(t, start(t, func(c *gateway.Config) { c.RecordMinFree = 1 << 60 }))
	if got := nextRecordingEvent(t, log, events.RecordingFailed); !strings.Contains(got.Error, "too full") {
		t.Errorf("got %+v", got)
	}
	a.do(507, "POST", "/v1/rooms/demo/recordings", "")
}

func TestRotatedRecordingsAreKeptBySize(t *testing.T) {
	t.Parallel()
	a, log := autoRoom(t, start(t, withRecording, func(c *gateway.Config) { c.RecordRotate, c.RecordKeepSize = time.Second, 1 }))
	first := nextRecordingEvent(t, log, events.RecordingStarted).Recording
	a.await("the first is deleted", func(list []recordingJSON) bool { return len(list) > 0 && list[0].Series == first })
	a.do(200, "PATCH", "/v1/rooms/demo", `{"record":"off"}`)
	a.await("the newest is left", func(list []recordingJSON) bool {
		return allEnded(list) && len(slices.DeleteFunc(list, func(r recordingJSON) bool { return r.State != recording.Ready })) == 1
	})
}

// TestRecordingStopsByOriginalID checks that a recording's first ID stops it through
// any node, after rotation and a room move.
func TestRecordingStopsByOriginalID(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := startNodes(t, 2, withRecording, func(c *gateway.Config) { c.RecordRotate = 2 * time.Second })
		gatewaytest.PublishClips(t, nodes[0].URL()+"/whip/demo", gatewaytest.Way{}, &recordingtest.Sender{Clip: recordingtest.FakeAudio()})
		waitLive(t, nodes[0].URL(), "demo")
		to := 1
		if nodes[0].OwnerOf("demo") == "n2" {
			to = 0
		}
		a := recordingClient{t, nodes[to], ""}
		first := decode[recordingJSON](t, a.do(201, "POST", "/v1/rooms/demo/recordings", "")).ID
		a.await("the recording is rotated", func(list []recordingJSON) bool { return len(list) > 1 && list[0].State == recording.Ready })
		a.do(200, "POST", "/v1/rooms/demo/move", fmt.Sprintf(`{"to":"n%d"}`, to+1))
		a.do(200, "POST", "/v1/recordings/"+first+"/stop", "")
		list := a.await("all recordings have ended", allEnded)
		if got := a.do(200, "GET", "/v1/recordings/"+first+"/file", ""); int64(len(got.Body)) != list[0].Bytes {
			t.Errorf("got %d bytes from the other node, want %d", len(got.Body), list[0].Bytes)
		}
	})
}

func TestSizes(t *testing.T) {
	for text, want := range map[string]gateway.Size{"0": 0, "12B": 12, "12": -1, "50MiB": 50 << 20, "1.5 GiB": 3 << 29, "2GB": 2e9, "": -1, "-1B": -1, "NaN": -1, "9e9TiB": -1, "2G": 2 << 30} {
		var got gateway.Size
		if err := got.UnmarshalText([]byte(text)); (err != nil) != (want < 0) || err == nil && got != want {
			t.Errorf("%q: got %d, %v; want %d", text, got, err, want)
		}
	}
}

// The publisher's node learns of the second move before the new owner does, and asks it to
// pull the room.
func TestRecordingMovesAwayFromItsPublisher(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := startNodes(t, 3, withRecording)
		testwait.Eventually(t, "all nodes vote", func() bool { return len(nodes[0].Registry().Status().Voters) == 3 })
		a := recordingClient{t, nodes[0], ""}
		a.publish()
		id := decode[recordingJSON](t, a.do(201, "POST", demoRecordings, "")).ID
		for _, to := range []string{"n2", "n3", "n2", "n3"} {
			a.do(200, "POST", "/v1/rooms/demo/move", `{"to":"`+to+`"}`)
			time.Sleep(5 * time.Second)
		}
		a.do(200, "POST", "/v1/recordings/"+id+"/stop", "")
		if list := a.await("the recording is ready", allEnded); len(list) != 1 || !list[0].Complete {
			t.Errorf("got %+v, want one complete recording", list)
		}
	})
}
