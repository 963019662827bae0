//go:build e2e && long && linux

package deploy_test

import (
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

const (
	installedURL = "http://127.0.0.1:8080"
	showState    = "systemctl show --value --property=ActiveState sluice"
	showPID      = "systemctl show --value --property=MainPID sluice"
	showKey      = "cut -d' ' -f1 /etc/sluice/tokens"
)

func testDeb(t *testing.T, first, next distFiles) {
	t.Helper()
	m := bootDebian(t, filepath.Join(first.dir, first.deb), filepath.Join(next.dir, next.deb))
	key := checkInstallation(m, "dpkg --install "+first.deb)
	m.expect("dpkg --verify sluice; systemd-analyze verify --man=no sluice.service", "")
	m.expect("dpkg-deb --field "+first.deb+" Recommends", "ca-certificates, ffmpeg")
	publishAndPlay(t, m.ns, installedURL, key)
	checkUpgrade(m, "dpkg --refuse-downgrade --install "+next.deb, key)
	checkReload(m)
	checkBadSettings(m)
	checkDropIns(m, key)

	checkRemoval(m, "dpkg --remove sluice", key)
	m.run("dpkg --install " + next.deb)
	m.expect(showKey, key)
	m.run("rm /etc/sluice/sluice.yaml; dpkg --purge sluice; test ! -e /etc/sluice; test -s /var/lib/sluice/node-id")
	m.run("dpkg --install " + first.deb)
	if m.run(showKey) == key {
		t.Error("got the old key after a purge, want a new one")
	}
	m.run("rm /etc/sluice/tokens; dpkg --install " + next.deb + "; test ! -e /etc/sluice/tokens")
	m.expect(showState, "inactive")
}

// testRPM uses Debian's rpm, whose database does not know the system's packages.
func testRPM(t *testing.T, first, next distFiles) {
	t.Helper()
	m := bootDebian(t, filepath.Join(first.dir, first.rpm), filepath.Join(next.dir, next.rpm))
	const rpm = "rpm --force-debian --nodeps "
	key := checkInstallation(m, rpm+"--install "+first.rpm)
	m.expect("rpm --verify --nodeps sluice; rpm --query --configfiles sluice", "/etc/sluice/sluice.env")
	checkContains(t, "the weak dependencies", m.run("rpm --query --recommends sluice"), "/usr/bin/ffmpeg")
	checkUpgrade(m, rpm+"--upgrade "+next.rpm, key) // rpm refuses an older version
	checkRemoval(m, rpm+"--erase sluice", key)
}

// testManualSteps follows the head of the unit in an unpacked archive.
func testManualSteps(t *testing.T, d distFiles) {
	t.Helper()
	m := bootDebian(t, filepath.Join(d.dir, d.archive))
	m.run("tar -xzf " + d.archive + " --strip-components=1; sed -n 's/^#   //p' deploy/systemd/sluice.service | sh -e")
	checkServing(m, installedURL, m.run(showKey))
	m.expect("stat -c '%U:%G %a' /etc/sluice/tokens", "root:sluice 640")

	// A node that cannot reach a quorum is running, but not started.
	m.run(`systemctl stop sluice; rm -r /var/lib/sluice
		printf '%s\n' SLUICE_CLUSTER=127.0.0.1:7443 SLUICE_JOIN=127.0.0.1:7444 SLUICE_BOOTSTRAP_EXPECT=3 >>/etc/sluice/sluice.env
		systemctl start --no-block sluice`)
	gatewaytest.Eventually(t, "a running node", func() bool { _, err := m.try("sluice health"); return err == nil })
	m.expect(showState, "activating")
}

// checkInstallation installs a package, starts the service and returns the generated key.
func checkInstallation(m *debianMachine, install string) (key string) {
	m.t.Helper()
	out := m.run("umask 077; " + install)
	m.expect("cd /etc/sluice; stat -c '%U:%G %a' . tokens sluice.env /var/lib/sluice", "root:root 755\nroot:sluice 640\nroot:sluice 640\nsluice:sluice 700")
	key = m.run(showKey)
	if len(key) != 48 || strings.Contains(out, key) {
		m.t.Errorf("got the key %q and the output %q, want 48 characters that are not printed", key, out)
	}
	m.expect(showState, "inactive")
	m.run("systemctl enable --now sluice")
	checkServing(m, installedURL, key)
	m.expect(`p=/proc/$(`+showPID+`); stat -c %U $p; readlink $p/exe`, "sluice\n/usr/bin/sluice")
	return key
}

// checkServing checks, without waiting, that the node is ready and requires the key.
func checkServing(m *debianMachine, url, key string) {
	m.t.Helper()
	for _, c := range []struct {
		path, key string
		want      int
	}{{"/readyz", "", http.StatusOK}, {"/v1/rooms", key, http.StatusOK}, {"/v1/rooms", "", http.StatusUnauthorized}} {
		if got, body := callNode(m.t, m.ns, http.MethodGet, url+c.path, c.key); got != c.want {
			m.t.Fatalf("%s with the key %q: got %d %s, want %d", c.path, c.key, got, body, c.want)
		}
	}
}

func checkUpgrade(m *debianMachine, upgrade, key string) {
	m.t.Helper()
	m.run("echo '# edited' >>/etc/sluice/sluice.env; " + upgrade)
	checkServing(m, installedURL, key)
	checkContains(m.t, "the running version", m.run("/proc/$("+showPID+")/exe --version"), "1.2.3")
	m.expect("tail -1 /etc/sluice/sluice.env; systemctl is-enabled sluice", "# edited\nenabled")
}

func checkRemoval(m *debianMachine, remove, key string) {
	m.t.Helper()
	m.run(remove + "; test ! -e /usr/bin/sluice; test ! -L /etc/systemd/system/multi-user.target.wants/sluice.service")
	m.expect(showState+"; "+showKey, "inactive\n"+key)
}

func checkReload(m *debianMachine) {
	m.t.Helper()
	m.run("echo 'log-level: info' >/etc/sluice/sluice.yaml; sed -i 's/^#SLUICE_CONFIG/SLUICE_CONFIG/' /etc/sluice/sluice.env; systemctl restart sluice")
	m.expect("systemctl reload sluice; "+showPID, m.run(showPID))
}

// checkBadSettings checks that a start fails and that the journal names the cause.
func checkBadSettings(m *debianMachine) {
	m.t.Helper()
	for _, c := range []struct{ damage, repair, want string }{
		{"mv tokens tokens.old", "mv tokens.old tokens", "/etc/sluice/tokens: no such file"},
		{"echo 'no-such-setting: 1' >sluice.yaml", "echo >sluice.yaml", "no-such-setting"},
	} {
		m.run("systemctl stop sluice; cd /etc/sluice; " + c.damage)
		if _, err := m.try("systemctl start sluice"); err == nil {
			m.t.Errorf("%s: the start succeeded", c.damage)
		}
		checkContains(m.t, "the journal", m.run("journalctl --sync; journalctl --identifier=sluice --lines=5"), c.want)
		m.run("cd /etc/sluice; " + c.repair)
		gatewaytest.Eventually(m.t, "an automatic restart", func() bool { return m.run(showState) == "active" })
	}
}

// checkDropIns follows the heads of the examples.
func checkDropIns(m *debianMachine, key string) {
	m.t.Helper()
	const url = "http://127.0.0.1:443"
	m.run("echo SLUICE_HTTP=:443 >>/etc/sluice/sluice.env")
	if _, err := m.try("systemctl restart sluice"); err == nil {
		m.t.Error("the node listens on port 443 without the drop-in")
	}
	m.run(`install -D -m 644 -t /etc/systemd/system/sluice.service.d /usr/share/sluice/systemd/*.conf
		sed -n 's/^#   //p' /usr/share/sluice/systemd/record-dir.conf | sh -e`)
	checkServing(m, url, key)
	gatewaytest.StartFFmpeg(m.t, url+"/whip/talk", gatewaytest.FFmpegOptions{Size: "320x180", Bitrate: "200k", GOP: 15, Token: key, Namespace: m.ns})
	gatewaytest.Eventually(m.t, "a recording", func() bool {
		status, _ := callNode(m.t, m.ns, http.MethodPost, url+"/v1/rooms/talk/recordings", key)
		return status == http.StatusCreated
	})
	gatewaytest.Eventually(m.t, "media in the directory", func() bool { return m.run("find /srv/recordings -mindepth 2 -type f -size +10k") != "" })
}
