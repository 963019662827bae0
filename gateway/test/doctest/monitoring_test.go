//go:build e2e && long && linux

package doctest

import "testing"

func TestManualDoctor(t *testing.T) {
	p := openPage(t, "docs/monitoring.md")
	p.skip("systemd-run", "it needs systemd and a container engine")
	p.initialize()
	p.examine(p.take("sh", "doctor --config"))
	key := p.useHTTPS()
	p.node("sluice")
	session := p.offer(201, public+"/whip/demo", key)
	p.awaitBody(session+"/status", "", "no-ice")
	p.sh("session=" + session)
	p.run("/status", `"cause":"no-ice"`, `"advice":\{"title":"\w`)
	p.run("doctor https", `ok +certificate`, `ok +udp`, `ok +media`)
}
