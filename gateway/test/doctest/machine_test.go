//go:build e2e && linux

package doctest

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

const (
	serverAddress = "203.0.113.7"
	// blockTimeout bounds a block that ends by itself; some compile or measure.
	blockTimeout = 10 * testwait.HangGuard
)

// hosts resolves the names that the manual uses. No other name resolves.
var hosts = map[string]string{
	"localhost": "127.0.0.1", "media.example.org": serverAddress, "camera.example.org": "127.0.0.1",
	"node1": "203.0.113.11", "node2": "203.0.113.12", "node3": "203.0.113.13",
	"app.example": "127.0.0.2", "a.example": "127.0.0.2", "b.example": "127.0.0.2", "idp.example": "127.0.0.2",
}

// network is a bridge without a route to any other network. Its machines share one /etc.
type network struct {
	t       *testing.T
	lab     *gatewaytest.Lab
	bridge  *gatewaytest.Namespace
	etc     string
	program string // sluice, built from this tree
}

func newNetwork(t *testing.T) *network {
	t.Helper()
	n := &network{t: t, lab: gatewaytest.NewLab(t), etc: t.TempDir(), program: build(t)}
	n.bridge = n.lab.Namespace("bridge")
	var table strings.Builder
	for name, address := range hosts {
		fmt.Fprintln(&table, address, name)
	}
	n.onBridge(`ip link add br0 up type bridge
		cd "$1"; mkdir -p ssl/certs sluice; cp -a /etc/{alternatives,passwd,group} .; cp /etc/ssl/openssl.cnf ssl
		echo 'hosts: files' >nsswitch.conf; echo "$2" >hosts`, n.etc, table.String())
	return n
}

// built holds the program's path, so that parallel pages share one build.
var built struct {
	sync.Mutex
	path string
}

func build(t *testing.T) string {
	t.Helper()
	built.Lock()
	defer built.Unlock()
	if built.path == "" {
		built.path = gatewaytest.Build(t)
	}
	return built.path
}

func (n *network) onBridge(script string, args ...string) {
	n.t.Helper()
	cmd := n.bridge.Command(n.t.Context(), "bash", append([]string{"-ec", script, "bash"}, args...)...)
	cmd.Env = []string{"PATH=" + systemPath}
	if out, err := cmd.CombinedOutput(); err != nil {
		n.t.Fatalf("%s: %v: %s", script, err, out)
	}
}

const systemPath = "/usr/local/bin:/usr/bin:/bin:/usr/sbin:/sbin"

// machine is a network namespace with a host name and a working directory.
type machine struct {
	*network
	ns   *gatewaytest.Namespace
	dir  string
	env  []string
	temp string // holds the saved shell state and the output of terminals
}

func (n *network) machine(name, address string) *machine {
	n.t.Helper()
	m := &machine{network: n, ns: n.lab.Namespace(name), dir: n.t.TempDir(), temp: n.t.TempDir()}
	n.lab.Veth(name, m.ns, netip.MustParsePrefix(address+"/24"), n.bridge, netip.MustParsePrefix("192.0.2.1/32"))
	n.onBridge(`ip link set "$1" master br0`, name)
	clients, testdata := filepath.Join(gatewaytest.Tools(n.t), "clients"), filepath.Join(gatewaytest.Root(n.t), "gateway/test/doctest/testdata")
	m.env = []string{
		"PATH=" + strings.Join([]string{
			filepath.Dir(n.program), filepath.Join(testdata, "bin"), clients, filepath.Join(gatewaytest.Tools(n.t), "bin"), systemPath,
		}, ":"),
		"HOME=" + m.dir, "LANG=C.UTF-8", "TESTDATA=" + testdata, "CLIENTS_ROOT=" + filepath.Join(clients, "root"),
		"MACHINE_NAME=" + name, "MACHINE_ETC=" + n.etc, "MACHINE_STATE=" + filepath.Join(m.temp, "state"),
	}
	return m
}

// terminal is a running script.
type terminal struct {
	t      *testing.T
	script string
	cmd    *exec.Cmd
	log    string        // file with stdout and stderr
	done   chan struct{} // closed when the shell has exited
}

// spawn starts a script as if in another terminal. It sees the variables and functions
// of earlier calls of sh. Its processes are killed when the test ends.
func (m *machine) spawn(script string) *terminal {
	m.t.Helper()
	return m.launch("background", script)
}

func (m *machine) launch(mode, script string) *terminal {
	m.t.Helper()
	log, err := os.CreateTemp(m.temp, "log")
	if err != nil {
		m.t.Fatal(err)
	}
	defer log.Close()
	shell := filepath.Join(gatewaytest.Root(m.t), "gateway/test/doctest/testdata/shell.sh")
	cmd := m.ns.Command(context.Background(), "unshare", "--mount", "--uts", "bash", shell, mode, script)
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = m.dir, m.env, log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		m.t.Fatal(err)
	}
	term := &terminal{t: m.t, script: script, cmd: cmd, log: log.Name(), done: make(chan struct{})}
	go func() {
		_ = cmd.Wait() // wait reads the status
		close(term.done)
	}()
	m.t.Cleanup(func() {
		term.signal(syscall.SIGKILL) // its processes can outlive the shell
		<-term.done
		if out := term.output(); m.t.Failed() && mode == "background" {
			m.t.Logf("%s\nprinted:\n%s", script, out[max(0, len(out)-2000):])
		}
	})
	return term
}

// sh runs a script and returns its output. Every command must succeed, and the output
// must match each regular expression in want. Later scripts see its variables and functions.
func (m *machine) sh(script string, want ...string) string {
	m.t.Helper()
	term := m.launch("foreground", script)
	if status := term.wait(); status != 0 {
		m.t.Fatalf("%s\nexited with %d:\n%s", script, status, term.output())
	}
	term.expect(want...)
	return term.output()
}

// node spawns a script that runs a node, and waits until the node is ready.
func (m *machine) node(script string) *terminal {
	m.t.Helper()
	term := m.spawn(script)
	term.await(`(?m)^publish `, blockTimeout)
	m.awaitReady()
	return term
}

func (term *terminal) output() string {
	out, err := os.ReadFile(term.log)
	if err != nil {
		term.t.Error(err)
	}
	return string(out)
}

func (term *terminal) running() bool {
	select {
	case <-term.done:
		return false
	default:
		return true
	}
}

func (term *terminal) signal(s syscall.Signal) {
	_ = syscall.Kill(-term.cmd.Process.Pid, s) // fails if all processes have exited
}

// wait returns the exit status of the script.
func (term *terminal) wait() int {
	term.t.Helper()
	select {
	case <-term.done:
	case <-time.After(blockTimeout):
		term.t.Fatalf("%s\ndoes not end:\n%s", term.script, term.output())
	}
	return term.cmd.ProcessState.ExitCode()
}

// stop terminates the script's processes and waits for them.
func (term *terminal) stop() {
	term.t.Helper()
	term.signal(syscall.SIGTERM)
	term.wait()
}

// expect checks that the output so far matches each regular expression.
func (term *terminal) expect(patterns ...string) {
	term.t.Helper()
	for _, pattern := range patterns {
		if out := term.output(); !regexp.MustCompile(pattern).MatchString(out) {
			term.t.Fatalf("%s\nprinted:\n%s\nwant a match for %s", term.script, out, pattern)
		}
	}
}

// await waits until the output matches a regular expression.
func (term *terminal) await(pattern string, limit time.Duration) {
	term.t.Helper()
	re := regexp.MustCompile(pattern)
	testwait.Within(term.t, limit, pattern+" in the output of "+term.script, func() bool {
		return !term.running() || re.MatchString(term.output())
	})
	term.expect(pattern)
}
