//go:build e2e && long && bench && linux

package turnsrv_test

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/pion/stun/v4"

	udpsocket "github.com/sluicemedia/sluice/internal/base/udp"
	"github.com/sluicemedia/sluice/internal/rtc/mux"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/turnsrv"
)

// Parameters of the load.
const (
	loadClients = 20
	loadRate    = 8000 // packets a second in, and as many back out
	loadSize    = 1100 // bytes
	loadTime    = 4 * time.Second
	loadRounds  = 3

	serveEnv = "TURNSRV_SERVE" // runs the test binary as a server; "memory" or the peer's address
)

// TestBesideCoturn compares the CPU cost per relayed packet with coturn's. The servers
// run in turn on one core. It logs the figures and fails if a ratio exceeds its limit.
func TestBesideCoturn(t *testing.T) {
	if mode := os.Getenv(serveEnv); mode != "" {
		serve(t, mode)
		return
	}
	peer := echo(t)
	servers := []struct {
		name  string
		start func() *serverProcess
		limit float64
	}{
		{"coturn", func() *serverProcess { return startCoturn(t) }, 0},
		{"to another address", func() *serverProcess { return startSelf(t, peer.String()) }, 1},
		{"to media of the process", func() *serverProcess { return startSelf(t, "memory") }, 1},
	}
	costs := make([][]time.Duration, len(servers))
	for range loadRounds {
		for i, s := range servers {
			m := s.start()
			to := peer
			if m.media.IsValid() {
				to = m.media
			}
			cost, lost := m.load(t, to)
			costs[i] = append(costs[i], cost)
			t.Logf("%-24s %6s a packet, %.2f %% lost", s.name, cost, lost*100)
			m.stop()
		}
	}
	for i, s := range servers[1:] {
		var ratios []float64
		for round, cost := range costs[i+1] {
			ratios = append(ratios, float64(cost)/float64(costs[0][round]))
		}
		slices.Sort(ratios)
		median := ratios[len(ratios)/2]
		t.Logf("%-24s %.2f of coturn (%.2f to %.2f), at most %.1f", s.name, median, ratios[0], ratios[len(ratios)-1], s.limit)
		if median > s.limit {
			t.Errorf("relaying %s costs %.2f of what coturn needs, want %.1f", s.name, median, s.limit)
		}
	}
}

// echo is a peer that sends everything back.
func echo(t *testing.T) netip.AddrPort {
	t.Helper()
	c, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	enlargeBuffers(t, c)
	var running sync.WaitGroup
	running.Go(func() {
		b := make([]byte, 2000)
		for {
			n, from, err := c.ReadFromUDPAddrPort(b)
			if err != nil {
				return
			}
			_, _ = c.WriteToUDPAddrPort(b[:n], from) // losses are counted by the client
		}
	})
	t.Cleanup(func() { _ = c.Close(); running.Wait() })
	return c.LocalAddr().(*net.UDPAddr).AddrPort() //nolint:forcetypeassert // a UDP socket
}

// enlargeBuffers requests the buffers that the gateway gives its TURN socket. The default
// size holds only about ten milliseconds of the load.
func enlargeBuffers(t *testing.T, c *net.UDPConn) {
	t.Helper()
	if err := udpsocket.SetBuffers(c, mux.SocketBuffer); err != nil {
		t.Fatal(err)
	}
}

// serverProcess is a server under test in its own process.
type serverProcess struct {
	cmd            *exec.Cmd
	address        string
	name, password string
	media          netip.AddrPort // its in-process media address, if any
	stop           func()
}

// launch starts a server on the first core and returns its first output line that
// contains ready.
func launch(t *testing.T, ready string, env []string, program string, args ...string) (*serverProcess, string) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.WithoutCancel(t.Context()))
	cmd := exec.CommandContext(ctx, "taskset", append([]string{"-c", "0", program}, args...)...)
	cmd.Env, cmd.Dir = append(os.Environ(), env...), t.TempDir()
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = 5 * time.Second
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd.Stderr = cmd.Stdout
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	lines := make(chan string, 1)
	go func() { // ends with the process
		for s := bufio.NewScanner(out); s.Scan(); {
			if strings.Contains(s.Text(), ready) {
				select {
				case lines <- s.Text():
				default:
				}
			}
		}
	}()
	m := &serverProcess{cmd: cmd, stop: func() { cancel(); _ = cmd.Wait() }} // the error is from the signal
	t.Cleanup(m.stop)
	select {
	case line := <-lines:
		return m, line
	case <-time.After(timeout):
		t.Fatalf("%s did not print %q", program, ready)
		return nil, ""
	}
}

func startCoturn(t *testing.T) *serverProcess {
	t.Helper()
	program := filepath.Join(os.Getenv("SLUICE_TOOLS"), "clients", "turnserver")
	if _, err := os.Stat(program); err != nil {
		t.Fatalf("%v: run scripts/deps coturn, with the same SLUICE_TOOLS", err)
	}
	free, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	port := strconv.Itoa(free.Addr().(*net.TCPAddr).Port) //nolint:forcetypeassert // a TCP listener
	if err := free.Close(); err != nil {
		t.Fatal(err)
	}
	m, _ := launch(t, "relay 127.0.0.1 initialization done", nil, program, "-n", "--log-file", "stdout", "--simple-log", "--min-port", "50000", "--max-port", "51000",
		"--listening-ip", "127.0.0.1", "--relay-ip", "127.0.0.1", "--listening-port", port, "--allow-loopback-peers",
		"--lt-cred-mech", "--realm", realm, "--user", "load:secret", "--relay-threads", "1", "--userdb", filepath.Join(t.TempDir(), "db"), "--pidfile", filepath.Join(t.TempDir(), "pid"))
	m.address, m.name, m.password = "127.0.0.1:"+port, "load", "secret"
	m.awaitResponse(t)
	return m
}

// awaitResponse polls the server, because coturn does not log when it is ready.
func (m *serverProcess) awaitResponse(t *testing.T) {
	t.Helper()
	c, err := net.Dial("udp", m.address)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	testwait.Eventually(t, "a response from "+m.address, func() bool {
		roundTrip, err := stun.Build(stun.TransactionID, stun.BindingRequest)
		if err != nil {
			t.Fatal(err)
		}
		_, _ = c.Write(roundTrip.Raw) // fails until the server listens
		_ = c.SetReadDeadline(time.Now().Add(100 * time.Millisecond))
		_, err = c.Read(make([]byte, 1500))
		return err == nil
	})
}

// startSelf runs this program as a server.
func startSelf(t *testing.T, mode string) *serverProcess {
	t.Helper()
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	m, line := launch(t, "serving ", []string{serveEnv + "=" + mode, "GOMAXPROCS=1"}, program, "-test.run=^TestBesideCoturn$", "-test.v")
	fields := strings.Fields(line[strings.Index(line, "serving "):])
	m.address, m.name, m.password = fields[1], fields[2], fields[3]
	if mode == "memory" {
		m.media = netip.MustParseAddrPort("127.0.0.1:8189")
	}
	return m
}

// serve runs the server in the process that startSelf starts.
func serve(t *testing.T, mode string) {
	t.Helper()
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM)
	n := start(t, func(c *turnsrv.Config) {
		c.Limits.AllocationsOfSession, c.Log = loadClients, slog.New(slog.DiscardHandler)
		enlargeBuffers(t, c.Packets[0].(*net.UDPConn)) //nolint:forcetypeassert // start opens a UDP socket
		if mode != "memory" {
			c.Open, c.Media = nil, []netip.AddrPort{netip.MustParseAddrPort(mode)}
		}
	})
	name, password := n.key.Login(session, time.Now().Add(time.Hour))
	fmt.Printf("serving %s %s %s\n", n.udp, name, password)
	<-stop
}

// load relays packets for loadTime. It returns the server's CPU time per packet and the
// fraction of packets lost.
func (m *serverProcess) load(t *testing.T, to netip.AddrPort) (cost time.Duration, lost float64) {
	t.Helper()
	address, err := net.ResolveUDPAddr("udp", m.address)
	if err != nil {
		t.Fatal(err)
	}
	var clients []*client
	for range loadClients {
		c := dial(t, address, m.name, m.password)
		c.allocate()
		if code := codeOf(c.roundTrip(stun.MethodChannelBind, channel(0x4000), peer(to))); code != 0 {
			t.Fatalf("no channel: %d", code)
		}
		clients = append(clients, c)
	}
	var back atomic.Int64
	var reading sync.WaitGroup
	for _, c := range clients {
		if err := c.conn.SetReadDeadline(time.Time{}); err != nil {
			t.Fatal(err)
		}
		reading.Go(func() {
			b := make([]byte, 2000)
			for {
				if _, err := c.conn.Read(b); err != nil {
					return
				}
				back.Add(1)
			}
		})
	}
	packet := append([]byte{0x40, 0, loadSize >> 8, loadSize & 0xFF}, bytes.Repeat([]byte{0x80}, loadSize)...)
	before, start, sent := m.cpu(t), time.Now(), 0
	for tick := time.NewTicker(time.Millisecond); time.Since(start) < loadTime; <-tick.C {
		for ; sent < int(time.Since(start)*loadRate/time.Second); sent++ {
			clients[sent%loadClients].send(packet)
		}
	}
	for last := int64(-1); back.Load() != last; time.Sleep(50 * time.Millisecond) { // until no more packets arrive
		last = back.Load()
	}
	used := m.cpu(t) - before
	for _, c := range clients {
		_ = c.conn.Close() // the reader ends
	}
	reading.Wait()
	return used / time.Duration(int64(sent)+back.Load()), 1 - float64(back.Load())/float64(sent)
}

// cpu returns the CPU time of all threads of the server.
func (m *serverProcess) cpu(t *testing.T) (sum time.Duration) {
	t.Helper()
	tasks, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", m.cmd.Process.Pid))
	if err != nil || len(tasks) == 0 {
		t.Fatalf("no threads: %v", err)
	}
	for _, path := range tasks {
		text, err := os.ReadFile(path)
		if err != nil {
			continue // a thread that has ended
		}
		ns, err := strconv.ParseInt(strings.Fields(string(text))[0], 10, 64)
		if err != nil {
			t.Fatal(err)
		}
		sum += time.Duration(ns)
	}
	return sum
}
