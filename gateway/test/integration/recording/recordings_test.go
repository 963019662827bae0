//go:build e2e

package recording_test

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

func TestRecordingAPI(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		keys := filepath.Join(t.TempDir(), "keys")
		fixture.WriteFile(t, keys, "publish-key-1 demo publish\nrecord-key-1 demo record\nrecord-key-2 other record\n")
		n := fixture.Start(t, fixture.WithRecording, func(c *gateway.Config) { c.AuthTokenFile = keys })
		a, otherRoom, anonymous := fixture.RecordingClient{T: t, Node: n, Token: "record-key-1"}, fixture.RecordingClient{T: t, Node: n, Token: "record-key-2"}, fixture.RecordingClient{T: t, Node: n, Token: ""}
		const all = "/v1/rooms/demo/recordings"
		a.Do(409, "POST", all, "")
		a.Publish()
		a.Do(422, "POST", all, `{"layers":"some"}`)
		a.Do(422, "POST", all, `{"publication":"../x"}`)
		one := strings.TrimPrefix(a.Do(201, "POST", all, "").Header.Get("Location"), n.URL())
		a.Do(409, "POST", all, "{}")
		a.Do(409, "GET", one+"/file", "")
		a.Do(409, "DELETE", one, "")
		otherRoom.Do(404, "POST", one+"/stop", "")
		a.Await("the recording has media", fixture.HasMedia)
		a.Do(200, "POST", one+"/stop", "")
		part := a.Await("the recording is ready", fixture.AllEnded)[0].Parts[0]
		if got := fixture.Decode[fixture.RecordingJSON](t, a.Do(200, "GET", one, "")); len(got.Parts[0].Chain) != 1 || part.Chain != nil {
			t.Errorf("got the chain %v, and in the list %v", got.Parts[0].Chain, part.Chain)
		}

		head := a.Do(206, "GET", one+"/file", "", "Range", "bytes=0-99")
		tail := a.Do(206, "GET", one+"/files/0", "", "Range", "bytes=100-", "If-Range", head.Header.Get("ETag"))
		if sum := fmt.Sprintf("%x", sha256.Sum256([]byte(head.Body+tail.Body))); sum != part.SHA256 {
			t.Errorf("two ranges have the hash %s, want %s", sum, part.SHA256)
		}
		a.Do(304, "GET", one+"/file", "", "If-None-Match", head.Header.Get("ETag"))
		a.Do(416, "GET", one+"/file", "", "Range", "bytes=99999999-")
		for _, name := range []string{"1", "-1", "00", "..", "%2e%2e", "..%2frecording.json", "%00", strings.Repeat("a", 4096)} {
			a.Do(404, "GET", one+"/files/"+name, "")
			a.Do(404, "GET", "/v1/recordings/"+name+"/file", "")
		}

		_, key, _ := strings.Cut(part.URL, "?")
		anonymous.Do(200, "GET", one+"/files/0?"+key, "")
		anonymous.Do(401, "GET", one+"/files/0?"+key+"0", "") // an extended expiry
		anonymous.Do(401, "GET", one+"/files/1?"+key, "")
		anonymous.Do(401, "DELETE", one+"?"+key, "")
		otherRoom.Do(404, "GET", one+"/file", "")
		if want := `sluice_recordings{state="ready"} 1`; !strings.Contains(n.Metrics(t), want) {
			t.Errorf("the metrics lack %s", want)
		}
		a.Do(204, "DELETE", one, "")
		anonymous.Do(404, "GET", one+"/files/0?"+key, "")
	})
}

func autoRoom(t *testing.T, n fixture.Node) (fixture.RecordingClient, *fixture.LogReader) {
	t.Helper()
	a, log := fixture.RecordingClient{T: t, Node: n, Token: ""}, &fixture.LogReader{Node: n, Client: sim.Client(t)}
	a.Do(201, "POST", "/v1/rooms", `{"name":"demo","record":"auto"}`)
	log.Next(t) // the snapshot
	a.Publish()
	return a, log
}

func TestAutoRecordingExpires(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		dir := t.TempDir()
		a, log := autoRoom(t, fixture.Start(t, fixture.WithRecording, func(c *gateway.Config) { c.RecordDir, c.RecordKeep = dir, time.Second }))
		id := fixture.NextRecordingEvent(t, log, events.RecordingStarted).Recording
		a.Await("the recording has media", fixture.HasMedia)
		a.Do(200, "PATCH", "/v1/rooms/demo", `{"record":"off"}`)
		for _, want := range []events.Type{events.RecordingStopped, events.RecordingReady, events.RecordingDeleted} {
			if got := fixture.NextRecordingEvent(t, log, want); got.Recording != id || got.Bytes == 0 {
				t.Errorf("%s: got %+v", want, got)
			}
		}
		if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
			t.Errorf("%v is left (%v)", left, err)
		}
	})
}

func TestAutoRecordingReportsFullDisk(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		a, log := autoRoom(t, fixture.Start(t, func(c *gateway.Config) { c.RecordMinFree = 1 << 60 }))
		if got := fixture.NextRecordingEvent(t, log, events.RecordingFailed); !strings.Contains(got.Error, "too full") {
			t.Errorf("got %+v", got)
		}
		a.Do(507, "POST", "/v1/rooms/demo/recordings", "")
	})
}

func TestRotatedRecordingsAreKeptBySize(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		a, log := autoRoom(t, fixture.Start(t, fixture.WithRecording, func(c *gateway.Config) { c.RecordRotate, c.RecordKeepSize = time.Second, 1 }))
		first := fixture.NextRecordingEvent(t, log, events.RecordingStarted).Recording
		a.Await("the first is deleted", func(list []fixture.RecordingJSON) bool { return len(list) > 0 && list[0].Series == first })
		a.Do(200, "PATCH", "/v1/rooms/demo", `{"record":"off"}`)
		a.Await("the newest is left", func(list []fixture.RecordingJSON) bool {
			return fixture.AllEnded(list) && len(slices.DeleteFunc(list, func(r fixture.RecordingJSON) bool { return r.State != recording.Ready })) == 1
		})
	})
}

// TestRecordingStopsByOriginalID checks that a recording's first ID stops it through
// any node, after rotation and a room move.
func TestRecordingStopsByOriginalID(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 2, fixture.WithRecording, func(c *gateway.Config) { c.RecordRotate = 2 * time.Second })
		gatewaytest.PublishClips(t, nodes[0].URL()+"/whip/demo", gatewaytest.Way{}, &recordingtest.Sender{Clip: recordingtest.FakeAudio()})
		fixture.WaitLive(t, nodes[0].URL(), "demo")
		to := 1
		if nodes[0].OwnerOf("demo") == "n2" {
			to = 0
		}
		a := fixture.RecordingClient{T: t, Node: nodes[to], Token: ""}
		first := fixture.Decode[fixture.RecordingJSON](t, a.Do(201, "POST", "/v1/rooms/demo/recordings", "")).ID
		a.Await("the recording is rotated", func(list []fixture.RecordingJSON) bool { return len(list) > 1 && list[0].State == recording.Ready })
		a.Do(200, "POST", "/v1/rooms/demo/move", fmt.Sprintf(`{"to":"n%d"}`, to+1))
		a.Do(200, "POST", "/v1/recordings/"+first+"/stop", "")
		list := a.Await("all recordings have ended", fixture.AllEnded)
		if got := a.Do(200, "GET", "/v1/recordings/"+first+"/file", ""); int64(len(got.Body)) != list[0].Bytes {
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
		nodes := fixture.StartNodes(t, 3, fixture.WithRecording)
		testwait.Eventually(t, "all nodes vote", func() bool { return len(nodes[0].Registry().Status().Voters) == 3 })
		a := fixture.RecordingClient{T: t, Node: nodes[0], Token: ""}
		a.Publish()
		id := fixture.Decode[fixture.RecordingJSON](t, a.Do(201, "POST", fixture.DemoRecordings, "")).ID
		for _, to := range []string{"n2", "n3", "n2", "n3"} {
			a.Do(200, "POST", "/v1/rooms/demo/move", `{"to":"`+to+`"}`)
			time.Sleep(5 * time.Second)
		}
		a.Do(200, "POST", "/v1/recordings/"+id+"/stop", "")
		if list := a.Await("the recording is ready", fixture.AllEnded); len(list) != 1 || !list[0].Complete {
			t.Errorf("got %+v, want one complete recording", list)
		}
	})
}

// An operator moves a room while a drain is moving it.
func TestRecordingSurvivesConcurrentMoves(t *testing.T) {
	t.Parallel()
	for _, delay := range []time.Duration{0, 5 * time.Millisecond, 100 * time.Millisecond} {
		sim.Run(t, func(t *testing.T) {
			nodes := fixture.StartNodes(t, 2, fixture.WithRecording)
			a := fixture.RecordingClient{T: t, Node: nodes[0]}
			a.Publish()
			id := fixture.Decode[fixture.RecordingJSON](t, a.Do(201, "POST", fixture.DemoRecordings, "")).ID
			time.Sleep(time.Second)
			nodes[0].Drain(time.Minute)
			time.Sleep(delay)
			if got := nodes[0].DoJSON(t, "POST", "/v1/rooms/demo/move", "", `{"to":"n2"}`); got.StatusCode != http.StatusOK && got.StatusCode != http.StatusConflict {
				t.Fatalf("got %d %s, want 200 or 409", got.StatusCode, got.Body)
			}
			time.Sleep(10 * time.Second)
			a.Do(200, "POST", "/v1/recordings/"+id+"/stop", "")
			if list := a.Await("the recording is ready", fixture.AllEnded); len(list) != 1 || !list[0].Complete {
				t.Errorf("after %v: got %+v, want one complete recording", delay, list)
			}
		})
	}
}
