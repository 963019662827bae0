//go:build e2e && long && linux

package rewind_test

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/realtime"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// A publisher of Opus replaces one of AAC, which begins another span. The page plays from one into the other.
func TestE2EOriginalOpusPlays(t *testing.T) {
	const first = 1000
	s := startShow(t, `"public":true`)
	stop := s.publish(first)
	s.awaitStored(1, 5*time.Second)
	stop()
	encoder := s.Publish("main", gatewaytest.FFmpegOptions{Size: "416x234", FPS: fps, GOP: fps, Bitrate: "300k", Barcode: true})
	s.awaitStored(2, 11*time.Second)
	s.end(2, func() { _ = encoder.Stop() })
	spans := s.awaitSpans(2, "both spans", func(span) bool { return true })

	p := s.watch("/play/show?from=" + rfc3339(spans[0].From))
	p.Until(fmt.Sprintf(`%s >= %d`, lastFrame, first))
	p.Until(fmt.Sprintf(`%[1]s > %[2]d && %[1]s < %[3]d`, lastFrame, fps, first))
	p.Until(fmt.Sprintf(`q('#video').webkitAudioDecodedByteCount > %v`, p.Number(`q('#video').webkitAudioDecodedByteCount`)+10_000))
	harness.CheckNoPageErrors(t, p.Page)
	p.Close()

	for _, name := range []string{"vlc", "mpv"} {
		player := s.startDesktopPlayer(name, "/dvr/show/index.m3u8?from="+rfc3339(spans[1].From)+"&to=now")
		player.awaitFrame(5 * fps)
		player.awaitSound()
	}
}

// The same flashes and beeps are stored with Opus from WHIP, and as the control with AAC from RTMP.
func TestE2EControlOriginalOpusIsInSync(t *testing.T) {
	const marks, margin = 3, 35 * time.Millisecond // the margin is one frame
	s := startShow(t, `"public":true`)
	var room struct{ URLs struct{ RTMP string } }
	s.get("/v1/rooms/show", &room)
	s.end(1, func() { s.sendMarks("libopus", "-authorization publish-key -f whip "+s.URL+"/whip/show") })
	s.end(2, func() { s.sendMarks("aac", "-f flv "+room.URLs.RTMP+"?token=publish-key") })
	var queries [2]string
	for side, stored := range s.awaitSpans(2, "both spans", func(span) bool { return true }) {
		queries[side] = "?from=" + rfc3339(stored.From) + "&to=" + rfc3339(stored.To)
	}

	for side, query := range queries {
		offsets := recordingtest.Offsets(t, s.URL+"/dvr/show/index.m3u8"+query)
		t.Logf("ffmpeg, span %d: the sound is late by %v", side+1, offsets)
		if len(offsets) < marks || harness.Percentile(offsets, 50).Abs() > margin {
			t.Errorf("ffmpeg, span %d: want at least %d offsets, with a median within %v", side+1, marks, margin)
		}
	}

	var late, early [2][]time.Duration // both lack the delay of the browser's audio output
	for pair := range realtime.Pairs {
		for _, side := range []int{pair % 2, 1 - pair%2} {
			p := s.Watch("/embed/show"+queries[side]+"&muted=0", gatewaytest.PageOptions{Light: true})
			p.Until(`q('#video').getVideoPlaybackQuality().totalVideoFrames > 5 && q('#video').currentSrc.startsWith('blob:')`)
			harness.WatchMarks(p.Page)
			offsets := harness.AwaitMarkOffsets(t, p.Page, time.Now(), marks)
			t.Logf("hls.js, span %d: the sound is late by %v", side+1, offsets)
			median := harness.Percentile(offsets, 50)
			late[side], early[side] = append(late[side], median), append(early[side], -median)
			harness.CheckNoPageErrors(t, p.Page)
			p.Close()
		}
	}
	realtime.Compare(t, "sound after the picture in hls.js", late[0], late[1], margin)
	realtime.Compare(t, "sound before the picture in hls.js", early[0], early[1], margin)
}

// sendMarks publishes twelve seconds with a flash and a beep in each, given ffmpeg's audio encoder and output.
func (s show) sendMarks(codec, output string) {
	s.t.Helper()
	const inputs = "-f lavfi -i color=s=160x90:r=30,drawbox=c=white:t=fill:enable='between(mod(n,30),15,17)' " +
		"-f lavfi -i aevalsrc='0.8*sin(2*PI*1000*t)*between(mod(t,1),0.5,0.6)':s=48000 "
	file := filepath.Join(s.t.TempDir(), "marks.mkv")
	harness.FFmpeg(s.t, append(strings.Fields(inputs+"-t 12 -c:v libx264 -profile:v baseline -pix_fmt yuv420p -g 30 -ac 2 -c:a "+codec), file)...)
	args := append([]string{"-nostdin", "-v", "warning", "-re", "-i", file, "-c", "copy"}, strings.Fields(output)...)
	encoder := gatewaytest.StartProcess(s.t, "ffmpeg", exec.Command(gatewaytest.Tool(s.t, "ffmpeg"), args...), nil)
	testwait.Eventually(s.t, "the end of the encoder", func() bool { return !encoder.Running() })
	if err := encoder.Err(); err != nil {
		s.t.Fatal(err)
	}
}
