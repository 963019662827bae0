//go:build e2e && long && linux

package deploy_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// debianMachine is a minimal Debian 12 that runs systemd in its own namespaces.
type debianMachine struct {
	t    *testing.T
	ns   *gatewaytest.Namespace
	init string // process ID of systemd
}

// machineTimeout bounds the boot and each command.
const machineTimeout = 4 * testwait.HangGuard

// bootDebian starts a machine with a copy of the given files in /root.
func bootDebian(t *testing.T, files ...string) *debianMachine {
	t.Helper()
	return bootDebianWith(t, "", files...)
}

// bootDebianWith is bootDebian with further options of systemd-nspawn, as shell text.
func bootDebianWith(t *testing.T, options string, files ...string) *debianMachine {
	t.Helper()
	m := &debianMachine{t: t, ns: newHostNamespace(t)}
	nspawn, dir := gatewaytest.Tool(t, "systemd-nspawn"), t.TempDir()
	runScript(t, dir, `cp -a "$1" system; shift; cp "$@" system/root`, append([]string{filepath.Join(gatewaytest.Tools(t), "debian12")}, files...)...)
	notifications, err := net.ListenPacket("unixgram", filepath.Join(dir, "notify"))
	if err != nil {
		t.Fatal(err)
	}
	defer notifications.Close()

	// systemd-nspawn creates files in /run and cgroups below its own, so it gets private ones.
	const boot = `for group; do echo $$ >"$group/cgroup.procs"; done
		mount -t tmpfs tmpfs /run
		exec "$0" --directory=system --boot --keep-unit --register=no --link-journal=no --resolv-conf=off --console=passive --notify-ready=yes`
	args := []string{"--net=/run/netns/" + m.ns.Name, "unshare", "--mount", "sh", "-ec", boot + " " + options, nspawn}
	cmd := exec.Command("nsenter", append(args, createCgroups(t)...)...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "NOTIFY_SOCKET="+notifications.LocalAddr().String())
	process := gatewaytest.StartProcess(t, "systemd-nspawn", cmd, func(line string) bool { return !strings.Contains(line, "  OK  ") })
	t.Cleanup(func() {
		if t.Failed() && m.init != "" {
			out, _ := m.try("journalctl --no-pager --lines=60 --unit=sluice")
			t.Log(out)
		}
		if err := process.Stop(syscall.SIGTERM, machineTimeout); err != nil {
			t.Errorf("shutdown: %v", err)
		}
	})

	if err := notifications.SetDeadline(time.Now().Add(machineTimeout)); err != nil {
		t.Fatal(err)
	}
	leader, ready := regexp.MustCompile(`X_NSPAWN_LEADER_PID=(\d+)`), regexp.MustCompile(`(?m)^READY=1`)
	var received []byte
	for buf := make([]byte, 4096); !leader.Match(received) || !ready.Match(received); {
		n, _, err := notifications.ReadFrom(buf)
		if err != nil {
			t.Fatalf("boot: %v", err)
		}
		received = fmt.Appendf(received, "%s\n", buf[:n])
	}
	m.init = string(leader.FindSubmatch(received)[1])
	return m
}

// createCgroups creates a cgroup in each hierarchy that systemd tracks processes in. They have
// one name, because systemd-nspawn copies its path from one hierarchy to the other.
func createCgroups(t *testing.T) (groups []string) {
	t.Helper()
	name := "sluice-test-" + rand.Text()
	for _, hierarchy := range []string{"/sys/fs/cgroup", "/sys/fs/cgroup/unified", "/sys/fs/cgroup/systemd"} {
		if _, err := os.Stat(filepath.Join(hierarchy, "cgroup.procs")); err != nil {
			continue
		}
		group := filepath.Join(hierarchy, name)
		if err := os.Mkdir(group, 0o755); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			if out, err := exec.Command("find", group, "-type", "d", "-delete").CombinedOutput(); err != nil {
				t.Errorf("remove %s: %v\n%s", group, err, out)
			}
		})
		groups = append(groups, group)
	}
	return groups
}

// try runs a shell script as root in /root, and returns its output and error output.
func (m *debianMachine) try(script string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), machineTimeout) // it also runs during cleanup
	defer cancel()
	cmd := exec.CommandContext(ctx, "nsenter", "--all", "--target="+m.init, "sh", "-ec", "cd /root; "+script)
	cmd.Env, cmd.WaitDelay = []string{"PATH=/usr/local/bin:/usr/sbin:/usr/bin", "HOME=/root"}, time.Second
	out, err := cmd.CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

// run is like try, but ends the test if the script fails.
func (m *debianMachine) run(script string) string {
	m.t.Helper()
	out, err := m.try(script)
	if err != nil {
		m.t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return out
}

// expect checks the output of a script.
func (m *debianMachine) expect(script, want string) {
	m.t.Helper()
	if got := m.run(script); got != want {
		m.t.Errorf("%s: got %q, want %q", script, got, want)
	}
}
