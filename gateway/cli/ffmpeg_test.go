//go:build e2e

package cli

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/internal/doctor"
)

// The log and both kinds of doctor say what a node without ffmpeg cannot do.
func TestMissingFFmpegIsReported(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	warns := func(args ...string) bool {
		_, report := runDoctorJSON(t, args...)
		return slices.ContainsFunc(report.Results, func(r doctor.Result) bool {
			return r.ID == "ffmpeg" && r.Verdict == doctor.Warning && strings.Contains(r.Seen, "AAC") && r.Remedy != ""
		})
	}
	for flags, want := range map[string]bool{
		"":                                 true,
		"--rtmp off":                       true, // cameras send AAC too
		"--ffmpeg off":                     true,
		"--ffmpeg off --rtmp off --srt :0": true,
		"--ffmpeg off --rtmp off":          false,
	} {
		if log := startupLog(t, strings.Fields(flags)...); strings.Contains(log, "no ffmpeg") != want {
			t.Errorf("%q: got the log\n%s\nwant a line about ffmpeg: %v", flags, log, want)
		}
		if got := warns(loopbackFlags(t, strings.Fields(flags)...)...); got != want {
			t.Errorf("doctor %s: got a warning: %v, want %v", flags, got, want)
		}
	}

	keys := configFile(t, "long-enough-key * all\n")
	url, _ := startNode(t, "--auth-token-file", keys)
	if !warns(url, "--token", "long-enough-key") {
		t.Error("doctor URL: got no warning for a node without ffmpeg")
	}
	url, log := startNode(t, "--ffmpeg", executable(t)) // the node only looks for the program
	if warns(url) || strings.Contains(log(), "no ffmpeg") {
		t.Errorf("got a warning for a node with ffmpeg, whose log is\n%s", log())
	}
}

func executable(t *testing.T) string {
	t.Helper()
	path, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	return path
}
