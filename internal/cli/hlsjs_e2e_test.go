//go:build e2e

package cli

import (
	"slices"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/doctor"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/base/hlsjs"
	"github.com/sluicemedia/sluice/web"
)

// The log and both kinds of doctor report the source of hls.js.
func TestSourceOfHLSJSIsReported(t *testing.T) {
	for _, setting := range []string{"http://127.0.0.1:1/hls.min.js", "off"} {
		want := hlsjs.Describe(hlsjs.Source(web.EmbedsHLSJS(), setting))
		n := gatewaytest.Start(t, func(c *gateway.Config) { c.HLSJSURL = setting })
		if log := startupLog(t, "--hlsjs-url", setting); strings.Contains(log, want) == web.EmbedsHLSJS() {
			t.Errorf("got\n%s\nwant %q only in a build without hls.js", log, want)
		}
		host := []string{"--http", "127.0.0.1:0", "--media", "127.0.0.1:0", "--admin", "off", "--turn", "off", "--ffmpeg", "off", "--data", t.TempDir(), "--hlsjs-url", setting}
		for _, args := range [][]string{host, {n.URL()}} {
			_, report := runDoctorJSON(t, args...)
			if !slices.ContainsFunc(report.Results, func(r doctor.Result) bool { return r.ID == "hlsjs" && r.Seen == want }) {
				t.Errorf("doctor %q: got %+v, want %q", args, report.Results, want)
			}
		}
	}
}
