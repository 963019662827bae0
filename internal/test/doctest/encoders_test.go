//go:build e2e && linux

package doctest

import (
	"strings"
	"testing"
)

func TestManualEncoders(t *testing.T) {
	p := openPage(t, "docs/encoders.md")
	p.sh("ffmpeg -f lavfi -i testsrc2=size=160x90:rate=30:duration=2 -f lavfi -i sine=duration=2 -c:v libx264 -c:a aac input.mp4")
	p.serve("--srt")
	rtmp, srt := p.take("sh", "rtmp://"), p.take("sh", "srt://")
	for _, c := range []struct{ command, room, rest, publication string }{
		{rtmp, "plain", "", "main"},
		{rtmp, "path", "/stage/key", "stage"},
		{rtmp, "query", "/stage?token=key", "stage"},
		{srt, "srt", "", "main"},
	} {
		ffmpeg, room := p.spawn(debianFFmpeg+strings.Replace(c.command, "demo", c.room+c.rest, 1)), local+"/v1/rooms/"+c.room
		p.awaitLive(room, "", "H264", "opus")
		p.awaitBody(room+"/publications", "", `"`+c.publication+`"`)
		ffmpeg.stop()
	}
}
