//go:build e2e && long && linux

package recording_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/internal/room/share"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/gateway/test/inspect"
	"github.com/sluicemedia/sluice/internal/base/objectstore/storetest"
	"github.com/sluicemedia/sluice/internal/test/realtime"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/simstore"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

const backupInterval, recoveryLimit = 10 * time.Second, 16 * time.Minute

// withBackup starts an S3 server for virtual time, and returns the option that backs up to it.
func withBackup(t *testing.T) (*simstore.Server, func(*gateway.Config)) {
	t.Helper()
	s3 := simstore.Start(t)
	t.Setenv("AWS_ACCESS_KEY_ID", s3.AccessKey)
	t.Setenv("AWS_SECRET_ACCESS_KEY", s3.SecretKey)
	return s3, func(c *gateway.Config) {
		c.RecordStore, c.RecordRegion, c.RecordBackup = s3.URL, "us-east-1", backupInterval
	}
}

// TestE2ERecordingOutlivesItsDisk kills the leader of three nodes while it makes a shared
// recording, just before a backup is due. The store is real, and the time is virtual.
func TestE2ERecordingOutlivesItsDisk(t *testing.T) {
	s3, useBackup := withBackup(t)
	clip := recordingtest.Video(t, "H264", recordingtest.Small)
	sim.Run(t, func(t *testing.T) {
		disks := map[string]string{}
		nodes := fixture.StartNodes(t, 3, fixture.WithRecording, fixture.WithKeys(t), useBackup, func(c *gateway.Config) { disks[c.Node] = c.Data })
		owner, ann := nodes[0], nodes[1].User(t, "ann")
		testwait.Eventually(t, "all nodes vote", func() bool { return len(owner.Registry().Status().Voters) == len(nodes) })
		camera := &recordingtest.Sender{Clip: clip}
		publisher := gatewaytest.PublishClips(t, owner.URL()+"/whip/demo", gatewaytest.Way{Token: fixture.Mint(t, fixture.ClaimsWith("ann", "demo", auth.Publish))}, camera)
		fixture.WaitPublications(t, owner, "demo", 1)
		a := fixture.RecordingClient{T: t, Node: nodes[2], Token: "record-key-1"}
		lost := fixture.Decode[fixture.RecordingJSON](t, a.Do(201, "POST", fixture.DemoRecordings, `{"share":true}`)).ID
		time.Sleep(4*backupInterval - 100*time.Millisecond)

		killed, sent := time.Now(), camera.Sent()
		s3.Fail(simstore.Any) // nothing that the node does while it stops may reach the store
		inspect.Of(owner.Gateway).Host().Crash()
		publisher.Close()
		if err := owner.Stop(); err != nil {
			t.Fatal(err)
		}
		if err := os.RemoveAll(disks["n1"]); err != nil {
			t.Fatal(err)
		}
		s3.Fail(nil)

		for len(s3.Objects("recording.json")) == 0 || len(s3.Objects("spool-")) > 0 {
			if time.Since(killed) > recoveryLimit {
				t.Fatalf("got the objects %v, want a recording and no chunks within %v", s3.Objects(""), recoveryLimit)
			}
			time.Sleep(5 * time.Second)
		}
		took, r := time.Since(killed), a.Await("the recording is stored", allStored(1))[0]
		file := filepath.Join(s3.Dir, "demo", r.ID, r.Parts[0].File)
		if _, err := recording.Verify(file, ""); err != nil || r.Recovers != lost {
			t.Fatalf("got %+v, %v, want it to recover %s and to verify", r, err, lost)
		}
		loss := time.Duration(sent-recordingtest.Decode(t, file)[0]) * time.Second / 30
		t.Logf("stored %v after the kill; it lacks %v of %d frames", took.Round(time.Second), loss, sent)
		if loss > backupInterval+2*time.Second {
			t.Errorf("got a loss of %v, want at most the interval and 2 s", loss)
		}

		list := fixture.Decode[struct{ Items []share.Recording }](t, ann.Request("", "GET", "/v1/me/recordings", "")).Items
		if len(list) != 1 || list[0].ID != r.ID {
			t.Fatalf("the participant got %+v, want %s", list, r.ID)
		}
		url := fixture.Decode[struct{ Parts []struct{ URL string } }](t, ann.Request("", "GET", "/v1/me/recordings/"+r.ID, "")).Parts[0].URL
		if got := (fixture.RecordingClient{T: t, Node: ann.Node}).Do(200, "GET", url[strings.Index(url, "/v1/"):], "").Body; int64(len(got)) != r.Parts[0].Bytes {
			t.Errorf("the participant got %d bytes, want %d", len(got), r.Parts[0].Bytes)
		}
	})
}

// The follower cannot upload its recording, so the leader sees an old backup without a manifest.
func TestE2EBackupOfALiveNodeIsNotRecovered(t *testing.T) {
	s3, useBackup := withBackup(t)
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 2, fixture.WithRecording, useBackup)
		a := fixture.RecordingClient{T: t, Node: nodes[1]}
		publisher := gatewaytest.PublishClips(t, a.Node.URL()+"/whip/demo", gatewaytest.Way{}, &recordingtest.Sender{Clip: recordingtest.FakeAudio()})
		fixture.WaitPublications(t, a.Node, "demo", 1)
		id := fixture.Decode[fixture.RecordingJSON](t, a.Do(201, "POST", fixture.DemoRecordings, "")).ID
		time.Sleep(2 * backupInterval)
		s3.Fail(func(r storetest.Request) bool { return r.Op == storetest.PutObject })
		a.Do(200, "POST", "/v1/recordings/"+id+"/stop", "")
		publisher.Close()
		time.Sleep(recoveryLimit)
		if got := a.Page("").Items; len(got) != 1 || !slices.Equal(got[0].Nodes, []string{"n2"}) || len(s3.Objects("spool-")) == 0 {
			t.Errorf("got %+v and the objects %v, want only the follower's recording, and its chunks", got, s3.Objects(""))
		}
	})
}

// TestE2EBackupWithAFailingStore keeps the store down, or its uploads waiting, for several
// intervals and until the recording is finished.
func TestE2EBackupWithAFailingStore(t *testing.T) {
	const interval, lag = 2 * time.Second, "sluice_recordings_backup_lag_seconds"
	clip := recordingtest.Video(t, "H264", recordingtest.Small)
	for name, begin := range map[string]func(*storetest.Server) (end func()){
		"down": func(s3 *storetest.Server) func() { s3.Down(); return s3.Up },
		"slow": func(s3 *storetest.Server) func() {
			proceed := make(chan struct{})
			s3.Inject(func(storetest.Request) storetest.Fault { <-proceed; return storetest.Pass })
			return sync.OnceFunc(func() { close(proceed) })
		},
	} {
		t.Run(name, func(t *testing.T) {
			s3, useStore := withStore(t)
			isChunk := func(key string) bool { return strings.HasSuffix(key, ".tar") }
			n := fixture.Start(t, fixture.WithRecording, useStore, func(c *gateway.Config) { c.RecordBackup = interval })
			sender, machine := &recordingtest.Sender{Clip: clip}, realtime.Watch(t)
			gatewaytest.PublishClips(t, harness.RecordRoom(t, n.URL(), "demo"), gatewaytest.Way{}, sender)
			testwait.Eventually(t, "a chunk is stored", func() bool { return slices.ContainsFunc(s3.Objects(), isChunk) })
			viewer := gatewaytest.ViewPackets(t, n.URL(), "demo", fixture.CodecNamed(t, "H264"))
			fixture.LadderAwaitFrames(t, viewer, 60) // the viewer is past the keyframe cache
			stopViewing := followFrames(t, viewer, sender)

			end := begin(s3)
			defer end()
			testwait.Eventually(t, "the backup is four intervals behind", func() bool { return fixture.HLSMetric(n.Metrics(t), lag) > 4*interval.Seconds() })
			missing, _ := stopViewing()
			harness.Request(t, 200, "POST", n.URL()+"/v1/recordings/"+harness.RecordingsOf(t, n.URL(), "demo")[0].ID+"/stop", "")
			r := harness.AwaitRecording(t, n.URL(), "demo", recording.Uploading)
			harness.DecodeRecording(t, r)
			t.Logf("the viewer lacks %d frames; the recording has %d, with the gaps %v", missing, r.Parts[0].Tracks[0].Frames, r.Parts[0].Missing)
			if missing > 0 || !r.Complete {
				machine.Errorf("the viewer lacks %d frames, and the recording has the gaps %v", missing, r.Parts[0].Missing)
			}

			end()
			harness.AwaitRecording(t, n.URL(), "demo", recording.Stored)
			testwait.Eventually(t, "no chunk remains", func() bool { return !slices.ContainsFunc(s3.Objects(), isChunk) })
		})
	}
}
