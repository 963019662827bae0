package mux

import (
	"errors"
	"net"
	"net/netip"
	"os"
	"testing"
	"time"

	"github.com/pion/ice/v4"
)

var _ ice.AddrPortReaderWriter = (*Pipe)(nil)

func testPipe(depth int) (*Pipe, *[][]byte) {
	var sent [][]byte
	return newPipe(depth, &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1}, &bufferPool{}, func(b []byte, _ netip.AddrPort) (int, error) {
		sent = append(sent, b)
		return len(b), nil
	}), &sent
}

func TestPipe(t *testing.T) {
	from := netip.MustParseAddrPort("127.0.0.1:7")
	p, sent := testPipe(2)
	if !p.Push([]byte("a"), from) || !p.Push([]byte("b"), from) || p.Push([]byte("c"), from) {
		t.Error("a pipe of depth 2 must accept exactly two datagrams")
	}
	buf := make([]byte, 10)
	if n, at, err := p.ReadFrom(buf); err != nil || string(buf[:n]) != "a" || at.String() != from.String() {
		t.Errorf("got %q from %v, %v", buf[:n], at, err)
	}
	if n, at, err := p.ReadFromAddrPort(buf); err != nil || string(buf[:n]) != "b" || at != from {
		t.Errorf("got %q from %v, %v", buf[:n], at, err)
	}
	if err := p.SetDeadline(time.Unix(1, 0)); err != nil {
		t.Error(err)
	}
	if _, _, err := p.ReadFrom(buf); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("got %v, want ErrDeadlineExceeded", err)
	}
	if err := errors.Join(p.SetReadDeadline(time.Time{}), p.SetWriteDeadline(time.Time{})); err != nil {
		t.Error(err)
	}
	if _, err := p.WriteTo([]byte("x"), net.UDPAddrFromAddrPort(from)); err != nil || len(*sent) != 1 {
		t.Errorf("got writes %q, %v, want one write", *sent, err)
	}
	if _, err := p.WriteTo([]byte("x"), &net.TCPAddr{}); err == nil {
		t.Error("wrote to a TCP address")
	}
	p.Mute()
	if n, err := p.WriteToAddrPort([]byte("x"), from); n != 1 || err != nil || len(*sent) != 1 {
		t.Errorf("got writes %q, %v after Mute, want no new write", *sent, err)
	}
	if err := errors.Join(p.Close(), p.Close()); err != nil {
		t.Error(err)
	}
	if _, _, err := p.ReadFrom(buf); !errors.Is(err, net.ErrClosed) {
		t.Errorf("got %v, want ErrClosed", err)
	}
	if p.LocalAddr().String() != "127.0.0.1:1" {
		t.Errorf("got local address %v, want 127.0.0.1:1", p.LocalAddr())
	}
}

// Reads fail once Limit datagrams have been read.
func TestPipeLimit(t *testing.T) {
	p, _ := testPipe(3)
	p.Limit = 2
	buf := make([]byte, 10)
	for range 3 {
		p.Push([]byte("a"), netip.AddrPort{})
	}
	for range 2 {
		if _, _, err := p.ReadFrom(buf); err != nil {
			t.Fatal(err)
		}
	}
	if _, _, err := p.ReadFrom(buf); !errors.Is(err, net.ErrClosed) {
		t.Errorf("got %v, want ErrClosed", err)
	}
}
