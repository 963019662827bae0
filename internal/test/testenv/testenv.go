// Package testenv lets a test state what it needs from the machine. A test whose need is
// not met is skipped, so that go test ./... passes for any user. With SLUICE_REQUIRE_ALL,
// which the Makefile sets, it fails instead.
package testenv

import (
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

// Requirement is something that not every machine or user can do.
type Requirement struct {
	description string
	probe       func(testing.TB) error
}

// The requirements are probed, because root in a container lacks most privileges.
var (
	// Root is the privilege to mount file systems.
	Root = Requirement{"root on Linux, to mount a file system", probeMount}
	// UserNS is the permission to create user, mount and network namespaces with unshare.
	UserNS = Requirement{"unshare, and a Linux that allows user namespaces", probeUserNS}
	// LoopbackRange is the use of all of 127.0.0.0/8.
	LoopbackRange = Requirement{"loopback addresses besides 127.0.0.1, as on Linux", probeListen("127.0.0.2:0")}
	// IPv6 is the use of ::1.
	IPv6 = Requirement{"the IPv6 loopback address", probeListen("[::1]:0")}
	// Linux is for tests of behaviour that other kernels do not have.
	Linux = Requirement{"Linux", probeLinux}
)

// Need ends the test with [Missing] unless all requirements are met.
func Need(t testing.TB, requirements ...Requirement) {
	t.Helper()
	for _, r := range requirements {
		if err := r.probe(t); err != nil {
			Missing(t, r.description+": "+err.Error())
		}
	}
}

// NeedAddresses is [Need] of [IPv6] if one of the hosts or addresses is "::" or "::1".
func NeedAddresses(t testing.TB, addresses ...string) {
	t.Helper()
	if strings.Contains(strings.Join(addresses, " "), "::") {
		Need(t, IPv6)
	}
}

// Missing skips the test, or fails it under SLUICE_REQUIRE_ALL. need completes the
// sentence "This test needs", and should name the remedy.
func Missing(t testing.TB, need string) {
	t.Helper()
	if os.Getenv("SLUICE_REQUIRE_ALL") != "" {
		t.Fatalf("needs %s", need)
	}
	t.Skipf("needs %s", need)
}

// Tool returns the path of a program, and ends the test with [Missing] if there is none.
// The folder of scripts/deps comes before PATH, because an installed version may be too
// old: Debian 12's ffmpeg has no WHIP muxer.
func Tool(t testing.TB, name string) string {
	t.Helper()
	const searchPath = ""
	tools := ToolDir(t)
	for _, dir := range []string{filepath.Join(tools, "clients"), filepath.Join(tools, "bin"), searchPath, "/usr/sbin", "/sbin"} {
		if path, err := exec.LookPath(filepath.Join(dir, name)); err == nil {
			return path
		}
	}
	Missing(t, name+": install it, or run scripts/deps")
	return ""
}

// ToolDir returns the folder of scripts/deps: $SLUICE_TOOLS, or else .tools next to go.mod.
func ToolDir(t testing.TB) string {
	t.Helper()
	if dir := os.Getenv("SLUICE_TOOLS"); dir != "" {
		return dir
	}
	return filepath.Join(ModuleDir(t), ".tools")
}

// ModuleDir returns the directory of go.mod.
func ModuleDir(t testing.TB) string {
	t.Helper()
	dir, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	for {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir
		}
		parent := filepath.Dir(dir)
		if parent == dir {
			t.Fatal("no go.mod above the working directory")
		}
		dir = parent
	}
}

// SmallDisk returns a directory on a new file system of the given size, such as "2m".
// It needs [Root].
func SmallDisk(t testing.TB, size string) string {
	t.Helper()
	dir := t.TempDir()
	if err := mountTmpfs(t, dir, size); err != nil {
		Missing(t, Root.description+": "+err.Error())
	}
	return dir
}

func probeMount(t testing.TB) error {
	t.Helper()
	return mountTmpfs(t, t.TempDir(), "4k")
}

func probeUserNS(t testing.TB) error {
	t.Helper()
	return exec.CommandContext(t.Context(), "unshare", "--user", "--map-root-user", "--mount", "--net", "true").Run()
}

func probeLinux(testing.TB) error {
	if runtime.GOOS != "linux" {
		return errors.New("this is " + runtime.GOOS)
	}
	return nil
}

func probeListen(address string) func(testing.TB) error {
	return func(testing.TB) error {
		conn, err := net.ListenPacket("udp", address)
		if err != nil {
			return err
		}
		return conn.Close()
	}
}
