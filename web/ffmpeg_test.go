package web_test

import (
	"html"
	"net/http"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/internal/base/ffmpegcmd"
)

func TestIndexShowsTheFFmpegCommand(t *testing.T) {
	page := html.UnescapeString(bodyOf(t, get(t, newPages(t).Index, http.MethodGet, "/")))
	whip := strings.Join(ffmpegcmd.Publish("input.mp4", `"YOUR_TOKEN"`, `"WHIP_URL"`), " \\\n  ")
	_, rtmp := ffmpegcmd.TestPattern()
	if want := `data-ffmpeg-rtmp="` + rtmp + `" data-ffmpeg-whip="` + whip + `"`; !strings.Contains(page, want) {
		t.Errorf("got a page without\n%s", want)
	}
}
