package mux

import (
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"runtime"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/test/testenv"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// openOn opens media sockets with GOMAXPROCS set to 4.
func openOn(t *testing.T, at string) mediaSockets {
	t.Helper()
	testenv.NeedAddresses(t, at)
	before := runtime.GOMAXPROCS(4)
	t.Cleanup(func() { runtime.GOMAXPROCS(before) })
	s, err := openMedia(nil, netip.MustParseAddrPort(at), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.close() })
	if len(s.senders) != 4 || len(s.writers()) != 4 {
		t.Fatalf("got %d sender sockets and %d writers for 4 cores, want 4 of each", len(s.senders), len(s.writers()))
	}
	return s
}

var listenAddresses = map[string]string{ // listen address to the address that reaches it
	"127.0.0.1:0": "127.0.0.1",
	"[::1]:0":     "::1",
	"0.0.0.0:0":   "127.0.0.1",
	"[::]:0":      "::1",
}

// The first socket receives from every peer, and all sockets send from its address.
func TestMediaSockets(t *testing.T) {
	for at, host := range listenAddresses {
		t.Run(at, func(t *testing.T) {
			s := openOn(t, at)
			local, ok := s.first.LocalAddr().(*net.UDPAddr)
			if !ok {
				t.Fatal("no UDP address")
			}
			to := netip.AddrPortFrom(netip.MustParseAddr(host), uint16(local.Port))
			deadline := time.Now().Add(testwait.HangGuard)
			buf := make([]byte, 100)
			for range 64 {
				peer, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(to))
				if err != nil {
					t.Fatal(err)
				}
				if _, err := peer.Write([]byte("to the first")); err != nil {
					t.Fatal(err)
				}
				_ = s.first.SetReadDeadline(deadline)
				n, from, err := s.first.ReadFromUDPAddrPort(buf)
				if err != nil || string(buf[:n]) != "to the first" {
					t.Fatalf("the first socket got %q, %v", buf[:n], err)
				}
				for _, w := range s.writers() {
					if _, err := w.WriteToUDPAddrPort([]byte("back"), from); err != nil {
						t.Fatal(err)
					}
					_ = peer.SetReadDeadline(deadline)
					// A connected socket receives only from its peer's address.
					if n, err := peer.Read(buf); err != nil || string(buf[:n]) != "back" {
						t.Fatalf("the peer got %q, %v", buf[:n], err)
					}
				}
				_ = peer.Close()
			}
		})
	}
}

// A write that blocks on the first socket holds that socket's lock. It must not block
// the shards of the egress plane.
func TestShardsDoNotBlockOnFirstSocket(t *testing.T) {
	s := openOn(t, "127.0.0.1:0")
	raw, err := s.first.(*net.UDPConn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	waiting, release, done := make(chan struct{}), make(chan struct{}), make(chan error, 1)
	go func() {
		done <- raw.Write(func(uintptr) bool {
			close(waiting)
			<-release
			return true
		})
	}()
	<-waiting
	sent := make(chan error, 1)
	go func() {
		var err error
		for _, w := range s.writers() {
			_, e := w.WriteToUDPAddrPort([]byte("media"), s.first.LocalAddr().(*net.UDPAddr).AddrPort())
			err = errors.Join(err, e)
		}
		sent <- err
	}()
	select {
	case err = <-sent:
	case <-time.After(testwait.HangGuard):
		err = errors.New("a shard is blocked")
	}
	close(release)
	if err := errors.Join(err, <-done); err != nil {
		t.Error(err)
	}
}

// SO_REUSEPORT on the node's own sockets does not let a second node bind the address.
func TestMediaSocketsAreNotShared(t *testing.T) {
	for at := range listenAddresses {
		s := openOn(t, at)
		taken := s.first.LocalAddr().String()
		other, err := openMedia(nil, netip.MustParseAddrPort(taken), slog.New(slog.DiscardHandler))
		if err == nil {
			_ = other.close()
			t.Errorf("%s was opened twice", taken)
		}
	}
}

func TestMediaSocketsOfOneCore(t *testing.T) {
	before := runtime.GOMAXPROCS(1)
	defer runtime.GOMAXPROCS(before)
	s, err := openMedia(nil, netip.MustParseAddrPort("127.0.0.1:0"), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.close() })
	if len(s.senders) != 1 || len(s.writers()) != 1 {
		t.Errorf("got %d sender sockets and %d writers, want 1 of each", len(s.senders), len(s.writers()))
	}
}
