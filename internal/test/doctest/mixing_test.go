//go:build e2e && long && linux

package doctest

import (
	"strings"
	"testing"
)

func TestManualBroadcast(t *testing.T) {
	p := openPage(t, "docs/broadcast.md", "A first broadcast", "Choose the program", "Take the audio from another publication", "Backup publisher")
	p.node("sluice")
	p.run("rooms create")
	p.run("--program stage")
	p.run("--program-audio")
	p.run("--backup")
	p.awaitBody(local+"/v1/rooms/show", "", `"program_audio":"commentary"`)
}

func TestManualMixing(t *testing.T) {
	p := openPage(t, "docs/broadcast.md", "Mix several publications", "Thumbnails")
	p.node("sluice")
	p.run("rooms create")
	p.start("for source in")
	const status = local + "/v1/rooms/show/mix"
	p.poll(status, "", "a mix of four tracks", func(body string) bool { return strings.Count(body, `"running"`) == 5 })
	p.awaitBody(local+"/v1/rooms/show/publications/mix", "", `"program":true`)
	p.run("rooms update")
	p.awaitBody(status, "", `"sources":[{"name":"smptebars"`)
	p.run("show/mix", `"state":"running"`)
	p.run("thumbnail.jpg")
	p.sh("ffprobe thumbnail.jpg 2>&1", "mjpeg", "320x180")
	p.sh("sluice rooms update show --reset mix")
	p.awaitBody(status, "", `"state":"off"`)
}
