//go:build e2e && long && linux

package doctest

import "testing"

func TestManualRecording(t *testing.T) {
	p := openPage(t, "docs/recording.md", "Record a room")
	p.sh("export SLUICE_RECORD_MIN_FREE=10MiB")
	p.publish(local, "demo", p.startSecured())
	p.run("recording verify")
	p.sh("ffprobe -v error -show_entries stream=codec_name:format=duration talk.mp4", "h264", "opus", `duration=(9|[1-9]\d)\.`)
	p.run("/links", `/recordings/demo\?play=.*#link=`)
	link := p.value(p.take("sh", ".parts[0].url"))
	p.sh("curl -fsS '" + link + "' | cmp - talk.mp4")
}

func TestManualComposite(t *testing.T) {
	p := openPage(t, "docs/recording.md", "Compose one video")
	p.sh("export SLUICE_RECORD_MIN_FREE=10MiB")
	p.publish(local, "demo", p.startSecured())
	p.run("meeting.mp4")
	p.sh("ffprobe -v error -show_entries stream=codec_name:format=duration meeting.mp4", "h264", "aac", `duration=(9|[1-9]\d)\.`)
	p.run("recording compose", "speaker.mp4: 1280x720")
}
