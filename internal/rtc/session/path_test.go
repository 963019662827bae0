package session_test

import (
	"fmt"
	"net"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pion/stun/v4"

	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/mux"
	"github.com/sluicemedia/sluice/internal/rtc/session"
)

// relayWriter sends to a peer through a separate socket, as a relay does.
type relayWriter struct {
	conn *net.UDPConn
	to   netip.AddrPort
	sent atomic.Int64
}

func (w *relayWriter) WriteDatagram(b []byte) bool {
	_, err := w.conn.WriteToUDPAddrPort(b, w.to)
	w.sent.Add(1)
	return err == nil
}

// startRelay runs a relay to the table. It returns the function that directs an answer to
// the relay, and the number of paths that have ended.
func startRelay(t *testing.T, table *session.Table) (elsewhere func(answer string) string, ended *atomic.Int64) {
	t.Helper()
	ended = new(atomic.Int64)
	relay, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	seen := netip.MustParseAddrPort("203.0.113.7:4242")
	paths := make(map[netip.AddrPort]*mux.Path)
	done := make(chan struct{})
	t.Cleanup(func() { _ = relay.Close(); <-done })
	go func() {
		defer close(done)
		for b := make([]byte, 2048); ; {
			n, from, err := relay.ReadFromUDPAddrPort(b)
			if err != nil {
				break
			}
			if paths[from] == nil {
				paths[from] = table.OpenPath(mux.PathConfig{
					Peer: seen, Transport: mux.TransportRelay,
					Writer: &relayWriter{conn: relay, to: from}, Ended: func() { ended.Add(1) },
				})
			}
			paths[from].Receive(b[:n])
		}
		for _, p := range paths {
			p.Close()
			p.Close() // closing twice is harmless
		}
	}()
	port := relay.LocalAddr().(*net.UDPAddr).AddrPort().Port()
	return func(answer string) string { return redirect(answer, table.MediaAddr().Port(), port) }, ended
}

// A viewer can connect and play over a Path, without using the media socket.
func TestPath(t *testing.T) {
	t.Parallel()
	table := newTable(t, nil)
	elsewhere, ended := startRelay(t, table)
	w := view(t, table, viewerOptions{answer: elsewhere})
	v := w.awaitConnected()
	w.awaitMedia(v, "relayed")
	if got := w.session.Info().Transport; got != mux.TransportRelay {
		t.Errorf("got transport %q, want relay", got)
	}
	w.session.Close(diagnosis.CauseDeleted)
	w.ended(diagnosis.CauseDeleted)
	if ended.Load() == 0 {
		t.Error("the path's Ended callback was not called")
	}
}

// A STUN server on the media port receives STUN and ChannelData, but no checks or
// session traffic.
func TestSTUNConn(t *testing.T) {
	t.Parallel()
	table := newTable(t, nil)
	client, err := net.Dial("udp4", table.MediaAddr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = client.Close() }()
	server := table.STUNConn()
	defer func() { _ = server.Close() }()
	binding := stun.MustBuild(stun.TransactionID, stun.BindingRequest, stun.Fingerprint)
	for _, b := range [][]byte{
		binding.Raw,
		stun.MustBuild(stun.TransactionID, stun.NewType(stun.MethodAllocate, stun.ClassRequest)).Raw,
		{0x40, 0x00, 0x00, 0x02, 0xab, 0xcd, 0, 0}, // ChannelData
	} {
		for _, noise := range [][]byte{bindingFor(t, "unknown:peer"), {0x80, 96, 0, 1}, {22, 254, 253}, {200}} {
			if _, err := client.Write(noise); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := client.Write(b); err != nil {
			t.Fatal(err)
		}
		got := make([]byte, 2048)
		if err := server.SetReadDeadline(time.Now().Add(waitTimeout)); err != nil {
			t.Fatal(err)
		}
		n, from, err := server.ReadFrom(got)
		if err != nil || string(got[:n]) != string(b) || from.String() != client.LocalAddr().String() {
			t.Fatalf("got %x from %v, %v; want %x", got[:n], from, err, b)
		}
		if _, err := server.WriteTo([]byte("answer"), from); err != nil {
			t.Fatal(err)
		}
		if n, err := client.Read(got); err != nil || string(got[:n]) != "answer" {
			t.Fatalf("got %q, %v, want the server's response", got[:n], err)
		}
	}
}

// redirect replaces the port in the candidates of an answer.
func redirect(answer string, from, to uint16) string {
	return strings.ReplaceAll(answer, fmt.Sprintf(" %d typ host", from), fmt.Sprintf(" %d typ host", to))
}
