//go:build e2e && long && linux

package doctest

import "testing"

func TestManualRTSP(t *testing.T) {
	p := openPage(t, "docs/rtsp.md")
	p.serve("--rtsp")
	p.run(`"rtsp":true`, `"rtsp":"rtsp://127.0.0.1:8554/show"`)
	p.publish(local, "show", "none")
	p.run("show.mkv")
	p.sh("ffprobe show.mkv 2>&1", "Video: h264", "Audio: opus")
}
