//go:build e2e && linux

package doctest

import (
	"regexp"
	"syscall"
	"testing"

	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func TestManualOBS(t *testing.T) {
	p := openPage(t, "docs/obs.md")
	p.startSecured()
	key := regexp.MustCompile(`sluicekey_demo_[\w-]+`).FindString(p.run("keys create"))
	p.offer(201, local+"/whip/demo", key)
	p.offer(201, local+"/whip/demo/stage", key)
	p.offer(403, local+"/whip/other", key)
	p.offer(401, local+"/whip/demo", "")
}

func TestManualFFmpeg(t *testing.T) {
	p := openPage(t, "docs/ffmpeg.md")
	// Like most files, input.mp4 has B-frames and AAC, so it cannot be sent as it is.
	p.sh(`cp "$TESTDATA/camera.py" .
		ffmpeg -f lavfi -i testsrc2=size=160x90:rate=30:duration=2 -f lavfi -i sine=duration=2 -c:v libx264 -c:a aac input.mp4
		ffmpeg -i input.mp4 -c:v libx264 -bf 0 -c:a copy ready.mp4`)
	camera := p.spawn("python3 camera.py")
	key := p.initialize()
	node := p.node(serveConfig)
	p.run("-muxers", "WHIP")
	p.run("ffprobe", regexp.QuoteMeta(p.take("text", "codec_name")))
	camera.await("listening", blockTimeout)

	// Each command gets its own room, and must outlast the two seconds of its file.
	publishers := map[string]*terminal{}
	for _, c := range []struct{ room, part string }{{"file", "-i input.mp4"}, {"copy", "-i ready.mp4"}, {"rtsp", "rtsp://"}, {"fifo", "-f fifo"}} {
		publishers[c.room] = p.spawn("url=${url/demo/" + c.room + "}\n" + p.take("sh", c.part))
	}
	for room, ffmpeg := range publishers {
		ffmpeg.await(`time=00:00:(0[4-9]|[1-5])`, testwait.HangGuard)
		p.awaitLive(local+"/v1/rooms/"+room, key, "H264", "opus")
		ffmpeg.stop()
	}
	publishers["file"].expect("Failed to dispose resource, ret=-5") // as the page says
	camera.stop()

	p.start("while sleep")
	p.awaitLive(demo, key, "H264", "opus")
	node.stop()
	p.node(serveConfig)
	p.awaitLive(demo, key, "H264", "opus")
}

func TestManualGStreamer(t *testing.T) {
	p := openPage(t, "docs/gstreamer.md")
	p.skip("whipclientsink", "Debian does not package gst-plugins-rs")
	p.skip("whepclientsrc", "Debian does not package gst-plugins-rs")
	key := p.initialize()
	p.serveWith("media")

	vp8 := p.start("vp8enc")
	p.awaitLive(local+"/v1/rooms/vp8", key, "VP8")
	// whip-client sends its DELETE inside its handler for SIGTERM and SIGINT, where it can deadlock.
	vp8.signal(syscall.SIGKILL)
	p.start("x264enc")
	p.awaitLive(demo, key, "H264", "opus")

	p.save("python", "webrtcbin", "play.py")
	player := p.start("play.py")
	p.awaitBody(demo, key, `"viewers":1`)
	testwait.Eventually(t, "ten distinct decoded frames", func() bool {
		return p.value(`sleep 0.2; { md5sum frame-*.jpg || true; } 2>/dev/null | cut -c-32 | sort -u | sed -n '10s/.*/yes/p'`) == "yes"
	})
	player.signal(syscall.SIGINT)
	p.awaitBody(demo+"/sessions?state=ended", key, `"cause":"deleted"`)
}
