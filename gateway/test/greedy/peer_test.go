//go:build e2e && linux && !race

package greedy_test

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pion/dtls/v3"
	"github.com/pion/dtls/v3/pkg/crypto/selfsign"
	"github.com/pion/rtcp"
	"github.com/pion/rtp"
	"github.com/pion/stun/v4"
	"github.com/pion/transport/v5/packetio"

	"github.com/sluicemedia/sluice/internal/base/dtlsclient"
)

const (
	icePassword   = "the-password-of-every-peer"
	checkInterval = 200 * time.Millisecond
)

var dtlsCertificate = sync.OnceValue(func() tls.Certificate {
	certificate, err := selfsign.GenerateSelfSigned()
	if err != nil {
		panic(err)
	}
	return certificate
})

// peer is a WebRTC endpoint without a PeerConnection, which would cost more than the node's side,
// and could not misbehave. It is always the DTLS client.
type peer struct {
	conn   net.Conn // each read and write is one packet
	ufrag  string
	remote description
	isLite bool // it is the server of a source or a destination

	// These are optional, and must be set before connect.
	onRTP  func(*rtp.Packet)
	onRTCP func([]rtcp.Packet)

	fromDTLS   *packetio.Buffer
	dtls       *dtls.Conn
	answered   chan struct{} // signals a response to a connectivity check
	ended      chan struct{} // closed when either side has closed DTLS
	notReading atomic.Bool
	running    sync.WaitGroup

	mu   sync.Mutex // guards keys
	keys dtlsclient.SRTP
}

func newPeer() *peer {
	return &peer{ufrag: rand.Text()[:8], fromDTLS: packetio.NewBuffer(), answered: make(chan struct{}, 1), ended: make(chan struct{})}
}

// connect runs ICE and DTLS. The caller must call Close, also after an error.
func (p *peer) connect(ctx context.Context, conn net.Conn) (err error) {
	p.conn = conn
	p.running.Go(p.read)
	if err := p.roundTrip(ctx); err != nil {
		return err
	}
	p.dtls, err = dtlsclient.NewConn(dtlsPipe{conn, p.fromDTLS}, conn.LocalAddr(), true, dtls.WithCertificates(dtlsCertificate()),
		dtls.WithSRTPProtectionProfiles(dtls.SRTP_AEAD_AES_128_GCM), dtls.WithFlightInterval(checkInterval))
	if err != nil {
		return err
	}
	keys, err := dtlsclient.Handshake(ctx, p.dtls, true)
	if err != nil {
		return err
	}
	p.mu.Lock()
	p.keys = keys
	p.mu.Unlock()
	p.running.Go(func() {
		defer close(p.ended)
		_, _ = p.dtls.Read(make([]byte, 1500)) // only an alert arrives
	})
	p.running.Go(p.keepConsent)
	return nil
}

func (p *peer) keepConsent() {
	for {
		select {
		case <-p.ended:
			return
		case <-time.After(2 * time.Second):
			p.check()
		}
	}
}

// roundTrip returns when the node has answered a check, and so has read all that was sent before.
func (p *peer) roundTrip(ctx context.Context) error {
	select {
	case <-p.answered: // that of an earlier check
	default:
	}
	for {
		p.check()
		select {
		case <-p.answered:
			return nil
		case <-p.ended:
			return io.EOF
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(checkInterval):
		}
	}
}

func (p *peer) check() {
	role := []stun.Setter{stun.RawAttribute{Type: stun.AttrICEControlling, Value: make([]byte, 8)}, stun.RawAttribute{Type: stun.AttrUseCandidate}}
	if p.isLite {
		role = []stun.Setter{stun.RawAttribute{Type: stun.AttrICEControlled, Value: make([]byte, 8)}}
	}
	_, _ = p.conn.Write(bindingRequest(p.remote.ufrag+":"+p.ufrag, p.remote.password, role...)) // checks are repeated
}

func bindingRequest(user, password string, attributes ...stun.Setter) []byte {
	setters := []stun.Setter{stun.TransactionID, stun.BindingRequest, stun.NewUsername(user), stun.RawAttribute{Type: stun.AttrPriority, Value: []byte{0x7e, 0, 0, 0}}}
	return stun.MustBuild(append(append(setters, attributes...), stun.NewShortTermIntegrity(password), stun.Fingerprint)...).Raw
}

// read separates the protocols by their first byte (RFC 7983).
func (p *peer) read() {
	buffer := make([]byte, 1500)
	for !p.notReading.Load() {
		n, err := p.conn.Read(buffer)
		switch b := buffer[:n]; {
		case err != nil:
			p.fromDTLS.Close()
			return
		case n < 2:
		case b[0] < 4:
			p.handleSTUN(&stun.Message{Raw: b})
		case b[0] < 64:
			_, _ = p.fromDTLS.Write(b, nil) // it fails once closed
		case p.onRTP != nil || p.onRTCP != nil:
			p.handleMedia(b)
		}
	}
}

func (p *peer) handleSTUN(m *stun.Message) {
	switch {
	case m.Decode() != nil:
	case m.Type == stun.BindingSuccess:
		select {
		case p.answered <- struct{}{}:
		default:
		}
	case m.Type == stun.BindingRequest:
		from := p.conn.RemoteAddr().(*net.UDPAddr) // only a source's or a destination's agent sends checks
		_, _ = p.conn.Write(stun.MustBuild(m, stun.BindingSuccess, &stun.XORMappedAddress{IP: from.IP, Port: from.Port},
			stun.NewShortTermIntegrity(icePassword), stun.Fingerprint).Raw) // the node repeats its check
	}
}

// handleMedia treats a packet that it cannot decrypt as lost.
func (p *peer) handleMedia(b []byte) {
	p.mu.Lock()
	in := p.keys.In
	p.mu.Unlock()
	switch isRTCP := b[1] >= 192 && b[1] < 224; {
	case in == nil:
	case isRTCP && p.onRTCP != nil:
		if plain, err := in.DecryptRTCP(nil, b, nil); err == nil {
			packets, _ := rtcp.Unmarshal(plain)
			p.onRTCP(packets)
		}
	case !isRTCP && p.onRTP != nil:
		var packet rtp.Packet
		if plain, err := in.DecryptRTP(nil, b, nil); err == nil && packet.Unmarshal(plain) == nil {
			p.onRTP(&packet)
		}
	}
}

// send encrypts and sends an RTP or RTCP packet, and returns the datagram.
func (p *peer) send(packet interface{ Marshal() ([]byte, error) }) ([]byte, error) {
	b, err := packet.Marshal()
	if err != nil {
		return nil, err
	}
	p.mu.Lock()
	if _, isRTP := packet.(*rtp.Packet); isRTP {
		b, err = p.keys.Out.EncryptRTP(nil, b, nil)
	} else {
		b, err = p.keys.Out.EncryptRTCP(nil, b, nil)
	}
	p.mu.Unlock()
	if err == nil {
		_, err = p.conn.Write(b)
	}
	return b, err
}

// Close sends close_notify, which ends the session.
func (p *peer) Close() error {
	if p.dtls != nil {
		p.dtls.Close()
	}
	p.fromDTLS.Close()
	if p.conn != nil {
		p.conn.Close()
	}
	p.running.Wait()
	return nil
}

// dtlsPipe is the net.PacketConn of a peer's DTLS connection.
type dtlsPipe struct {
	net.Conn
	in *packetio.Buffer
}

func (d dtlsPipe) ReadFrom(b []byte) (int, net.Addr, error) {
	n, _, err := d.in.Read(b, nil)
	return n, d.LocalAddr(), err
}
func (d dtlsPipe) WriteTo(b []byte, _ net.Addr) (int, error) { return d.Write(b) }
func (d dtlsPipe) Close() error                              { return nil }
func (d dtlsPipe) SetDeadline(t time.Time) error             { return d.in.SetReadDeadline(t) }
func (d dtlsPipe) SetReadDeadline(t time.Time) error         { return d.in.SetReadDeadline(t) }
func (d dtlsPipe) SetWriteDeadline(time.Time) error          { return nil }

// framedConn carries packets over TCP (RFC 4571).
type framedConn struct{ net.Conn }

func (c framedConn) Write(b []byte) (int, error) {
	_, err := c.Conn.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(b))), b...))
	return len(b), err
}

func (c framedConn) Read(b []byte) (int, error) {
	if _, err := io.ReadFull(c.Conn, b[:2]); err != nil {
		return 0, err
	}
	length := int(binary.BigEndian.Uint16(b))
	if length > len(b) {
		return 0, errors.New("the packet is too long")
	}
	return io.ReadFull(c.Conn, b[:length])
}

// serverConn is a UDP socket that sends to the address from which it last received.
type serverConn struct {
	*net.UDPConn
	remote atomic.Pointer[net.UDPAddr]
}

func (c *serverConn) RemoteAddr() net.Addr { return c.remote.Load() }

func (c *serverConn) Read(b []byte) (int, error) {
	n, from, err := c.ReadFromUDP(b)
	if err == nil {
		c.remote.Store(from)
	}
	return n, err
}

func (c *serverConn) Write(b []byte) (int, error) { return c.WriteToUDP(b, c.remote.Load()) }
