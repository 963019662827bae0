//go:build linux

package gatewaytest

import (
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// Binary is a node that runs as the built program, in its own process and directory.
type Binary struct {
	*Process
	URL   string // base URL, without a trailing slash
	Admin string // HOST:PORT of metrics and health
	Media netip.AddrPort
}

// BinaryOptions configures StartBinary.
type BinaryOptions struct {
	Host      string     // "" means 127.0.0.1; IPv6 needs brackets, as in [::1]
	Namespace *Namespace // nil means the test's own
	Flags     []string
	// Command runs the node, with the flags appended. Nil means the program built from
	// this tree.
	Command []string
	Dir     string // working directory; "" means a new empty one
}

const binaryStartTimeout = 2 * time.Minute // "go run" compiles first

var (
	published = regexp.MustCompile(`^publish +(https?://\S+)/whip/demo`)
	mediaAt   = regexp.MustCompile(`^media +(\S+:\d+)`)
	admin     = regexp.MustCompile(`^admin +(\S+:\d+)`)
)

// StartBinary runs a node on free ports until Stop or the end of the test.
func StartBinary(t testing.TB, o BinaryOptions) *Binary {
	t.Helper()
	host := o.Host
	if host == "" {
		host = "127.0.0.1"
	}
	command := o.Command
	if command == nil {
		command = []string{Build(t)}
	}
	args := append(command[1:len(command):len(command)],
		"--http", host+":0", "--media", host+":0", "--admin", "127.0.0.1:0", "--data", filepath.Join(t.TempDir(), "data"))
	args = append(args, o.Flags...)
	cmd := exec.Command(command[0], args...)
	if o.Namespace != nil {
		cmd = o.Namespace.Command(t.Context(), command[0], args...)
	}
	cmd.Env = nodeEnviron(cmd)
	cmd.Dir = o.Dir
	if cmd.Dir == "" {
		cmd.Dir = t.TempDir()
	}
	lines := make(chan string, 64) // output during startup
	up := make(chan struct{})
	b := &Binary{}
	b.Process = StartProcess(t, "sluice", cmd, func(line string) bool {
		select {
		case <-up: // startup is over
		case lines <- line:
		}
		return true
	})
	defer close(up)
	timeout := time.After(binaryStartTimeout)
	for b.URL == "" || b.Admin == "" {
		select {
		case line := <-lines:
			if m := published.FindStringSubmatch(line); m != nil {
				b.URL = m[1]
			}
			if m := mediaAt.FindStringSubmatch(line); m != nil {
				b.Media, _ = netip.ParseAddrPort(m[1]) // zero if it names no host
			}
			if m := admin.FindStringSubmatch(line); m != nil {
				b.Admin = m[1]
			}
		case <-b.Done():
			t.Fatalf("the node ended at once: %v", b.Err())
		case <-timeout:
			t.Fatalf("the node printed no addresses within %v", binaryStartTimeout)
		}
	}
	return b
}

// nodeEnviron returns the environment of a node's process. A test must not reach the public CDN of hls.js.
func nodeEnviron(cmd *exec.Cmd) []string { return append(cmd.Environ(), "SLUICE_HLSJS_URL=off") }

// built holds the paths that Build has brought up to date, which takes a second even if
// nothing has changed.
var built sync.Map

// Build builds the program from this tree, unless it is up to date, and returns its
// path.
func Build(t testing.TB) string {
	t.Helper()
	// Not in Tools, which several checkouts may share.
	dir := filepath.Join(Root(t), ".tools", "e2e")
	path := filepath.Join(dir, "sluice")
	if _, ok := built.Load(path); ok {
		return path
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	// Concurrent builds would replace the file while another test starts it.
	lock, err := os.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	if err := unix.Flock(int(lock.Fd()), unix.LOCK_EX); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("go", "build", "-o", path, ".")
	cmd.Dir = Root(t)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("go build: %v\n%s", err, out)
	}
	built.Store(path, true)
	return path
}

// Stop sends SIGTERM and returns the exit error of the process.
func (b *Binary) Stop() error { return b.Process.Stop(syscall.SIGTERM, 30*time.Second) }

// CPU returns the CPU time that the node has used, with nanosecond resolution.
func (b *Binary) CPU(t testing.TB) time.Duration {
	t.Helper()
	var took unix.Timespec
	if err := unix.ClockGettime(int32(^b.cmd.Process.Pid<<3|2), &took); err != nil { // the clock ID that clock_getcpuclockid(3) returns
		t.Error(err)
	}
	return time.Duration(took.Nano())
}
