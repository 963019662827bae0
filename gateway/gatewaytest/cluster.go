//go:build linux

package gatewaytest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

// Cluster runs several nodes as the built program behind a load balancer, each with its
// own process, addresses and data directory. With a lab, each node is in a network
// namespace with a public and a private network, so that it can be cut off from the
// other nodes and still be reached by clients.
type Cluster struct {
	Nodes    []*Member
	Balancer *Balancer
	// Outside is the namespace of publishers and viewers. Nil means the test's own.
	Outside *Namespace

	t       testing.TB
	o       ClusterOptions
	program string
	mesh    *mesh  // nil without a lab
	net     string // first three octets of the public addresses
	ca      string // CA file; "" on loopback
}

// ClusterOptions configures StartCluster.
type ClusterOptions struct {
	Nodes int // number of initial nodes; 0 means 3
	// Standalone starts one node without the settings of a cluster.
	Standalone bool
	// Lab puts every node into a namespace. Otherwise each node has its own loopback
	// address.
	Lab bool
	// Proxied omits --node-url, so that clients reach the nodes only through the
	// balancer.
	Proxied bool
	Flags   []string // for every node, after those of the harness
	// NodeFlags, if not nil, returns more flags for one node.
	NodeFlags func(node string) []string
	// Data returns a node's data directory. Nil means a temporary one.
	Data func(node string) string
	// Program is the executable that the nodes start with. "" means the result of Build.
	Program string
}

// Member is a node of a Cluster. It can be stopped and started repeatedly.
type Member struct {
	Name  string
	URL   string // the node's own URL, not the balancer's
	Admin string // HOST:PORT of metrics and profiles
	Data  string
	// Program is the executable that the next Start runs.
	Program string
	// Link connects the node to the other nodes; AB is its outgoing direction. It is
	// nil without a lab.
	Link *Link

	c       *Cluster
	ns      *Namespace // nil on loopback
	host    string     // public address
	process *Process   // current process; nil before the first start
	log     *memberLog
}

// clusters counts the clusters of this process, to give each its own addresses.
var clusters atomic.Int64

const (
	meshPort = "7946"
	// clusterStartTimeout is how long a cluster may take to form on a busy machine.
	clusterStartTimeout = 60 * time.Second
)

// StartCluster runs a cluster until the test ends. It returns when every node
// is ready for sessions and, unless the API needs a token, knows all voters.
func StartCluster(t testing.TB, o ClusterOptions) *Cluster {
	t.Helper()
	if o.Standalone {
		o.Nodes = 1
	} else if o.Nodes == 0 {
		o.Nodes = 3
	}
	c := &Cluster{t: t, o: o, program: o.Program}
	if c.program == "" {
		c.program = Build(t)
	}
	if o.Lab {
		c.mesh = newMesh(t)
		c.net, c.Outside = publicNet, c.mesh.outside
		c.ca = c.authority()
	} else {
		// Use other addresses than concurrent test processes do.
		pid := os.Getpid()
		c.net = fmt.Sprintf("127.%d.%d", 16+pid>>8%200, (pid+int(clusters.Add(1))*7)%256)
	}
	c.Balancer = startBalancer(t, c.Outside, c.net+".250:8080")
	for range o.Nodes {
		c.Add()
	}
	for _, n := range c.Nodes {
		n.Start()
	}
	for _, n := range c.Nodes {
		n.WaitReady(clusterStartTimeout)
	}
	c.awaitVoters()
	return c
}

// authority creates the cluster's CA and returns its file.
func (c *Cluster) authority() string {
	c.t.Helper()
	file := filepath.Join(c.t.TempDir(), "ca.pem")
	if out, err := exec.Command(c.program, "cluster", "init", "--out", file).CombinedOutput(); err != nil {
		c.t.Fatalf("sluice cluster init: %v: %s", err, out)
	}
	return file
}

// Add adds a node without starting it.
func (c *Cluster) Add() *Member {
	c.t.Helper()
	number := len(c.Nodes) + 1
	n := &Member{Name: fmt.Sprintf("n%d", number), Program: c.program, c: c, host: fmt.Sprintf("%s.%d", c.net, number)}
	n.URL, n.Admin = "http://"+n.host+":8080", n.host+":9090"
	if c.mesh != nil {
		n.ns, n.Link = c.mesh.join(n.Name, number)
	}
	if c.o.Data != nil {
		n.Data = c.o.Data(n.Name)
	} else {
		n.Data = filepath.Join(c.t.TempDir(), n.Name)
	}
	n.log = newMemberLog(c.t, n.Name)
	c.Nodes = append(c.Nodes, n)
	c.Balancer.add(n)
	return n
}

// meshAddress returns the address at which other nodes reach this one. In a lab it uses
// the node's name.
func (n *Member) meshAddress() string {
	if n.c.mesh != nil {
		return n.Name + ":" + meshPort
	}
	return n.host + ":" + meshPort
}

// flags returns the node's flags, which are the same at every start. --join lists all
// initial nodes, including this one.
func (n *Member) flags() []string {
	var join []string
	for _, other := range n.c.Nodes[:n.c.o.Nodes] {
		join = append(join, other.meshAddress())
	}
	flags := []string{
		"serve", "--open", "--log-format", "text", "--node", n.Name, "--data", n.Data,
		"--http", n.host + ":8080", "--media", n.host + ":8189", "--admin", n.Admin, "--turn", "off",
		"--url", n.c.Balancer.URL,
	}
	if !n.c.o.Standalone {
		flags = append(flags, "--cluster", n.meshAddress(), "--join", strings.Join(join, ","), "--bootstrap-expect", fmt.Sprint(n.c.o.Nodes))
	}
	if !n.c.o.Proxied {
		flags = append(flags, "--node-url", n.URL)
	}
	if n.c.ca != "" {
		flags = append(flags, "--cluster-ca", n.c.ca)
	}
	if n.c.o.NodeFlags != nil {
		flags = append(flags, n.c.o.NodeFlags(n.Name)...)
	}
	return append(flags, n.c.o.Flags...)
}

// Start starts or restarts the node with the same data and flags. It does not wait for
// the node to be ready.
func (n *Member) Start() {
	n.c.t.Helper()
	cmd := exec.Command(n.Program, n.flags()...)
	if n.ns != nil {
		cmd = n.ns.Command(context.WithoutCancel(n.c.t.Context()), n.Program, n.flags()...)
	}
	cmd.Env = nodeEnviron(cmd)
	n.process = StartProcess(n.c.t, n.Name, cmd, func(line string) bool {
		n.log.add(line)
		return false
	})
}

// Running reports whether the node's process is running.
func (n *Member) Running() bool { return n.process != nil && n.process.Running() }

// HasLogged reports whether one of the node's recent log lines contains text.
func (n *Member) HasLogged(text string) bool {
	n.log.mu.Lock()
	defer n.log.mu.Unlock()
	return strings.Contains(strings.Join(n.log.lines, "\n"), text)
}

// Done returns a channel that is closed when the current process has exited.
func (n *Member) Done() <-chan struct{} { return n.process.Done() }

// Terminate sends SIGTERM to the node without waiting for it to exit.
func (n *Member) Terminate() {
	n.c.t.Helper()
	if err := n.process.Signal(syscall.SIGTERM); err != nil && !errors.Is(err, os.ErrProcessDone) {
		n.c.t.Fatalf("%s: %v", n.Name, err)
	}
}

// Stop sends SIGTERM and returns how long the node took to exit. It fails the test
// unless the node exits cleanly within limit.
func (n *Member) Stop(limit time.Duration) time.Duration {
	n.c.t.Helper()
	began := time.Now()
	if err := n.process.Stop(syscall.SIGTERM, limit); err != nil {
		n.c.t.Errorf("%s: %v", n.Name, err)
	}
	return time.Since(began)
}

// Kill sends SIGKILL and waits for the node to exit.
func (n *Member) Kill() {
	n.process.signal(syscall.SIGKILL)
	<-n.process.Done()
}

// Freeze suspends the node's process until Thaw, as if its machine were asleep.
func (n *Member) Freeze() { n.process.signal(syscall.SIGSTOP) }

// Thaw resumes a frozen node.
func (n *Member) Thaw() { n.process.signal(syscall.SIGCONT) }

// Ready reports whether the node's /readyz succeeds.
func (n *Member) Ready(ctx context.Context) bool {
	status, _, err := n.c.Ask(ctx, http.MethodGet, n.URL+"/readyz", "")
	return err == nil && status == http.StatusOK
}

// WaitReady waits until the node is ready and the balancer has noticed.
func (n *Member) WaitReady(limit time.Duration) {
	n.c.t.Helper()
	ctx, cancel := context.WithTimeout(n.c.t.Context(), limit)
	defer cancel()
	for !n.Ready(ctx) {
		select {
		case <-n.Done():
			n.c.t.Fatalf("%s ended: %v", n.Name, n.process.Err())
		case <-ctx.Done():
			n.c.t.Fatalf("%s is not ready within %v", n.Name, limit)
		case <-time.After(20 * time.Millisecond):
		}
	}
	n.c.Balancer.waitUp(n)
}

// HTTP returns a client for requests from outside the cluster.
func (c *Cluster) HTTP() *http.Client {
	if c.Outside != nil {
		return c.Outside.Client()
	}
	return &http.Client{Timeout: 30 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
}

// Ask sends a request from outside the cluster and returns the status and the response
// body. A non-empty body is sent as JSON.
func (c *Cluster) Ask(ctx context.Context, method, url, body string) (status int, answer []byte, err error) {
	req, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return 0, nil, err
	}
	if body != "" {
		req.Header.Set("Content-Type", "application/json")
	}
	resp, err := c.HTTP().Do(req)
	if err != nil {
		return 0, nil, err
	}
	defer resp.Body.Close()
	answer, err = io.ReadAll(resp.Body)
	return resp.StatusCode, answer, err
}

// Node returns the node with the given name, and fails the test if there is none.
func (c *Cluster) Node(name string) *Member {
	c.t.Helper()
	for _, n := range c.Nodes {
		if n.Name == name {
			return n
		}
	}
	c.t.Fatalf("there is no node %q", name)
	return nil
}

// memberLog keeps a node's most recent log lines across restarts, and prints them if
// the test fails. If $SLUICE_LOGS names a directory, the full log is written there.
type memberLog struct {
	mu    sync.Mutex // guards the fields below
	lines []string
	next  int
	file  *os.File
}

func newMemberLog(t testing.TB, name string) *memberLog {
	t.Helper()
	l := &memberLog{lines: make([]string, 0, keptLines)}
	if dir := os.Getenv("SLUICE_LOGS"); dir != "" {
		path := filepath.Join(dir, strings.ReplaceAll(t.Name(), "/", "-")+"-"+name+".log")
		file, err := os.Create(path)
		if err != nil {
			t.Fatal(err)
		}
		l.file = file
	}
	t.Cleanup(func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.file != nil {
			l.file.Close()
		}
		if t.Failed() {
			t.Logf("%s logged:\n%s", name, strings.Join(append(l.lines[l.next:len(l.lines):len(l.lines)], l.lines[:l.next]...), "\n"))
		}
	})
	return l
}

func (l *memberLog) add(line string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.file != nil {
		_, _ = fmt.Fprintf(l.file, "%s %s\n", time.Now().Format("15:04:05.000"), line) // best effort
	}
	if len(l.lines) < cap(l.lines) {
		l.lines = append(l.lines, line)
		return
	}
	l.lines[l.next] = line
	l.next = (l.next + 1) % len(l.lines)
}

// listenIn listens in a namespace, or in the test's own if n is nil.
func listenIn(n *Namespace, address string) (net.Listener, error) {
	if n == nil {
		return net.Listen("tcp", address)
	}
	var l net.Listener
	err := n.Do(func() error {
		var err error
		l, err = net.Listen("tcp", address)
		return err
	})
	return l, err
}
