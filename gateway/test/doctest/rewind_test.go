//go:build e2e && long && linux

package doctest

import "testing"

func TestManualRewind(t *testing.T) {
	p := openPage(t, "docs/rewind.md")
	key := p.startSecured()
	p.publishRTMP("show", p.run("--dvr 2h"), key)
	p.awaitBody(local+"/dvr/show/index.m3u8", "", "#EXTM3U")
	p.run("dvr list", "public")
	p.run("dvr clip")
	p.sh("ffprobe clip.mp4 2>&1", "Video: h264", "Audio: aac")
	p.run("dvr erase")
}
