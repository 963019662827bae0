package udp

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/test/testenv"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// readers holds this system's implementation of Read and the portable one.
var readers = map[string]func(*Reader, Handler) error{"read": (*Reader).Read, "each": (*Reader).readEach}

// readFrom opens a socket and starts read on it. The stop function closes the socket
// and returns the reader's error.
func readFrom(tb testing.TB, network, at string, read func(*Reader, Handler) error,
	handle func([]byte, netip.AddrPort, netip.Addr),
) (to *net.UDPAddr, stop func() error) {
	tb.Helper()
	conn, err := net.ListenUDP(network, net.UDPAddrFromAddrPort(netip.MustParseAddrPort(at)))
	if err != nil {
		tb.Fatal(err)
	}
	_ = conn.SetReadBuffer(8 << 20) // best effort
	wrapped, err := NewConn(conn)
	if err != nil {
		tb.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { // stop waits for it
		ended <- read(NewReader(wrapped, 32), func(b []byte, from netip.AddrPort, local netip.Addr) bool {
			handle(b, from, local)
			return true
		})
	}()
	return conn.LocalAddr().(*net.UDPAddr), func() error { conn.Close(); return <-ended }
}

type receivedDatagram struct {
	from netip.AddrPort
	b    []byte
}

// Both readers deliver whole datagrams with the sender's unmapped address, and return
// when the socket is closed.
func TestRead(t *testing.T) {
	for name, read := range readers {
		for _, c := range []struct{ network, at, sender string }{
			{"udp4", "127.0.0.1:0", "127.0.0.1:0"},
			{"udp6", "[::1]:0", "[::1]:0"},
			{"udp", "[::]:0", "127.0.0.1:0"}, // the socket sees an IPv4-mapped address
			{"udp", "[::]:0", "[::1]:0"},
		} {
			t.Run(fmt.Sprintf("%s %s from %s", name, c.at, c.sender), func(t *testing.T) {
				testenv.NeedAddresses(t, c.at)
				got := make(chan receivedDatagram, 1024)
				to, stop := readFrom(t, c.network, c.at, read, func(b []byte, from netip.AddrPort, _ netip.Addr) {
					got <- receivedDatagram{from, bytes.Clone(b)}
				})
				from := netip.MustParseAddrPort(c.sender)
				sock, err := net.DialUDP("udp", net.UDPAddrFromAddrPort(from), &net.UDPAddr{IP: from.Addr().AsSlice(), Port: to.Port})
				if err != nil {
					t.Fatal(err)
				}
				defer sock.Close()
				here := sock.LocalAddr().(*net.UDPAddr).AddrPort()
				sizes := []int{1, 0, 1200, MaxDatagram, MaxDatagram + 100}
				for i := range 200 { // more than one batch
					sizes = append(sizes, i)
				}
				for i, n := range sizes {
					if _, err := sock.Write(bytes.Repeat([]byte{byte(i)}, n)); err != nil {
						t.Fatal(err)
					}
				}
				for i, n := range sizes {
					select {
					case h := <-got:
						want := bytes.Repeat([]byte{byte(i)}, min(n, MaxDatagram))
						if h.from != here || !bytes.Equal(h.b, want) {
							t.Fatalf("got %d bytes %.4x from %v, want %d bytes %.4x from %v", len(h.b), h.b, h.from, len(want), want, here)
						}
					case <-time.After(testwait.HangGuard):
						t.Fatalf("datagram %d did not arrive", i)
					}
				}
				if err := stop(); !errors.Is(err, net.ErrClosed) {
					t.Errorf("got %v, want %v", err, net.ErrClosed)
				}
			})
		}
	}
}

// A reader misses neither a datagram that arrives while it handles another, nor one
// that arrives after a pause.
func TestReadMissesNothing(t *testing.T) {
	for name, read := range readers {
		t.Run(name, func(t *testing.T) {
			got := make(chan byte)
			to, stop := readFrom(t, "udp4", "127.0.0.1:0", read, func(b []byte, _ netip.AddrPort, _ netip.Addr) { got <- b[0] })
			sock, err := net.DialUDP("udp4", nil, to)
			if err != nil {
				t.Fatal(err)
			}
			defer sock.Close()
			expect := func(want byte) {
				t.Helper()
				select {
				case b := <-got:
					if b != want {
						t.Fatalf("got %d, want %d", b, want)
					}
				case <-time.After(testwait.HangGuard):
					t.Fatalf("datagram %d did not arrive", want)
				}
			}
			for i := range byte(200) {
				for j := range i % 40 { // these queue up while the handler blocks on the first
					if _, err := sock.Write([]byte{j}); err != nil {
						t.Fatal(err)
					}
					runtime.Gosched()
				}
				for j := range i % 40 {
					expect(j)
				}
			}
			if err := stop(); !errors.Is(err, net.ErrClosed) {
				t.Errorf("got %v, want ErrClosed", err)
			}
		})
	}
}

// After the handler has stopped a reader, the next call continues with the next datagram,
// wherever in a batch that is.
func TestReadResumes(t *testing.T) {
	const batch, total = 4, 30
	for name, read := range readers {
		for step := 1; step <= batch+1; step++ {
			plain, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
			if err != nil {
				t.Fatal(err)
			}
			defer plain.Close()
			conn, err := NewClientConn(plain)
			if err = errors.Join(err, plain.SetReadDeadline(time.Now().Add(testwait.HangGuard))); err != nil {
				t.Fatal(err)
			}
			var got, want []byte
			for i := range byte(total) {
				want = append(want, i)
				if err := conn.WriteDatagram([]byte{i}, plain.LocalAddr().(*net.UDPAddr).AddrPort(), netip.Addr{}); err != nil {
					t.Fatal(err)
				}
			}
			for r := NewReader(conn, batch); len(got) < total; {
				until := min(len(got)+step, total)
				err := read(r, func(b []byte, _ netip.AddrPort, _ netip.Addr) bool {
					got = append(got, b...)
					return len(got) < until
				})
				if err != nil || !bytes.Equal(got, want[:until]) {
					t.Fatalf("%s, %d at a time: got %v, %v, want %v", name, step, got, err, want[:until])
				}
			}
		}
	}
}

// A reader returns after Close even during a flood.
func TestReadEndsDuringFlood(t *testing.T) {
	for name, read := range readers {
		t.Run(name, func(t *testing.T) {
			var flood atomic.Pointer[net.UDPConn]
			var over atomic.Bool // stops the flood if the reader does not return
			flowing := make(chan struct{}, 1)
			n := 0
			to, stop := readFrom(t, "udp4", "127.0.0.1:0", read, func(b []byte, _ netip.AddrPort, _ netip.Addr) {
				for range 2 { // keeps more than one datagram queued
					if !over.Load() {
						_, _ = flood.Load().Write(b)
					}
				}
				n++
				if n == 1000 {
					flowing <- struct{}{}
				}
			})
			sock, err := net.DialUDP("udp4", nil, to)
			if err != nil {
				t.Fatal(err)
			}
			defer sock.Close()
			flood.Store(sock)
			if _, err := sock.Write([]byte("flood")); err != nil {
				t.Fatal(err)
			}
			<-flowing
			late := time.AfterFunc(10*time.Second, func() { over.Store(true) })
			defer late.Stop()
			if err := stop(); !errors.Is(err, net.ErrClosed) || over.Load() {
				t.Errorf("got %v, returned during the flood: %t; want ErrClosed and true", err, !over.Load())
			}
		})
	}
}

func TestReadDoesNotAllocate(t *testing.T) {
	for name, read := range readers {
		got := make(chan struct{}, 64)
		to, stop := readFrom(t, "udp", "[::]:0", read, func([]byte, netip.AddrPort, netip.Addr) { got <- struct{}{} })
		sock, err := net.DialUDP("udp4", nil, &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: to.Port})
		if err != nil {
			t.Fatal(err)
		}
		b := make([]byte, 100)
		if n := testing.AllocsPerRun(200, func() {
			for range 3 {
				_, _ = sock.Write(b)
			}
			for range 3 {
				<-got
			}
		}); n != 0 {
			t.Errorf("%s: got %v allocations, want 0", name, n)
		}
		sock.Close()
		if err := stop(); !errors.Is(err, net.ErrClosed) {
			t.Errorf("%s: got %v, want ErrClosed", name, err)
		}
	}
}
