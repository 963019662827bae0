//go:build e2e && long && linux

package doctest

import "testing"

func TestManualRTSP(t *testing.T) {
	p := openPage(t, "docs/rtsp.md")
	key := p.initialize()
	p.serveWith("rtsp")
	p.publishRTMP("show", p.run("--rtsp"), key)
	p.sh("sluice rooms show show --json | jq -r .urls.rtsp", "rtsp://127.0.0.1:8554/show")
	p.run("show.mkv")
	p.sh("ffprobe show.mkv 2>&1", "Video: h264", "Audio: opus")
}
