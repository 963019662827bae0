//go:build e2e && linux

package recording_test

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/base/objectstore/storetest"
	"github.com/sluicemedia/sluice/recording"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

func TestE2EManualRecordingResumes(t *testing.T) {
	c := gatewaytest.StartCluster(t, gatewaytest.ClusterOptions{Proxied: true, Flags: []string{"--record-min-free", "0", "--record-ffmpeg", "off"}})
	n1, n2, n3 := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	publish := func(n *gatewaytest.Member, room string) *gatewaytest.ClipPublisher {
		return gatewaytest.PublishClips(t, n.URL+"/whip/"+room, gatewaytest.Way{}, &recordingtest.Sender{Clip: recordingtest.FakeAudio()})
	}
	record := func(room string) fixture.RecordingJSON {
		return harness.CallCluster[fixture.RecordingJSON](t, c, 201, "POST", n3.URL+"/v1/rooms/"+room+"/recordings")
	}
	stop := func(id string) {
		harness.CallCluster[fixture.RecordingJSON](t, c, 200, "POST", n3.URL+"/v1/recordings/"+id+"/stop")
	}
	await := func(room, what string, cond func([]fixture.RecordingJSON) bool) (list []fixture.RecordingJSON) {
		gatewaytest.Eventually(t, what, func() bool {
			list = harness.CallCluster[fixture.RecordingPage](t, c, 200, "GET", n3.URL+"/v1/rooms/"+room+"/recordings").Items
			return cond(list)
		})
		return list
	}
	first := make(map[string]string) // by room
	for _, room := range []string{"resumed", "stopped-before", "stopped-after"} {
		publish(n1, room)
		first[room] = record(room).ID
	}
	publisher := publish(n1, "deleted")
	deleted := record("deleted").ID
	await("resumed", "media is recorded", fixture.HasMedia)
	stop(first["stopped-before"])
	n1.Kill()
	publisher.Close() // or it would reconnect and resume the recording
	gatewaytest.Eventually(t, "n1 is dead", func() bool {
		return harness.CallCluster[struct{ State string }](t, c, 200, "GET", n2.URL+"/v1/nodes/n1").State == "dead"
	})

	publish(n2, "resumed")
	next := await("resumed", "the recording is resumed", fixture.HasMedia)[0]
	if id := first["resumed"]; next.Series != id || next.Resumes != id || len(next.Omitted) != 1 || !strings.Contains(next.Omitted[0], "gap") {
		t.Errorf("got %+v, want it to resume %s and report the gap", next, id)
	}
	if got := record("resumed"); got.ID != next.ID {
		t.Errorf("a client that starts again got %s, want %s", got.ID, next.ID)
	}
	harness.CallCluster[any](t, c, 409, "POST", n3.URL+"/v1/rooms/resumed/recordings")
	stop(first["resumed"])
	await("resumed", "the first id stops it", fixture.AllEnded)

	stop(first["stopped-after"])
	publish(n2, "stopped-before")
	publish(n2, "stopped-after")
	for room := range first {
		if got := record(room); got.Resumes != "" {
			t.Errorf("%s: a stopped recording was resumed: %+v", room, got)
		}
	}

	n1.Start()
	list := await("resumed", "n1 finishes its part", func(list []fixture.RecordingJSON) bool { return len(list) == 3 && fixture.AllEnded(list[:2]) })
	if !list[0].Interrupted || list[1].State != recording.Ready || list[1].Complete {
		t.Errorf("got %+v, want an interrupted and an incomplete recording", list[:2])
	}

	gatewaytest.Eventually(t, "the interrupted recording is deleted", func() bool {
		status, _, err := c.Ask(t.Context(), "DELETE", n3.URL+"/v1/recordings/"+deleted, "")
		return err == nil && status == 204
	})
	publish(n2, "deleted")
	if got := record("deleted"); got.Resumes != "" {
		t.Errorf("a deleted recording was resumed: %+v", got)
	}
}

// withStore starts an S3 server and returns the option that uses it.
func withStore(t *testing.T) (*storetest.Server, func(*gateway.Config)) {
	t.Helper()
	s3 := storetest.Start(t)
	t.Setenv("AWS_ACCESS_KEY_ID", s3.AccessKey)
	t.Setenv("AWS_SECRET_ACCESS_KEY", s3.SecretKey)
	return s3, func(c *gateway.Config) { c.RecordStore = s3.URL }
}

func allStored(count int) func([]fixture.RecordingJSON) bool {
	return func(list []fixture.RecordingJSON) bool {
		return len(list) == count && !slices.ContainsFunc(list, func(r fixture.RecordingJSON) bool { return r.State != recording.Stored })
	}
}

func TestE2EStoredRecordingOutlivesItsNode(t *testing.T) {
	s3, useStore := withStore(t)
	dirs, keys := map[string]string{"n1": t.TempDir(), "n2": t.TempDir()}, filepath.Join(t.TempDir(), "keys")
	fixture.WriteFile(t, keys, "record-key-1 * record,admin\nrecord-key-2 other record\n")
	var ids []string
	for i, name := range []string{"n2", "n2", "n1", "n2", "n2"} {
		ids = append(ids, fixture.SeedRecording(t, dirs[name], name, i))
	}
	nodes := fixture.StartNodes(t, 2, useStore, func(c *gateway.Config) { c.RecordDir, c.AuthTokenFile = dirs[c.Node], keys })
	a := fixture.RecordingClient{T: t, Node: nodes[0], Token: "record-key-1"}
	a.Await("all are stored", allStored(5))
	if err := nodes[1].Stop(); err != nil {
		t.Fatal(err)
	}
	// deleteOldest uses the oldest recording in every way, and then deletes it.
	deleteOldest := func(a fixture.RecordingClient) {
		t.Helper()
		url := "/v1/recordings/" + ids[0]
		signed := strings.TrimPrefix(fixture.Decode[fixture.RecordingJSON](t, a.Do(200, "GET", url, "")).Parts[0].URL, a.Node.URL())
		if got := (fixture.RecordingClient{T: t, Node: a.Node, Token: ""}).Do(206, "GET", signed, "", "Range", "bytes=4-").Body; got != fixture.SeededMedia[4:] {
			t.Errorf("got %q, want %q", got, fixture.SeededMedia[4:])
		}
		gatewaytest.Eventually(t, "all are listed in order", func() bool { return slices.Equal(a.IDs(), ids) })
		fixture.RecordingClient{T: t, Node: a.Node, Token: "record-key-2"}.Do(404, "DELETE", url, "")
		a.Do(200, "POST", url+"/stop", "")
		a.Do(204, "DELETE", url, "")
		a.Do(404, "GET", url, "")
		ids = ids[1:]
		if len(s3.Objects()) < 2*len(ids) || slices.Contains(s3.Objects(), "demo/"+filepath.Base(url)+"/0.mp4") {
			t.Errorf("the store has %v after the deletion of %s", s3.Objects(), url)
		}
	}
	a.AwaitDead("n2")
	deleteOldest(a)
	a.Do(204, "DELETE", "/v1/nodes/n2", "")
	deleteOldest(a)

	s3.Down()
	a.Do(503, "GET", "/v1/recordings/"+ids[1], "")
	if got := a.Page(""); len(got.Items) != 1 || !slices.Equal(got.Unreachable, []string{"(store)"}) {
		t.Errorf("got %+v, want the node's own recording and the store unreachable", got)
	}
	s3.Up()

	// The old disk brings no deleted recording back.
	fixture.RecordingClient{T: t, Node: fixture.Start(t, useStore, func(c *gateway.Config) { c.RecordDir = dirs["n2"] }), Token: ""}.Await("three are left", allStored(3))
	if left, err := recording.Read(dirs["n2"]); err != nil || len(left) != 4 {
		t.Errorf("got %d manifests (%v), want all 4 left on the disk", len(left), err)
	}
	// An empty disk needs only the store.
	deleteOldest(fixture.RecordingClient{T: t, Node: fixture.Start(t, useStore, func(c *gateway.Config) { c.AuthTokenFile = keys }), Token: a.Token})
}

// seedRecent seeds a recording of n2 that has ended ten minutes ago. With only much older ones, a node
// distrusts its clock for an hour.
func seedRecent(t *testing.T, dir string, n int) string {
	t.Helper()
	id := fixture.SeedRecording(t, dir, "n2", n)
	path := filepath.Join(dir, id, "recording.json")
	manifest, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	recent := time.Now().Add(-10 * time.Minute).UTC().Format(time.RFC3339)
	fixture.WriteFile(t, path, regexp.MustCompile(`2020-[^"]+`).ReplaceAllString(string(manifest), recent))
	return id
}

func TestE2ERetentionCoversRemovedNode(t *testing.T) {
	s3, useStore := withStore(t)
	dir := t.TempDir()
	kept := seedRecent(t, dir, 0)
	nodes := fixture.StartNodes(t, 2, useStore, func(c *gateway.Config) {
		if c.Node == "n1" {
			c.RecordKeep = time.Second
		} else {
			c.RecordDir = dir
		}
	})
	a := fixture.RecordingClient{T: t, Node: nodes[0], Token: ""}
	a.Await("it is stored", allStored(1))

	// n2 also uploaded a recording with a retention limit, and was refused its deletion.
	s3.Inject(func(r storetest.Request) storetest.Fault {
		if r.Op == storetest.DeleteObject {
			return storetest.Deny
		}
		return storetest.Pass
	})
	otherDir := t.TempDir()
	expired := seedRecent(t, otherDir, 1)
	uploader := fixture.Start(t, useStore, func(c *gateway.Config) { c.RecordDir, c.RecordKeep = otherDir, time.Minute })
	fixture.RecordingClient{T: t, Node: uploader, Token: ""}.Await("both are stored", allStored(2))
	if err := errors.Join(uploader.Stop(), nodes[1].Stop()); err != nil {
		t.Fatal(err)
	}
	a.AwaitDead("n2")
	a.Do(204, "DELETE", "/v1/nodes/n2", "")
	s3.Inject(nil)
	gatewaytest.Eventually(t, "the expired recording is deleted", func() bool {
		return !slices.ContainsFunc(s3.Objects(), func(key string) bool { return strings.Contains(key, expired) })
	})
	a.Do(200, "GET", "/v1/recordings/"+kept+"/file", "")
}
