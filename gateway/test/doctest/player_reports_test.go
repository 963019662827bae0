//go:build e2e && long && linux

package doctest

import "testing"

func TestManualPlayerReports(t *testing.T) {
	p := openPage(t, "docs/clients.md", "Player reports")
	p.startSecured()
	p.run("hls/stats", `{"interval_ms":5000}`)
}
