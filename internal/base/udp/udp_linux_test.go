package udp

import (
	"errors"
	"net"
	"net/netip"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/sluicemedia/sluice/internal/test/testenv"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func listen(t *testing.T, network, at string) (*Conn, netip.AddrPort) {
	t.Helper()
	plain, err := net.ListenUDP(network, net.UDPAddrFromAddrPort(netip.MustParseAddrPort(at)))
	if err != nil {
		t.Fatal(err)
	}
	c, err := NewConn(plain)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	if err := c.SetReadDeadline(time.Now().Add(testwait.HangGuard)); err != nil {
		t.Fatal(err)
	}
	return c, netip.MustParseAddrPort(c.LocalAddr().String())
}

func TestReplyFromRequestedAddress(t *testing.T) {
	for _, tc := range []struct{ network, at, client, server string }{
		{"udp4", "0.0.0.0:0", "127.0.0.1:0", "127.0.0.2"},
		{"udp", "[::]:0", "127.0.0.1:0", "127.0.0.3"},
		{"udp", "[::]:0", "[::1]:0", "::1"},
		{"udp6", "[::]:0", "[::1]:0", "::1"},
		{"udp", "127.0.0.2:0", "127.0.0.1:0", "127.0.0.2"},
	} {
		testenv.NeedAddresses(t, tc.at)
		server, at := listen(t, tc.network, tc.at)
		client, _ := listen(t, "udp", tc.client)
		want := netip.AddrPortFrom(netip.MustParseAddr(tc.server), at.Port())
		b := make([]byte, 10)
		allocations := testing.AllocsPerRun(5, func() {
			if err := client.WriteDatagram(b, want, netip.Addr{}); err != nil {
				t.Fatal(err)
			}
			n, from, local, err := server.ReadDatagram(b)
			if err = errors.Join(err, server.WriteDatagram(b[:n], from, local)); err != nil {
				t.Fatal(err)
			}
			if _, got, _, err := client.ReadDatagram(b); err != nil || got != want {
				t.Fatalf("%+v: got a reply from %v, %v, want %v", tc, got, err, want)
			}
		})
		if allocations != 0 {
			t.Errorf("%+v: got %v allocations, want 0", tc, allocations)
		}
	}
}

func TestFullBuffer(t *testing.T) {
	peer, to := listen(t, "udp4", "127.0.0.1:0")
	synctest.Test(t, func(t *testing.T) {
		c, _ := listen(t, "udp4", "127.0.0.1:0")
		send := c.sender.call
		setFull := func(full bool) { // a loopback socket never fills up by itself
			c.mu.Lock()
			defer c.mu.Unlock()
			c.sender.call = send
			if full {
				c.sender.call = func(uintptr) bool { c.sender.errno = unix.EAGAIN; return true }
			}
		}
		write := func(text string) {
			if err := c.WriteDatagram([]byte(text), to, netip.Addr{}); err != nil {
				t.Fatal(err)
			}
		}
		setFull(true)
		write("expires")
		time.Sleep(MaxWait / 2)
		write("waits")
		if err := c.WriteDatagram(make([]byte, MaxQueued), to, netip.Addr{}); !errors.Is(err, syscall.ENOBUFS) {
			t.Errorf("above the size limit: got %v, want ENOBUFS", err)
		}
		time.Sleep(MaxWait * 3 / 4)
		setFull(false)
		write("follows")
		time.Sleep(2 * RetryInterval)
		if expired, shared := c.Expired(), c.SharedDrops(); expired != 1 || shared != 0 {
			t.Errorf("got %d expired and %d shared drops, want 1 and 0", expired, shared)
		}
	})
	b := make([]byte, 10)
	for _, want := range []string{"waits", "follows"} {
		if n, err := peer.UDPConn.Read(b); err != nil || string(b[:n]) != want {
			t.Fatalf("got %q, %v, want %q", b[:n], err, want)
		}
	}
}

func TestClientConnDoesNotQueue(t *testing.T) {
	peer, to := listen(t, "udp4", "127.0.0.1:0")
	c, err := NewClientConn(peer.UDPConn)
	if err != nil {
		t.Fatal(err)
	}
	c.sender.call = func(uintptr) bool { c.sender.errno = unix.EAGAIN; return true }
	if err := c.WriteDatagram([]byte("dropped"), to, netip.Addr{}); !errors.Is(err, syscall.EAGAIN) || len(c.queue) != 0 {
		t.Errorf("got %v and %d queued datagrams, want EAGAIN and 0", err, len(c.queue))
	}
}

func TestSharedDrops(t *testing.T) {
	var d SharedDrops[string]
	now := time.Now()
	for i, step := range []struct {
		after time.Duration
		flow  string
		want  uint64
	}{{0, "a", 0}, {0, "a", 0}, {dropWindow, "b", 0}, {0, "a", 1}, {time.Second, "a", 2}, {time.Second, "a", 2}} {
		now = now.Add(step.after)
		d.Add(step.flow, 1, now)
		if d.Count() != step.want {
			t.Errorf("step %d: got %d, want %d", i, d.Count(), step.want)
		}
	}
}

// A privileged process gets what it requests, any other at least the default.
func TestBuffers(t *testing.T) {
	const size = 64 << 20
	c, _ := listen(t, "udp4", "127.0.0.1:0")
	probe, _ := listen(t, "udp4", "127.0.0.1:0")
	privileged := !errors.Is(forceReadBuffer(probe.UDPConn, size), os.ErrPermission)
	for _, option := range []int{unix.SO_SNDBUF, unix.SO_RCVBUF} {
		if err := setOption(c.UDPConn, unix.SOL_SOCKET, option, 4096); err != nil {
			t.Fatal(err)
		}
	}
	if err := SetBuffers(c.UDPConn, size); err != nil {
		t.Fatal(err)
	}
	err := c.sender.raw.Control(func(fd uintptr) {
		for _, option := range []int{unix.SO_SNDBUF, unix.SO_RCVBUF} {
			got, err := unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, option)
			if err != nil || got <= 2*4096 || privileged && got != 2*size {
				t.Errorf("option %d, privileged %t: got %d, %v", option, privileged, got, err)
			}
		}
	})
	if err != nil {
		t.Fatal(err)
	}
}
