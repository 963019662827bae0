package relay

import (
	"errors"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	port "github.com/sluicemedia/sluice/cluster/link"
)

// tlsIdentities returns the identities of two nodes of a TLS cluster.
func tlsIdentities(t *testing.T) (ids []*port.Identity) {
	t.Helper()
	text, err := port.NewAuthority("test")
	if err != nil {
		t.Fatal(err)
	}
	ca := filepath.Join(t.TempDir(), "ca")
	if err := os.WriteFile(ca, text, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"a", "b"} {
		id, err := port.LoadIdentity(port.IdentityConfig{Node: name, CA: ca, Log: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		ids = append(ids, id)
	}
	return ids
}

// unsentLimit returns the TCP_NOTSENT_LOWAT of the socket under conn.
func unsentLimit(t *testing.T, conn net.Conn) (n int) {
	t.Helper()
	for {
		c, ok := conn.(interface{ NetConn() net.Conn })
		if !ok {
			break
		}
		conn = c.NetConn()
	}
	c, ok := conn.(*net.TCPConn)
	if !ok {
		t.Fatalf("the underlying connection is a %T, want TCP", conn)
	}
	raw, err := c.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	var failed error
	err = raw.Control(func(fd uintptr) {
		n, failed = unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT)
	})
	if err = errors.Join(err, failed); err != nil {
		t.Fatal(err)
	}
	return n
}

// The test uses real cluster connections, with all their wrappers around the socket.
func TestConnectionsAreTuned(t *testing.T) {
	for name, ids := range map[string][]*port.Identity{"plain": {port.Plain("a"), port.Plain("b")}, "tls": tlsIdentities(t)} {
		t.Run(name, func(t *testing.T) {
			var ports []*port.Port
			for _, id := range ids {
				p, err := port.Listen("127.0.0.1:0", id, slog.New(slog.DiscardHandler))
				if err != nil {
					t.Fatal(err)
				}
				t.Cleanup(func() { _ = p.Close() })
				ports = append(ports, p)
			}
			media := ports[1].Listener(port.Media)
			out, err := ports[0].Dial(t.Context(), ports[1].Address(), "b", port.Media)
			if err != nil {
				t.Fatal(err)
			}
			in, err := media.Accept()
			if err != nil {
				t.Fatal(err)
			}
			for end, conn := range map[string]net.Conn{"dialled": out, "accepted": in} {
				configureConn(conn)
				if n := unsentLimit(t, conn); n != maxUnsent {
					t.Errorf("%s: got a limit of %d unsent bytes, want %d", end, n, maxUnsent)
				}
			}
		})
	}
}
