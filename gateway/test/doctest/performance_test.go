//go:build e2e && long && linux

package doctest

import "testing"

func TestManualPerformance(t *testing.T) {
	p := openPage(t, "docs/performance.md")
	p.startSecured()
	p.run("--viewers 10,50", `viewers connected +10 +50`)
	p.run("--call 3", `viewers connected +12\n`)
}

func TestManualConformance(t *testing.T) {
	p := openPage(t, "docs/conformance.md")
	p.skip("--whep http://127.0.0.1", "the whole suite takes minutes, and package conformance runs it")
	p.skip("{room}", "it needs another product's server")
	p.skip("/api/whip", "it needs another product's server")
	p.startSecured()
	p.run("--only", `WHIP-PATCH-06`, `1 passed`)
}
