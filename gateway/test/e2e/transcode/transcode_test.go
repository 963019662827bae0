//go:build e2e && linux

package transcode_test

import (
	"bytes"
	"net/http"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// ladderLab is a recorded room with a 10 s keyframe interval, and a viewer of its source.
type ladderLab struct {
	fixture.LadderRoom
	node   *gatewaytest.Binary
	source *recordingtest.Sender
	// finish checks that the viewer and the recording have every frame of the source.
	finish func()
}

func newLadderLab(t *testing.T, program, size, rate string, flags ...string) ladderLab {
	t.Helper()
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: slices.Concat(harness.RecordFlags, []string{"--turn", "off", "--ffmpeg", program, "--transcode-slots", "2"}, flags)})
	l := ladderLab{LadderRoom: fixture.NewLadderRoom(t, http.DefaultClient, node.URL, "demo", `,"record":"auto"`), node: node}
	sender, frame := harness.LadderSender(t, size, rate, "10", "")
	l.source = sender
	gatewaytest.PublishClips(t, l.WHIP(), gatewaytest.Way{}, sender)
	testwait.Eventually(t, "the rates are known", func() bool { return sender.Sent() > 45 })
	l.Await("idle", "")
	if len(node.Transcoders()) > 0 {
		t.Error("got a transcoder for a room that is only recorded")
	}
	viewer, stop := gatewaytest.ViewPackets(t, node.URL, "demo", fixture.CodecNamed(t, "H264")), make(chan struct{})
	var watching sync.WaitGroup
	var frames int
	watching.Go(func() { frames = ladderFollowSource(t, viewer, frame, stop) })
	wait := sync.OnceFunc(func() { close(stop); watching.Wait() })
	t.Cleanup(wait)
	l.finish = func() {
		t.Helper()
		wait()
		r := harness.StopRecording(t, node.URL, "demo")
		harness.DecodeRecording(t, r)
		t.Logf("the source's viewer got %d frames; the recording has %d", frames, r.Parts[0].Tracks[0].Frames)
		if frames == 0 || !r.Complete || len(r.Parts[0].Tracks) != 1 {
			t.Errorf("want frames, and a complete recording of the source alone: %+v", r)
		}
	}
	return l
}

// ladderFollowSource checks that a viewer gets consecutive frames of a 10 s clip, until stop.
func ladderFollowSource(t *testing.T, v *gatewaytest.PacketViewer, frame func(int) []byte, stop <-chan struct{}) (frames int) {
	t.Helper()
	for {
		select {
		case <-stop:
			return frames
		case p := <-v.Packets:
			if !p.Marker {
				continue
			}
			if !bytes.HasSuffix(frame(frames), p.Payload[min(2, len(p.Payload)):]) {
				t.Errorf("the viewer's frame %d is not the source's", frames)
				return frames
			}
			frames++
		}
	}
}

// transcoder returns the job for a codec, which is "ivf" for VP8 and "flv" for H264.
func (l ladderLab) transcoder(format string) (found gatewaytest.Transcoder) {
	l.T.Helper()
	testwait.Eventually(l.T, "one transcoder writes "+format, func() bool {
		list := slices.DeleteFunc(l.node.Transcoders(), func(c gatewaytest.Transcoder) bool { return !slices.Contains(c.Args, format) })
		if len(list) == 1 {
			found = list[0]
		}
		return len(list) == 1
	})
	return found
}

// interrupt signals the VP8 transcoder, and returns how long it takes until the viewer has
// frames from its successor.
func (l ladderLab) interrupt(viewer *gatewaytest.PacketViewer, signal syscall.Signal) time.Duration {
	l.T.Helper()
	old, since := l.transcoder("ivf"), time.Now()
	if err := syscall.Kill(old.PID, signal); err != nil {
		l.T.Fatal(err)
	}
	// The node forwards what the old one has written before it starts another.
	testwait.Eventually(l.T, "the transcoder is replaced", func() bool { return l.transcoder("ivf").PID != old.PID })
	for len(viewer.Packets) > 0 {
		<-viewer.Packets
	}
	_, back := fixture.LadderAwaitFrames(l.T, viewer, 4) // the last frames of the old one may still arrive
	return back.Sub(since).Round(time.Millisecond)
}

// A viewer without H264 gets VP8, also after ffmpeg is killed.
func TestE2ESmokeTranscode(t *testing.T) {
	l := newLadderLab(t, gatewaytest.FFmpegs(t)[0], "160x90", "100k", "--transcode-ladder", "44:30k")
	viewer := gatewaytest.ViewPackets(t, l.Base, "demo", fixture.CodecNamed(t, "VP8"))
	fixture.LadderAwaitFrames(t, viewer, 10)
	l.interrupt(viewer, syscall.SIGKILL)
	testwait.Eventually(t, "the publication lists the rungs", func() bool {
		_, body := l.Send("GET", l.Path()+"/publications/main", "")
		return strings.Contains(body, `"v90"`) && strings.Contains(body, `"t44"`) && strings.Contains(body, `"state":"running"`)
	})
	if metrics := string(harness.Request(t, 200, "GET", "http://"+l.node.Admin+"/metrics", "")); !strings.Contains(metrics, `sluice_transcode_failures_total{reason="failed"} 1`) {
		t.Error("the metrics do not count the killed job")
	}
	l.SetTranscode("off")
	testwait.Eventually(t, "the transcoders have ended", func() bool { return len(l.node.Transcoders()) == 0 })
	l.finish()
}
