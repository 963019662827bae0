package mux

import (
	"log/slog"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/pion/stun/v4"

	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// sourceRig is a Mux on all addresses and a client on 127.0.0.1.
type sourceRig struct {
	t      *testing.T
	mux    *Mux
	client *net.UDPConn
	peer   netip.AddrPort
}

func newSourceRig(t *testing.T) *sourceRig {
	t.Helper()
	m, err := Listen(nil, netip.MustParseAddrPort("0.0.0.0:0"), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	go m.Run()
	t.Cleanup(func() { m.Close() })
	client, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	if err := client.SetReadDeadline(time.Now().Add(testwait.HangGuard)); err != nil {
		t.Fatal(err)
	}
	return &sourceRig{t, m, client, netip.MustParseAddrPort(client.LocalAddr().String())}
}

func (r *sourceRig) wantFrom(what, want string) {
	r.t.Helper()
	if _, from, err := r.client.ReadFromUDPAddrPort(make([]byte, 100)); err != nil || from.Addr().String() != want {
		r.t.Errorf("%s: got a datagram from %v, %v, want %s", what, from, err, want)
	}
}

// One client socket checks several local addresses before pion/ice answers.
func TestSourceOfResponses(t *testing.T) {
	r := newSourceRig(t)
	m := r.mux
	owner := NewRoute(m, nopObserver{}, &lastMedia{})
	m.Bind(r.peer, owner)
	locals := []string{"127.0.0.2", "127.0.0.3", "127.0.0.4"}
	var responses [][]byte
	for i, local := range locals {
		res := Responder{Destination: netip.MustParseAddr(local)}
		res.request.raw, res.request.nominates = stun.MustBuild(stun.TransactionID, stun.BindingRequest).Raw, i == 1
		m.expectResponse(&res, r.peer)
		responses = append(responses, appendHeader(nil, bindingSuccess, res.request.transaction()))
	}
	for i, local := range locals {
		if _, err := m.writePublishers(responses[i], r.peer); err != nil {
			t.Fatal(err)
		}
		r.wantFrom("response", local)
	}
	if _, err := m.writePublishers([]byte{0x80}, r.peer); err != nil {
		t.Fatal(err)
	}
	r.wantFrom("RTCP on the nominated pair", locals[1])
	m.Unbind(owner, r.peer)
	if n := len(m.sources.ofPeer) + len(m.sources.ofCheck); n != 0 {
		t.Errorf("got %d entries after the peer has left, want 0", n)
	}
}

func TestSourceOfSharedSTUNPort(t *testing.T) {
	r := newSourceRig(t)
	server := STUNConn(r.mux).(stunConn)
	defer server.Close()
	to := netip.AddrPortFrom(netip.MustParseAddr("127.0.0.2"), r.mux.Addr().Port())
	if _, err := r.client.WriteToUDPAddrPort(stun.MustBuild(stun.TransactionID, stun.BindingRequest).Raw, to); err != nil {
		t.Fatal(err)
	}
	b := make([]byte, 100)
	n, from, local, err := server.ReadDatagram(b)
	if err != nil {
		t.Fatal(err)
	}
	if err := server.WriteDatagram(b[:n], from, local); err != nil {
		t.Fatal(err)
	}
	r.wantFrom("response", "127.0.0.2")
}

// A router forwards the peer's checks to the machine's new address, and the peer has no reason to nominate again.
func TestSourceLeavesALostAddress(t *testing.T) {
	r := newSourceRig(t)
	r.mux.Bind(r.peer, NewRoute(r.mux, nopObserver{}, &lastMedia{}))
	for _, step := range []struct{ checked, want string }{
		{"203.0.113.254", "203.0.113.254"}, // no machine has it
		{"127.0.0.2", "127.0.0.2"},
		{"127.0.0.3", "127.0.0.2"},
	} {
		r.mux.SelectSource(r.peer, netip.MustParseAddr(step.checked), false)
		if got := r.mux.Source(r.peer); got.String() != step.want {
			t.Errorf("after a check to %s: got the source %s, want %s", step.checked, got, step.want)
		}
	}
}
