//go:build e2e && long && linux

package doctest

import "testing"

func TestManualAnalytics(t *testing.T) {
	p := openPage(t, "docs/analytics.md", "Get a summary")
	key := p.startSecured()
	p.publish(local, "demo", key)
	p.awaitBody(local+"/v1/analytics/summary", key, `"publisher_sessions":1`)
	p.run("--by hour", `(?m)^demo +1 +0 `, `(?m)^\S+:00:00Z +1 +0 `)
	p.run("rooms.csv", `"publisher_sessions": 1`)
	p.sh("cat rooms.csv", `(?m)^demo,1,0,`)
}
