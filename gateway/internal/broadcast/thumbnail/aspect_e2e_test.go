//go:build e2e

package thumbnail

import (
	"strings"
	"testing"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/rtc/frameio"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

func TestE2EThumbnailKeepsThePixelAspect(t *testing.T) {
	file := recordingtest.FFmpeg(t, strings.Fields("-v error -f lavfi -i color=red:s=360x288:sar=64/45 "+
		"-frames:v 3 -c:v libx264 -preset ultrafast -f flv -flvflags no_duration_filesize -")...)
	s := newService(t, "/usr/bin/ffmpeg", 0)
	p, r := publish(t, s, "main", webrtc.MimeTypeH264), frameio.NewFLVReader(strings.NewReader(file))
	for f, err := r.Read(); err == nil; f, err = r.Read() {
		p.send(f.Data)
	}
	var got string
	testwait.Eventually(t, "there is a thumbnail", func() bool {
		got = describe(s.Get(t.Context(), "room", "main"))
		return strings.HasSuffix(got, "RR")
	})
	if got != "320x180 RR" {
		t.Errorf("got %s, want 320x180", got)
	}
}
