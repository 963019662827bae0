//go:build e2e && linux && !race

package greedy_test

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/testenv"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

const (
	memoryLimit byteCount = 512 << 20
	// dataLimit is RLIMIT_DATA, beyond which the node dies. It also counts address space that is
	// not resident, such as the stacks of threads, which stackLimit keeps small.
	dataLimit  = memoryLimit + 128<<20
	stackLimit = 2 << 20
)

// The addresses of the clients.
var greedyIP, normalIP = net.IPv4(127, 0, 0, 1), net.IPv4(127, 0, 0, 2)

type nodeOptions struct {
	tls, cluster bool
	ffmpeg       string // "" for none
	dir          string // of a previous node, whose data this one takes over; "" for a new one
}

// node is a node in a process of its own.
type node struct {
	*gatewaytest.Binary
	dir         string
	pid         int
	addresses   map[string]string // by setting
	certificate tls.Certificate   // for 127.0.0.1; the node trusts it in sources
	operator    client
}

// startNode starts a node with all the listeners that the options allow.
func startNode(t *testing.T, o nodeOptions) *node {
	t.Helper()
	testenv.Need(t, testenv.LoopbackRange)
	n := &node{dir: cmp.Or(o.dir, t.TempDir()), addresses: map[string]string{}}
	file := func(name string) string { return filepath.Join(n.dir, name) }
	fixture.WriteFile(t, file("secret"), fixture.SigningSecret)
	fixture.WriteCertificate(t, file("cert"), file("key"), "127.0.0.1")
	var err error
	n.certificate, err = tls.LoadX509KeyPair(file("cert"), file("key"))
	if err != nil {
		t.Fatal(err)
	}

	flags := []string{
		"--memory-limit", fmt.Sprint(int(memoryLimit>>20), "MiB"), "--data", file("data"), "--auth-key-file", file("secret"),
		"--dial-allow", "127.0.0.1", "--ffmpeg", cmp.Or(o.ffmpeg, "off"), "--record-min-free", "64MiB", "--log-level", "warn",
		"--transcode-slots", "4", // by default, they depend on the CPU that the machine has left
	}
	for _, setting := range listenerSettings() {
		// A listener that is new may need a certificate.
		plain := slices.Contains([]string{"http", "media", "admin", "turn", "rtmp", "srt", "rtsp"}, setting)
		if setting == "cluster" && o.cluster || setting != "cluster" && (plain || o.tls) {
			n.addresses[setting] = testenv.FreeAddress(t)
			flags = append(flags, "--"+setting, n.addresses[setting])
		}
	}
	if o.tls {
		flags = append(flags, "--tls-cert", file("cert"), "--tls-key", file("key"))
	}
	if o.cluster {
		flags = append(flags, "--bootstrap-expect", "1")
	}
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	script := fmt.Sprintf(`ulimit -d %d && ulimit -s %d && echo $$ >pid && export SSL_CERT_FILE=cert && exec "$@"`, dataLimit>>10, stackLimit>>10)
	n.Binary = gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{
		Command: []string{"sh", "-c", script, "sh", cmp.Or(*nodeFlag, program), "serve"}, Flags: flags, Dir: n.dir,
	})
	pid, _ := os.ReadFile(file("pid")) // if this fails, so does the scan
	if _, err := fmt.Sscan(string(pid), &n.pid); err != nil {
		t.Fatalf("the node's process ID: %v", err)
	}
	t.Cleanup(func() {
		if !n.Running() && n.Err() != nil {
			t.Errorf("the node has died: %v", n.Err())
		}
	})

	n.operator = n.clientAt(t, normalIP).with(mint(t, "operator", "*"))
	testwait.Eventually(t, "the node is ready", func() bool {
		return n.operator.do(t.Context(), "GET", "/readyz", "").status == http.StatusOK
	})
	return n
}

// mint returns a token with all grants in the rooms of a pattern.
func mint(t *testing.T, identity, rooms string) string {
	t.Helper()
	return fixture.Mint(t, fixture.ClaimsWith(identity, rooms, auth.Publish, auth.Subscribe, auth.Record, auth.Moderate, auth.Admin))
}

// wantLock requires that the operator can lock a room, on a new connection.
func (n *node) wantLock(t *testing.T, room string) {
	t.Helper()
	n.operator.http.CloseIdleConnections()
	locked := decode[struct{ Locked bool }](t, n.operator.must(t, "PATCH", "/v1/rooms/"+room, `{"locked":true}`))
	if !locked.Locked {
		t.Errorf("the room %s is not locked", room)
	}
}

// client sends requests to the node from one address.
type client struct {
	node  *node
	ip    net.IP
	http  *http.Client
	token string
}

func (n *node) clientAt(t *testing.T, ip net.IP) client {
	t.Helper()
	c := client{node: n, ip: ip}
	c.http = &http.Client{Transport: &http.Transport{DialContext: c.DialContext, DialTLSContext: c.DialTLSContext, MaxIdleConnsPerHost: workers}}
	t.Cleanup(c.http.CloseIdleConnections)
	return c
}

func (c client) with(token string) client {
	c.token = token
	return c
}

// DialContext returns a connection that leaves no port in TIME_WAIT.
func (c client) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	if network == "udp" {
		return (&net.Dialer{LocalAddr: &net.UDPAddr{IP: c.ip}}).DialContext(ctx, network, address)
	}
	dialer := net.Dialer{KeepAlive: -1}
	if !c.ip.Equal(greedyIP) { // that is the default, and binding thousands of sockets is slow
		dialer.LocalAddr = &net.TCPAddr{IP: c.ip}
	}
	conn, err := dialer.DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return conn, conn.(*net.TCPConn).SetLinger(0)
}

func (c client) DialTLSContext(ctx context.Context, network, address string) (net.Conn, error) {
	return c.dialTLS(ctx, network, address)
}

func (c client) dialTLS(ctx context.Context, network, address string, protocols ...string) (net.Conn, error) {
	conn, err := c.DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	secure := tls.Client(conn, &tls.Config{InsecureSkipVerify: true, NextProtos: protocols, CurvePreferences: []tls.CurveID{tls.X25519}})
	if err := secure.HandshakeContext(ctx); err != nil {
		conn.Close()
		return nil, err
	}
	return secure, nil
}

// response has the status 0 and the error as its body if the request failed.
type response struct {
	status         int
	body, location string
}

func (r response) err() error {
	if r.status/100 != 2 {
		return fmt.Errorf("got %d %s", r.status, r.body)
	}
	return nil
}

// do sends a request whose body is JSON or SDP. Any goroutine may call it.
func (c client) do(ctx context.Context, method, path, body string) response {
	ctx, cancel := context.WithTimeout(ctx, testwait.HangGuard)
	defer cancel()
	if strings.HasPrefix(path, "/") {
		path = c.node.URL + path
	}
	req, err := http.NewRequestWithContext(ctx, method, path, strings.NewReader(body))
	if err != nil {
		return response{body: err.Error()}
	}
	req.Header.Set("Content-Type", "application/json")
	if strings.HasPrefix(body, "v=0") {
		req.Header.Set("Content-Type", "application/sdp")
	}
	if c.token != "" {
		req.Header.Set("Authorization", "Bearer "+c.token)
	}
	resp, err := c.http.Do(req)
	if err != nil {
		return response{body: err.Error()}
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		return response{body: err.Error()}
	}
	return response{resp.StatusCode, string(text), resp.Header.Get("Location")}
}

// must returns the body of a request that must succeed.
func (c client) must(t *testing.T, method, path, body string) string {
	t.Helper()
	r := c.do(t.Context(), method, path, body)
	if err := r.err(); err != nil {
		t.Fatalf("%s %s: %v", method, path, err)
	}
	return r.body
}

func decode[T any](t *testing.T, body string) (v T) {
	t.Helper()
	if err := json.Unmarshal([]byte(body), &v); err != nil {
		t.Fatalf("%v in %s", err, body)
	}
	return v
}
