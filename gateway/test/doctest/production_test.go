//go:build e2e && linux

package doctest

import "testing"

func TestManualProduction(t *testing.T) {
	p := openPage(t, "docs/production.md", "Set up a server")
	p.startCA()
	p.run("sluice init")
	p.run("config check", `\bok\b`)
	p.examine(p.take("sh", "doctor --config"))
	p.serve("sluice --config")
	p.awaitBody(public+"/healthz", "", "")

	client := p.network.machine("client", "203.0.113.20")
	client.sh("cp " + p.dir + "/admin.txt .")
	client.sh(p.take("sh", "doctor https"), `ok +certificate`, `ok +udp +203.0.113.7:8189`, `ok +tcp`, `ok +turn`, `ok +media`)
	client.offer(401, public+"/whip/demo", "")
	client.call(200, "GET", "http://media.example.org/healthz", "", "")
	p.run("/metrics", `^ready\n`, `sluice_viewers_left \d`, `sluice_certificate_expiry_seconds\S* [1-9]`)
}

// examine runs a script with the host checks of sluice doctor. Their exit status also
// reflects the real host, such as its free disk space, so only the settings must pass.
func (m *machine) examine(script string) {
	m.t.Helper()
	doctor := m.spawn(script)
	doctor.wait()
	doctor.expect(`ok +config`, `ok +access`, `\d+ checks in`)
}
