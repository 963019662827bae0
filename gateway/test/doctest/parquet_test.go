//go:build e2e && long && linux

package doctest

import "testing"

// The tests of gateway/internal/analytics/parquet run the page's SQL.
func TestManualParquet(t *testing.T) {
	p := openPage(t, "docs/parquet.md")
	key := p.initialize()
	p.serveWith("analytics-store: events")
	p.publish(local, "demo", key)
	p.sh("until ls events/*/*.parquet; do sleep 0.2; done")
	p.run("duckdb", `session\.started.*demo.*publisher`)
}
