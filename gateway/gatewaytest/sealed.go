package gatewaytest

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pion/dtls/v3"
	"github.com/pion/dtls/v3/pkg/crypto/selfsign"
	"github.com/pion/rtcp"
	"github.com/pion/srtp/v3"
	"github.com/pion/stun/v4"
	"github.com/pion/transport/v5/packetio"

	"github.com/sluicemedia/sluice/internal/base/dtlsclient"
	"github.com/sluicemedia/sluice/internal/base/udp"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

// SealedOptions configures a SealedViewer.
type SealedOptions struct {
	Profile     dtls.SRTPProtectionProfile // the only profile offered
	RTX         bool                       // for video only
	Passive     bool                       // offer setup:passive: the node is the DTLS client
	TransportCC bool                       // offer transport-wide sequence numbers
}

// SealedViewer is a viewer that decrypts every datagram itself, with pion's
// srtp.Context, and compares it with what was published (sealedstream.go). Its counts
// include every datagram received.
type SealedViewer struct {
	t       testing.TB
	options SealedOptions
	client  *http.Client
	base    string
	// Path is the session URL's path.
	Path string

	ufrag, pwd   string
	remote       sealedAnswer
	fromDTLS     *packetio.Buffer
	dtls         *dtls.Conn
	done         chan struct{}
	reading      sync.WaitGroup
	closed       sync.Once
	disconnected bool

	mu         sync.Mutex // guards the fields below
	conn       udp.Socket
	conns      []udp.Socket
	checked    chan struct{} // capacity 1; signals a response to a connectivity check
	in, out    *srtp.Context // nil until the handshake is complete
	early      [][]byte      // media received before that
	streams    map[uint32]*sealedStream
	rtxStreams map[uint32]*sealedStream // by RTX SSRC
	counts     SealedCounts
	faults     []string
}

// ViewSealed joins a room and returns once the SRTP keys are established.
func ViewSealed(t testing.TB, n *Node, room string, o SealedOptions) *SealedViewer {
	t.Helper()
	v := &SealedViewer{
		t: t, options: o, client: n.Client, base: n.LocalURL(),
		ufrag: fmt.Sprintf("u%07d", time.Now().UnixNano()%1e7), pwd: strings.Repeat("password", 3),
		fromDTLS: packetio.NewBuffer(), done: make(chan struct{}), checked: make(chan struct{}, 1),
		streams: map[uint32]*sealedStream{}, rtxStreams: map[uint32]*sealedStream{},
	}
	t.Cleanup(v.Close)
	certificate, err := selfsign.GenerateSelfSigned()
	if err != nil {
		t.Fatal(err)
	}
	v.post(room, certificate.Certificate[0])
	for kind, ssrcs := range v.remote.ssrcs {
		s := newSealedStream(v, kind, ssrcs[0])
		v.streams[s.ssrc] = s
		if len(ssrcs) > 1 {
			v.rtxStreams[ssrcs[1]] = s
		}
	}
	v.open()
	if err := v.handshake(certificate); err != nil {
		t.Fatal(err)
	}
	v.reading.Go(v.keepAlive)
	return v
}

// post sends the offer and parses the answer.
func (v *SealedViewer) post(room string, certificate []byte) {
	v.t.Helper()
	resp, err := v.client.Post(v.base+"/whep/"+room, "application/sdp", strings.NewReader(v.offer(certificate)))
	if err != nil {
		v.t.Fatal(err)
	}
	body, err := io.ReadAll(resp.Body)
	_ = resp.Body.Close()
	_, path, found := strings.Cut(resp.Header.Get("Location"), "/s/")
	if err != nil || resp.StatusCode != http.StatusCreated || !found {
		v.t.Fatalf("POST: %d %s %v", resp.StatusCode, body, err)
	}
	v.Path = "/s/" + path
	v.remote, err = readSealedAnswer(string(body))
	if err != nil {
		v.t.Fatalf("%v: %s", err, body)
	}
}

// open opens a new socket, and checks and nominates its path.
func (v *SealedViewer) open() {
	v.t.Helper()
	conn, err := sim.ClientEnv(v.t).ListenUDP("udp", netip.AddrPortFrom(v.remote.addr.AddrPort().Addr().Unmap(), 0))
	if err != nil {
		v.t.Fatal(err)
	}
	if system, ok := conn.(*net.UDPConn); ok {
		_ = system.SetReadBuffer(8 << 20) // as far as the system allows
	}
	v.mu.Lock()
	v.conn = conn
	v.conns = append(v.conns, conn)
	v.mu.Unlock()
	v.reading.Go(func() { v.read(conn) })
	for range 200 {
		v.check()
		select {
		case <-v.checked:
			return
		case <-time.After(50 * time.Millisecond):
		}
	}
	v.t.Fatal("no check was answered")
}

// Move continues the session from a new port.
func (v *SealedViewer) Move() {
	v.t.Helper()
	select {
	case <-v.checked: // discard the response to an earlier check
	default:
	}
	v.open()
}

// Vanish closes the sockets without notifying the node.
func (v *SealedViewer) Vanish() {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, c := range v.conns {
		_ = c.Close()
	}
	v.disconnected = true
}

func (v *SealedViewer) check() {
	m, err := stun.Build(stun.TransactionID, stun.BindingRequest, stun.NewUsername(v.remote.ufrag+":"+v.ufrag),
		stun.RawAttribute{Type: stun.AttrPriority, Value: binary.BigEndian.AppendUint32(nil, 1853824767)},
		stun.RawAttribute{Type: stun.AttrICEControlling, Value: make([]byte, 8)},
		stun.RawAttribute{Type: stun.AttrUseCandidate}, stun.NewShortTermIntegrity(v.remote.pwd), stun.Fingerprint)
	if err != nil {
		v.t.Error(err)
		return
	}
	_, _ = v.socket().WriteTo(m.Raw, v.remote.addr) // checks are repeated
}

func (v *SealedViewer) socket() udp.Socket {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.conn
}

// handshake runs DTLS and derives the SRTP keys.
func (v *SealedViewer) handshake(certificate tls.Certificate) (err error) {
	ctx, cancel := context.WithTimeout(v.t.Context(), 15*time.Second)
	defer cancel()
	if v.remote.active != v.options.Passive {
		return fmt.Errorf("the node is active: %t", v.remote.active)
	}
	v.dtls, err = dtlsclient.NewConn(sealedPipe{v}, v.remote.addr, !v.remote.active,
		dtls.WithCertificates(certificate), dtls.WithSRTPProtectionProfiles(v.options.Profile))
	if err != nil {
		return err
	}
	keys, err := dtlsclient.Handshake(ctx, v.dtls, !v.remote.active)
	if err != nil {
		return fmt.Errorf("handshake: %w", err)
	}
	if keys.Profile != srtp.ProtectionProfile(v.options.Profile) {
		return fmt.Errorf("the profile is %v, want %v", keys.Profile, v.options.Profile)
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.in, v.out = keys.In, keys.Out
	for _, b := range v.early {
		v.media(b)
	}
	v.early = nil
	return nil
}

// keepAlive sends consent checks and receiver reports.
func (v *SealedViewer) keepAlive() {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		v.check()
		v.mu.Lock()
		v.send(&rtcp.ReceiverReport{SSRC: 1})
		v.mu.Unlock()
		select {
		case <-tick.C:
		case <-v.done:
			return
		}
	}
}

// send encrypts and sends an RTCP packet. The caller must hold v.mu.
func (v *SealedViewer) send(p rtcp.Packet) {
	raw, err := p.Marshal()
	if err == nil {
		raw, err = v.out.EncryptRTCP(nil, raw, nil)
	}
	if err != nil {
		v.t.Error(err)
		return
	}
	_, _ = v.conn.WriteTo(raw, v.remote.addr) // a failure is like packet loss
}

// read demultiplexes the datagrams of one socket.
func (v *SealedViewer) read(conn udp.Socket) {
	buf := make([]byte, 1<<16)
	for {
		n, _, err := conn.ReadFrom(buf)
		if err != nil {
			return
		}
		b := append([]byte(nil), buf[:n]...)
		switch {
		case n == 0:
		case b[0] < 4:
			m := &stun.Message{Raw: b}
			if m.Decode() == nil && m.Type == stun.BindingSuccess {
				select {
				case v.checked <- struct{}{}:
				default:
				}
			}
		case b[0] < 64:
			_, _ = v.fromDTLS.Write(b, nil) // dropped if the buffer is full
		default:
			v.mu.Lock()
			if v.in == nil {
				v.early = append(v.early, b)
			} else {
				v.media(b)
			}
			v.mu.Unlock()
		}
	}
}

// Close ends the session. Further calls do nothing.
func (v *SealedViewer) Close() {
	v.closed.Do(func() {
		close(v.done)
		if v.Path != "" && !v.disconnected {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(v.t.Context()), 5*time.Second)
			defer cancel()
			if r, err := http.NewRequestWithContext(ctx, http.MethodDelete, v.base+v.Path, nil); err == nil {
				if resp, err := v.client.Do(r); err == nil { // the node may be gone
					_ = resp.Body.Close()
				}
			}
		}
		if v.dtls != nil {
			_ = v.dtls.Close()
		}
		_ = v.fromDTLS.Close()
		v.Vanish()
		v.reading.Wait()
	})
}

// sealedPipe is the net.PacketConn of a SealedViewer's DTLS connection.
type sealedPipe struct{ v *SealedViewer }

func (p sealedPipe) ReadFrom(b []byte) (int, net.Addr, error) {
	n, _, err := p.v.fromDTLS.Read(b, nil)
	return n, p.v.remote.addr, err
}

func (p sealedPipe) WriteTo(b []byte, _ net.Addr) (int, error) {
	return p.v.socket().WriteTo(b, p.v.remote.addr)
}

func (p sealedPipe) Close() error                      { return nil }
func (p sealedPipe) LocalAddr() net.Addr               { return p.v.socket().LocalAddr() }
func (p sealedPipe) SetDeadline(t time.Time) error     { return p.SetReadDeadline(t) }
func (p sealedPipe) SetReadDeadline(t time.Time) error { return p.v.fromDTLS.SetReadDeadline(t) }
func (p sealedPipe) SetWriteDeadline(time.Time) error  { return nil }
