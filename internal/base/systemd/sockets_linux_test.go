package systemd

import (
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// manager is a service manager's file descriptor store.
type manager struct {
	t      *testing.T
	socket string
	synced chan struct{}

	mu   sync.Mutex // guards held
	held map[string]*os.File
}

func startManager(t *testing.T) *manager {
	t.Helper()
	dir, err := os.MkdirTemp("", "sd") //nolint:usetesting // the path of a socket must be short
	if err != nil {
		t.Fatal(err)
	}
	m := &manager{t: t, socket: filepath.Join(dir, "notify"), synced: make(chan struct{}), held: map[string]*os.File{}}
	t.Setenv("NOTIFY_SOCKET", m.socket)
	conn, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: m.socket})
	if err != nil {
		t.Fatal(err)
	}
	var serving sync.WaitGroup
	t.Cleanup(func() {
		_ = conn.Close()
		serving.Wait()
		for _, file := range m.held {
			_ = file.Close()
		}
		_ = os.RemoveAll(dir)
	})
	serving.Go(func() {
		for text, control := make([]byte, 256), make([]byte, 256); ; {
			n, size, _, _, err := conn.ReadMsgUnix(text, control)
			if err != nil {
				return
			}
			m.handle(string(text[:n]), control[:size])
		}
	})
	return m
}

func (m *manager) handle(text string, control []byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	_, name, _ := strings.Cut(text, "FDNAME=")
	switch {
	case strings.HasPrefix(text, "FDSTORE=1\n"):
		messages, _ := unix.ParseSocketControlMessage(control)
		fds, _ := unix.ParseUnixRights(&messages[0])
		m.held[name] = os.NewFile(uintptr(fds[0]), name)
	case strings.HasPrefix(text, "FDSTOREREMOVE=1\n"):
		_ = m.held[name].Close()
		delete(m.held, name)
	default:
		m.synced <- struct{}{}
	}
}

// start returns the Sockets of the service's next process, and the number of those that it has inherited.
func (m *manager) start() (s *Sockets, inherited int) {
	conn, err := net.Dial("unixgram", m.socket)
	if err != nil {
		m.t.Fatal(err)
	}
	defer conn.Close()
	if _, err := conn.Write([]byte("sync")); err != nil {
		m.t.Fatal(err)
	}
	<-m.synced
	m.mu.Lock()
	defer m.mu.Unlock()
	var files []*os.File
	for name, file := range m.held {
		raw, _ := file.SyscallConn()
		_ = raw.Control(func(fd uintptr) {
			copied, _ := syscall.Dup(int(fd))
			files = append(files, os.NewFile(uintptr(copied), name))
		})
	}
	return newSockets(files, m.socket, slog.New(slog.DiscardHandler)), len(files)
}

// freeAddress returns an address on which nothing listens.
func freeAddress(t *testing.T) netip.AddrPort {
	t.Helper()
	conn, err := net.ListenUDP("udp", nil)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	return netip.AddrPortFrom(netip.MustParseAddr("127.0.0.1"), conn.LocalAddr().(*net.UDPAddr).AddrPort().Port())
}

// run is a process that opens one socket and settles.
func run(t *testing.T, s *Sockets, at netip.AddrPort, keep bool) *net.UDPConn {
	t.Helper()
	conn, err := s.ListenUDP("udp", at)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	s.Settle(keep)
	return conn
}

func TestDatagramsWaitBetweenProcesses(t *testing.T) {
	m, at := startManager(t), freeAddress(t)
	first, _ := m.start()
	_ = run(t, first, at, true).Close()
	client, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(at))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	for _, text := range []string{"second", "third"} {
		if _, err := client.Write([]byte(text)); err != nil {
			t.Fatal(err)
		}
		next, inherited := m.start()
		if inherited != 1 {
			t.Fatalf("got %d sockets, want 1", inherited)
		}
		conn, b := run(t, next, at, true), make([]byte, 16)
		if n, err := conn.Read(b); string(b[:n]) != text {
			t.Errorf("got %q, %v, want %q", b[:n], err, text)
		}
		_ = conn.Close()
	}
}

func TestSocketsAreReleased(t *testing.T) {
	at := freeAddress(t)
	for name, tt := range map[string]struct {
		next netip.AddrPort
		keep bool
		want int
	}{
		"another port":       {freeAddress(t), true, 1},
		"another IP address": {netip.AddrPortFrom(netip.IPv4Unspecified(), at.Port()), true, 1},
		"nothing is kept":    {at, false, 0},
	} {
		t.Run(name, func(t *testing.T) {
			m := startManager(t)
			first, _ := m.start()
			_ = run(t, first, at, true).Close()
			second, _ := m.start()
			_ = run(t, second, tt.next, tt.keep).Close()
			third, inherited := m.start()
			_, hasNew := third.inherited[addressOf("udp", tt.next)]
			if inherited != tt.want || hasNew != tt.keep {
				t.Errorf("got %v, want %d socket on %v", third.inherited, tt.want, tt.next)
			}
			third.Settle(true)
		})
	}
}
