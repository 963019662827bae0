//go:build e2e && long && linux

package diagnosis_test

import (
	"io"
	"net"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/pion/turn/v4"

	"github.com/sluicemedia/sluice/internal/rtc/session"
)

// middlebox proxies TCP connections to the media port.
type middlebox struct {
	net.Listener
	stalled atomic.Bool // stop reading what the node sends
	done    chan struct{}

	mu    sync.Mutex // guards conns
	conns []*net.TCPConn
}

func newMiddlebox(t *testing.T, target string) *middlebox {
	t.Helper()
	l, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	m := &middlebox{Listener: l, done: make(chan struct{})}
	var running sync.WaitGroup
	running.Go(func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			node, err := net.Dial("tcp4", target)
			if err != nil {
				_ = client.Close() // as if the port were closed
				continue
			}
			_ = node.(*net.TCPConn).SetReadBuffer(8 << 10) // a larger one only takes longer to fill
			m.mu.Lock()
			m.conns = append(m.conns, client.(*net.TCPConn), node.(*net.TCPConn))
			m.mu.Unlock()
			running.Go(func() { _, _ = io.Copy(node, client) }) // ends when either side closes
			running.Go(func() { m.copyToClient(client, node) })
		}
	})
	t.Cleanup(func() {
		close(m.done)
		m.reset()
		running.Wait()
	})
	return m
}

// copyToClient forwards the node's data to the client until the middlebox stalls.
func (m *middlebox) copyToClient(client io.Writer, node io.Reader) {
	for b := make([]byte, 4<<10); ; {
		n, err := node.Read(b)
		if err != nil {
			return
		}
		if m.stalled.Load() {
			<-m.done
			return
		}
		if _, err := client.Write(b[:n]); err != nil {
			return
		}
	}
}

// reset resets all connections, like a firewall that has lost its state, and stops
// listening.
func (m *middlebox) reset() {
	_ = m.Close() // called again by the cleanup
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, c := range m.conns {
		_ = c.SetLinger(0) // may be closed already
		_ = c.Close()
	}
	m.conns = nil
}

// behindMiddlebox returns an injector that connects a viewer over TCP and then applies
// disrupt to the connection.
func behindMiddlebox(disrupt func(*middlebox)) func(*testing.T, *faultBed, string) causeProbe {
	return func(t *testing.T, b *faultBed, room string) causeProbe {
		t.Helper()
		box := newMiddlebox(t, b.MediaAddr().String())
		v := viewPadded(t, b.loggedNode, room, peerOptions{tcp: true, answer: rewriteCandidatePort("tcp", portOf(box.Addr()))})
		disrupt(box)
		return b.sessionProbe(t, v)
	}
}

func portOf(a net.Addr) uint16 { return uint16(a.(*net.TCPAddr).Port) }

var relayLink = regexp.MustCompile(`<turn:([^>?]+)\?transport=udp>; rel="ice-server"; username="([^"]+)"; credential="([^"]+)"`)

// refusedByRelay returns an injector for a peer that can reach only the TURN server,
// which refuses it.
func refusedByRelay(role session.Role, login func(r *loggedNode, username, password string) (string, string)) func(*testing.T, *faultBed, string) causeProbe {
	return func(t *testing.T, b *faultBed, room string) causeProbe {
		t.Helper()
		o := peerOptions{lose: loseSTUN | loseDTLS | loseMedia}
		var p *peer
		if role == publisherRole {
			p = b.publisher(t, room, o)
		} else {
			createWaitingRoom(t, b.loggedNode, room)
			p = b.viewer(t, room, o)
		}
		m := relayLink.FindStringSubmatch(strings.Join(p.created.Values("Link"), "\n"))
		if m == nil {
			t.Fatalf("the 201 names no TURN server: %q", p.created.Values("Link"))
		}
		server, username, password := m[1], m[2], m[3]
		if login != nil {
			username, password = login(b.loggedNode, username, password)
		}
		for range 20 { // the quota is 16 per session
			if err := allocate(t, server, username, password); err != nil {
				return b.sessionProbe(t, p)
			}
		}
		t.Fatal("the relay refused no allocation")
		return nil
	}
}

// allocate requests a TURN allocation that lasts until the test ends.
func allocate(t *testing.T, server, username, password string) error {
	t.Helper()
	conn := listenUDP(t)
	client, err := turn.NewClient(&turn.ClientConfig{TURNServerAddr: server, Username: username, Password: password, Conn: conn})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close(); _ = conn.Close() })
	if err := client.Listen(); err != nil {
		t.Fatal(err)
	}
	relayed, err := client.Allocate()
	if err == nil {
		t.Cleanup(func() { _ = relayed.Close() })
	}
	return err
}
