//go:build e2e && long && bench && linux

package transcode_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/realtime"
)

// reportViewing watches pages for 10 s, as observeLadder does.
func reportViewing(t *testing.T, pages map[int]*gatewaytest.Page) {
	t.Helper()
	harness.Pause(t, ladderSettle)
	for width, v := range observeLadder(t, 10*time.Second, pages) {
		name := fmt.Sprintf("width %d: ", width)
		realtime.AtLeast(t, name+"frames decoded a second", v.rate, 27)
		realtime.AtLeast(t, name+"different pictures shown", v.pictures, 100)
		realtime.AtMost(t, name+"frames of another width", v.otherWidth, 0)
		realtime.AtMost(t, name+"longest freeze", v.freeze, 700*time.Millisecond)
	}
}

// reportDropped reports whether the transcoder has kept up.
func reportDropped(t *testing.T, node *gatewaytest.Binary) {
	t.Helper()
	realtime.AtMost(t, "frames that were not transcoded", harness.Metric(t, node, "sluice_transcode_dropped_frames_total"), 0)
}

// The older ffmpeg is the slower one, because it decodes and encodes in one thread.
func TestE2ETranscodeFigures(t *testing.T) {
	program := gatewaytest.FFmpegs(t)[0]
	t.Run("WeakLink", func(t *testing.T) {
		node, weak, strong := watchOverWeakLink(t, harness.LadderFile(t, "1280x720", 2500), 1280, ladderFlags(program))
		reportViewing(t, map[int]*gatewaytest.Page{320: weak, 1280: strong})
		reportDropped(t, node)
	})
	t.Run("Firefox", func(t *testing.T) {
		reportViewing(t, map[int]*gatewaytest.Page{640: watchInFirefox(t, program, harness.LadderFile(t, "640x360", 800), 640)})
	})
	t.Run("BFrames", func(t *testing.T) {
		node, page := watchBFrames(t, program, "640x360", "800k")
		reportViewing(t, map[int]*gatewaytest.Page{640: page})
		reportDropped(t, node)
	})
	t.Run("KilledAndStopped", func(t *testing.T) {
		killed, stopped := newLadderLab(t, program, "640x360", "800k").killAndStop()
		realtime.AtMost(t, "the rung's return after SIGKILL", killed, 5*time.Second)
		realtime.AtMost(t, "the rung's return after SIGSTOP", stopped, 8*time.Second)
	})
	t.Run("EdgeAndMove", func(t *testing.T) {
		realtime.AtMost(t, "the rung's pause during a move", moveTranscodedRoom(t, "320x180", "200k"), 5*time.Second)
	})
}

// Each fault has the version of ffmpeg that it lacks in TestE2EWorkerFailure.
func TestE2EWorkerFailureFigures(t *testing.T) {
	for i, fault := range workerFaults {
		t.Run(fault.name, func(t *testing.T) {
			pause := startWorkersBed(t, gatewaytest.FFmpegs(t)[(i+1)%2], "320x180").breakWorker(fault)
			realtime.AtMost(t, "the viewer's longest pause", pause, fault.limit)
		})
	}
}
