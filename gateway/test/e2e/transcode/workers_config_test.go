//go:build e2e && linux

package transcode_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

func TestE2EDoctorAndPreflightReportFFmpeg(t *testing.T) {
	system := gatewaytest.FFmpegs(t)[0]
	for _, tc := range []struct {
		ffmpeg, encoder string
		doctor          []string
		warning         string
	}{
		{"off", "", []string{"warning the node has no ffmpeg"}, ""},
		{"off", "h264_nvenc", []string{"fault ffmpeg is not available"}, "--ffmpeg is off"},
		{filepath.Join(t.TempDir(), "ffmpeg"), "", []string{"fault ffmpeg is not available"}, "no such file"},
		{system, "", []string{"ok version", "libx264", "megapixels a second"}, ""},
		{system, "h264_none", []string{"fault ffmpeg lacks the encoder h264_none; it has"}, "h264_none"},
	} {
		cfg, err := gateway.DefaultConfig()
		if err != nil {
			t.Fatal(err)
		}
		cfg.Data, cfg.FFmpeg, cfg.TranscodeEncoder = t.TempDir(), tc.ffmpeg, tc.encoder
		var report string
		for _, r := range cfg.Examined(t.Context()).FFmpeg(t.Context()) {
			report += fmt.Sprintln(r.Verdict, r.Seen)
		}
		for _, want := range tc.doctor {
			if !strings.Contains(report, want) {
				t.Errorf("%s %s: got %q, want %q in it", tc.ffmpeg, tc.encoder, report, want)
			}
		}
		warnings, refusals := cfg.Preflight(t.Context())
		if len(refusals) > 0 || (len(warnings) == 0) != (tc.warning == "") || !strings.Contains(fmt.Sprint(warnings), tc.warning) {
			t.Errorf("%s %s: got the warnings %v and the refusals %v, want a warning with %q", tc.ffmpeg, tc.encoder, warnings, refusals, tc.warning)
		}
	}
}
