//go:build e2e && linux

package doctest

import (
	"strings"
	"testing"
)

func TestManualEncoders(t *testing.T) {
	p := openPage(t, "docs/encoders.md")
	p.sh("ffmpeg -f lavfi -i testsrc2=size=160x90:rate=30:duration=2 -f lavfi -i sine=duration=2 -c:v libx264 -c:a aac input.mp4")
	key := p.initialize()
	p.serveWith("srt")
	p.run("keys create")
	rtmp, srt := p.take("sh", "rtmp://"), p.take("sh", "srt://")
	for _, c := range []struct{ command, publication string }{
		{rtmp, "main"},
		{strings.Replace(rtmp, "/demo/", "/demo/path/", 1), "path"},
		{strings.Replace(rtmp, "/demo/", "/demo/query?token=", 1), "query"},
		{srt, "main"},
	} {
		ffmpeg := p.spawn(debianFFmpeg + c.command)
		p.awaitLive(demo, key, "H264", "opus")
		p.awaitBody(demo+"/publications", key, `"`+c.publication+`"`)
		ffmpeg.stop()
		p.awaitBody(demo+"/sessions", key, `"items":[]`)
	}
	p.run("--reconnect-window", "reconnect-window  5m")
}
