//go:build e2e && long && linux && amd64

// Package platforms_test runs the builds for other platforms under emulators, the pages in WebKit,
// and a node behind Caddy. gateway/test/README.md says what that shows.
package platforms_test

import (
	"bytes"
	"debug/pe"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/testenv"
)

// inDebian returns the words that run a program in the Debian of scripts/deps, with some variables.
// It sees the test's temporary files, and keeps the working directory and the process ID.
func inDebian(t *testing.T, variables ...string) []string {
	t.Helper()
	testenv.Need(t, testenv.Root)
	root := filepath.Join(testenv.ToolDir(t), "debian13")
	if _, err := os.Stat(root); err != nil {
		testenv.Missing(t, "a Debian with Wine, QEMU, WebKit and Caddy: run scripts/deps platforms")
	}
	const script = `set -e
root=$1 temporary=$2
shift 2
for dir in /dev /proc /sys "$temporary"; do
  mkdir -p "$root$dir"
  mount --rbind "$dir" "$root$dir"
done
exec chroot "$root" env -i -C "$PWD" PATH=/usr/bin "$@"`
	return slices.Clip(append([]string{"unshare", "--mount", "sh", "-c", script, "sh", root, os.TempDir(), "HOME=" + t.TempDir()}, variables...))
}

func command(dir string, words []string, args ...string) *exec.Cmd {
	cmd := exec.Command(words[0], slices.Concat(words[1:], args)...)
	cmd.Dir = dir
	return cmd
}

// mustRun returns the output of a command, which must succeed.
func mustRun(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%q: %v\n%s", cmd.Args[max(0, len(cmd.Args)-6):], err, out)
	}
	return string(out)
}

// platform is a target of Go with an emulator.
type platform struct {
	os, arch string
	emulator []string // the words before a program
}

func arm64(t *testing.T) platform {
	t.Helper()
	return platform{"linux", "arm64", append(inDebian(t), "qemu-aarch64")}
}

// windows starts Wine's server, which ends all Windows processes with the test.
func windows(t *testing.T) platform {
	t.Helper()
	dir := t.TempDir()
	// The overrides keep Wine from offering to download .NET and a browser.
	wine := inDebian(t, "WINEPREFIX="+dir, "WINEDEBUG=-all", "WINEDLLOVERRIDES=mscoree,mshtml=")
	run := func(args ...string) { // their daemons keep the output open, so it cannot be read to its end
		if err := gatewaytest.StartProcess(t, filepath.Base(args[0]), command(dir, wine, args...), nil).Err(); err != nil {
			t.Fatalf("%q: %v", args, err)
		}
	}
	const server, loader = "/usr/lib/wine/wineserver64", "/usr/lib/wine/wine64"
	run(server, "--persistent")
	t.Cleanup(func() {
		mustRun(t, command(dir, wine, server, "--kill"))
		mustRun(t, command(dir, wine, server, "--wait"))
	})
	run(loader, "wineboot", "--init")
	return platform{"windows", "amd64", slices.Clip(append(wine, loader))}
}

// build compiles a package with "build" or "test -c", and returns the words that run it.
func (p platform) build(t *testing.T, verb, pkg string) []string {
	t.Helper()
	program := filepath.Join(t.TempDir(), "program.exe")
	cmd := command(gatewaytest.Root(t), []string{"go"}, append(strings.Fields(verb), "-o", program, pkg)...)
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "GOOS="+p.os, "GOARCH="+p.arch)
	mustRun(t, cmd)
	if p.os == "windows" {
		omitNetReset(t, program)
	}
	return slices.Clip(append(p.emulator, program))
}

// omitNetReset changes one byte of a Windows program that has UDP sockets. Go sets SIO_UDP_NETRESET
// on each, which Wine 10 refuses. The program then sets SIO_UDP_CONNRESET twice instead.
func omitNetReset(t *testing.T, program string) {
	t.Helper()
	netReset, connReset := []byte{0xbb, 0x0f, 0, 0, 0x98}, []byte{0xbb, 0x0c, 0, 0, 0x98} // MOVL $code, BX
	file, err := os.ReadFile(program)
	if err != nil {
		t.Fatal(err)
	}
	headers, err := pe.NewFile(bytes.NewReader(file))
	if err != nil {
		t.Fatal(err)
	}
	text := headers.Section(".text") // data may have the same bytes
	code := file[text.Offset:][:text.Size]
	if count := bytes.Count(code, netReset); count > 1 {
		t.Fatalf("got %d uses of SIO_UDP_NETRESET, want at most one", count)
	}
	copy(code, bytes.Replace(code, netReset, connReset, 1))
	if err := os.WriteFile(program, file, 0o700); err != nil {
		t.Fatal(err)
	}
}

// testPackages runs the tests that match a pattern in some packages.
func (p platform) testPackages(t *testing.T, pattern string, names ...string) {
	t.Helper()
	for _, name := range names {
		t.Run(filepath.Base(name), func(t *testing.T) {
			out := mustRun(t, command(t.TempDir(), p.build(t, "test -c", "./"+name), "-test.v", "-test.run="+pattern))
			if !strings.Contains(out, "--- PASS") {
				t.Errorf("no test has passed:\n%s", out)
			}
		})
	}
}
