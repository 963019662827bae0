package udp

import (
	"errors"
	"net"
	"os"
	"testing"
	"time"
)

// The socket keeps its address, leaves the poller, and is released by Close.
func TestSendOnly(t *testing.T) {
	loopback := &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)}
	peer, peerErr := net.ListenUDP("udp4", loopback)
	c, err := net.ListenUDP("udp4", loopback)
	if err := errors.Join(peerErr, err); err != nil {
		t.Fatal(err)
	}
	defer peer.Close()
	s, err := NewSendOnly(c)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.file.SetDeadline(time.Now()); !errors.Is(err, os.ErrNoDeadline) {
		t.Errorf("got %v for a deadline, want %v, as for any file outside the poller", err, os.ErrNoDeadline)
	}
	to := peer.LocalAddr().(*net.UDPAddr).AddrPort()
	if _, err := s.WriteToUDPAddrPort([]byte("media"), to); err != nil {
		t.Fatal(err)
	}
	b := make([]byte, 16)
	if n, from, err := peer.ReadFrom(b); err != nil || string(b[:n]) != "media" || from.String() != c.LocalAddr().String() {
		t.Errorf("got %q from %v, %v, want media from %v", b[:n], from, err, c.LocalAddr())
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := s.WriteToUDPAddrPort([]byte("media"), to); err == nil {
		t.Error("a write succeeded after Close")
	}
}
