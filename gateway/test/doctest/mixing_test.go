//go:build e2e && long && linux

package doctest

import (
	"strings"
	"testing"
)

func TestManualBroadcast(t *testing.T) {
	p := openPage(t, "docs/broadcast.md", "A first broadcast", "Choose the program feed", "Take the audio from another publication", "Backup publisher", "Thumbnails")
	key := p.startSecured()
	p.publishRTMP("show", p.run("rooms create"), key)
	p.run("thumbnail.jpg")
	p.sh("ffprobe thumbnail.jpg 2>&1", "mjpeg")
	p.run("--program stage")
	p.run("--program-audio")
	p.run("--backup")
	p.awaitBody(local+"/v1/rooms/show", key, `"program_audio":"commentary"`)
}

func TestManualMixing(t *testing.T) {
	p := openPage(t, "docs/mixing.md")
	key := p.startSecured()
	p.run("rooms create")
	p.spawn("PATH=" + systemPath + ":$PATH\n" + p.take("sh", "for source in")) // Debian's ffmpeg
	const status = local + "/v1/rooms/show/mix"
	p.poll(status, key, "a mix of four tracks", func(body string) bool { return strings.Count(body, `"running"`) == 5 })
	p.awaitBody(local+"/v1/rooms/show/publications/mix", key, `"program":true`)
	p.run("rooms update")
	p.awaitBody(status, key, `"sources":[{"name":"smptebars"`)
	p.run("show/mix", `"state":"running"`)
	p.sh("sluice rooms update show --reset mix")
	p.awaitBody(status, key, `"state":"off"`)
}
