//go:build e2e && long && linux

package past_test

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/realtime"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// publishNumbered sends fixture.NumberedVideo at a bit rate.
func publishNumbered(t *testing.T, r room, kbps int) *recordingtest.Sender {
	t.Helper()
	sender := fixture.NumberedVideo(0)
	sender.Clip = recordingtest.FakeVideo("H264", recordingtest.Picture{Kbps: kbps})
	gatewaytest.PublishClips(t, r.URLs["whip"], gatewaytest.Way{}, sender)
	return sender
}

// awaitState keeps the viewers playing until the room's past changes to a state, which is a part
// of the event's JSON.
func awaitState(t *testing.T, log *fixture.SSEStream, viewers *liveViewers, state string) {
	t.Helper()
	const maxFrames = 90 * 30
	for first := viewers.sender.Sent(); viewers.sender.Sent()-first < maxFrames; viewers.catchUp() {
		for len(log.Events) > 0 {
			if e := <-log.Events; e.Kind == string(events.DVRChanged) && strings.Contains(e.Data, state) {
				return
			}
		}
	}
	t.Fatalf("got no %s with %s within %d frames", events.DVRChanged, state, maxFrames)
}

// TestE2EFailingDisk stores onto a disk that fails for a while.
func TestE2EFailingDisk(t *testing.T) {
	for name, c := range map[string]struct {
		kbps         int
		fail, repair func(*gatewaytest.Disk)
	}{
		"full": {1000, (*gatewaytest.Disk).Fill, (*gatewaytest.Disk).Free},
		// Nothing is lost until 32 MiB wait for the disk.
		"hung": {10_000, (*gatewaytest.Disk).Freeze, (*gatewaytest.Disk).Thaw},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			disk := gatewaytest.NewDisk(t, c.kbps/40)
			r := startRoom(t, withDVR, "--ffmpeg", "off", "--dvr-dir", disk.Dir)
			log := fixture.OpenStream(t, fixture.HTTP1.Client(t), r.URL+"/v1/rooms/demo/events")
			machine := realtime.Watch(t)
			viewers := startLiveViewers(t, r, publishNumbered(t, r, c.kbps))
			awaitState(t, log, viewers, `"state":"storing"`)

			c.fail(disk)
			failed := time.Now()
			awaitState(t, log, viewers, `"state":"failing","cause":"disk"`)
			viewers.catchUp()
			c.repair(disk)
			repaired := time.Now()
			awaitState(t, log, viewers, `"state":"storing"`)
			span := r.awaitStored(repaired, time.Second)

			viewers.catchUp()
			if byWebRTC, byHLS := countMissing(viewers.byWebRTC), countMissing(viewers.byHLS); byWebRTC > 0 || byHLS > 0 {
				machine.Errorf("the WebRTC viewer lacks %d frames, and the HLS viewer %d", byWebRTC, byHLS)
			}
			lost := harness.Metric(t, r.Binary, "sluice_dvr_lost_seconds_total")
			t.Logf("the viewers have %d and %d frames; the past lacks %.1f s", len(viewers.byWebRTC), len(viewers.byHLS), lost)
			if !span.From.After(failed) || !span.Open || lost == 0 {
				t.Errorf("got %+v and %v lost seconds, want a loss, and an open span that begins after %v", r.spans(), lost, failed)
			}
			for _, span := range r.spans() {
				if frames := fixture.FrameNumbers(r.get(fixture.DVRClip + span.Query())); countMissing(frames) > 0 {
					machine.Errorf("the clip of %+v lacks %d frames", span, countMissing(frames))
				}
			}
			if err := r.Stop(); err != nil {
				t.Errorf("got %v, want a clean stop", err)
			}
		})
	}
}

// TestE2EStopOnFailingDisk stops a node that has pieces to write and chunks to delete.
func TestE2EStopOnFailingDisk(t *testing.T) {
	t.Parallel()
	for name, fail := range map[string]func(*gatewaytest.Disk){"full": (*gatewaytest.Disk).Fill, "hung": (*gatewaytest.Disk).Freeze} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			disk, data := gatewaytest.NewDisk(t, 32), filepath.Join(t.TempDir(), "data")
			r := startRoom(t, withDVR, "--ffmpeg", "off", "--dvr-dir", disk.Dir, "--dvr-size", "16MiB", "--data", data)
			publishNumbered(t, r, 2000)
			r.awaitStored(time.Time{}, 7*time.Second) // the second piece has closed the first chunk
			fail(disk)
			harness.Request(t, http.StatusNoContent, "DELETE", r.URL+fixture.DVRList, "")
			if err := r.Signal(syscall.SIGTERM); err != nil {
				t.Fatal(err)
			}
			// The kernel keeps a process until its last write has returned, so look for its last step.
			awaitUnlocked(t, filepath.Join(data, "registry", "log.db"))
			disk.Thaw()
			testwait.Eventually(t, "the process has ended", func() bool { return !r.Running() })
			if err := r.Err(); err != nil {
				t.Errorf("got %v, want a clean stop", err)
			}
		})
	}
}

// awaitUnlocked waits until no process has locked a file.
func awaitUnlocked(t *testing.T, path string) {
	t.Helper()
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	testwait.Eventually(t, "the node has closed "+path, func() bool { return syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) == nil })
}
