//go:build e2e && long && linux

package doctest

import "testing"

func TestManualCLI(t *testing.T) {
	p := openPage(t, "docs/administration.md")
	p.run("sluice --help", `rooms create`, `--tls-cert`)
	p.sh("cat sluice.1", `(?m)^\.TH`)
	key := p.startSecured()
	p.run("rooms create", `#invite=`, `studio +no +0 +0 +- +auto`)
	p.run("--password-file")
	p.call(201, "POST", local+"/v1/rooms/studio/join", "", `{"identity":"bob","password":"`+p.value("cat password.txt")+`"}`)
	p.run("rooms delete", local+"/whip/studio")
	p.call(404, "GET", local+"/v1/rooms/studio", key, "")
	p.run("sluice health", `^healthy\nready\n$`)
}
