package conformance

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/pion/dtls/v3"
	"github.com/pion/rtcp"
	"github.com/pion/rtp"
	"github.com/pion/transport/v5/deadline"

	"github.com/sluicemedia/sluice/internal/base/dtlsclient"
)

// connectTimeout limits ICE and the DTLS handshake. It is generous to allow for slow
// machines.
const connectTimeout = 10 * time.Second

// connect nominates a pair, runs the DTLS handshake and starts decrypting media.
func (a *Agent) connect() *Agent {
	a.nominate()
	if err := a.handshake(); err != nil {
		a.t.Fatalf("expected the DTLS handshake to succeed, got: %v", err)
	}
	return a
}

// nominate sends checks with USE-CANDIDATE until one is answered.
func (a *Agent) nominate() {
	if m := a.check(check{nominate: true, timeout: connectTimeout}); !successful(m) {
		a.t.Fatalf("expected a success response to a check, got %s", responseText(m))
	}
}

// handshake runs the DTLS handshake in the negotiated role and derives the SRTP keys.
func (a *Agent) handshake() error {
	ctx, cancel := context.WithTimeout(a.t.ctx, connectTimeout)
	defer cancel()
	return a.handshakeContext(ctx)
}

func (a *Agent) handshakeContext(ctx context.Context) error {
	conn, err := a.newConn()
	if err != nil {
		return fmt.Errorf("conformance: start handshake: %w", err)
	}
	a.conn = conn
	keys, err := dtlsclient.Handshake(ctx, conn, a.active)
	if err != nil {
		return err
	}
	a.profile = keys.Profile
	a.outMu.Lock()
	a.out = keys.Out
	a.outMu.Unlock()
	a.installKeys(keys.In)
	a.running.Go(a.waitClose)
	return nil
}

func (a *Agent) newConn() (*dtls.Conn, error) {
	options := []dtls.Option{
		dtls.WithCertificates(a.cert),
		dtls.WithFlightInterval(200 * time.Millisecond),
		dtls.WithSRTPProtectionProfiles(a.profiles...),
		dtls.WithVerifyPeerCertificate(a.verify),
	}
	if len(a.ciphers) > 0 {
		options = append(options, dtls.WithCipherSuites(a.ciphers...))
	}
	return dtlsclient.NewConn(a.pipe, net.UDPAddrFromAddrPort(a.to), a.active, options...)
}

// verify compares the certificate with the fingerprints of the answer.
func (a *Agent) verify(certs [][]byte, _ [][]*x509.Certificate) error {
	if len(certs) == 0 {
		return dtlsclient.ErrFingerprint
	}
	for line := range strings.SplitSeq(a.Session.Answer, "\n") {
		hash, value, _ := strings.Cut(strings.TrimPrefix(strings.TrimSpace(line), "a=fingerprint:"), " ")
		if sum := dtlsclient.Digest(strings.ToLower(hash), certs[0]); sum != nil && strings.EqualFold(value, dtlsclient.ColonHex(sum)) {
			return nil
		}
	}
	return dtlsclient.ErrFingerprint
}

// waitClose records when and why the DTLS connection ends.
func (a *Agent) waitClose() {
	buf := make([]byte, 2048)
	for {
		_, err := a.conn.Read(buf)
		if err == nil {
			continue // data channels
		}
		a.mu.Lock()
		a.closed, a.closedBy = time.Now(), err
		a.mu.Unlock()
		return
	}
}

// receivesCloseNotify reports whether the server sends close_notify within d.
func (a *Agent) receivesCloseNotify(d time.Duration) bool {
	return a.t.Until(d, func() bool {
		_, err := a.closeState()
		return errors.Is(err, io.EOF)
	})
}

// sendCloseNotify closes the DTLS connection.
func (a *Agent) sendCloseNotify() { _ = a.conn.Close() }

// writeRTP encrypts and sends an RTP packet.
func (a *Agent) writeRTP(p *rtp.Packet) {
	plain, err := p.Marshal()
	if err != nil {
		a.t.Errorf("marshal RTP packet: %v", err)
		return
	}
	a.outMu.Lock()
	defer a.outMu.Unlock()
	if a.out == nil {
		return
	}
	if encrypted, err := a.out.EncryptRTP(nil, plain, nil); err == nil { // fails only when the key is exhausted, after hours
		a.send(encrypted)
	}
}

// writeRTCP encrypts and sends RTCP packets in one datagram.
func (a *Agent) writeRTCP(packets ...rtcp.Packet) {
	plain, err := rtcp.Marshal(packets)
	if err != nil {
		a.t.Errorf("marshal RTCP packet: %v", err)
		return
	}
	a.outMu.Lock()
	defer a.outMu.Unlock()
	if a.out == nil {
		return
	}
	if encrypted, err := a.out.EncryptRTCP(nil, plain, nil); err == nil { // as above
		a.send(encrypted)
	}
}

// agentPipe is the net.PacketConn on which an agent's DTLS connection runs.
type agentPipe struct {
	a        *Agent
	in       chan []byte
	done     chan struct{}
	once     sync.Once
	deadline *deadline.Deadline
}

func newAgentPipe(a *Agent) *agentPipe {
	return &agentPipe{a: a, in: make(chan []byte, 64), done: make(chan struct{}), deadline: deadline.New()}
}

// push queues a datagram, or drops it if the queue is full.
func (p *agentPipe) push(b []byte) {
	select {
	case p.in <- b:
	default:
	}
}

func (p *agentPipe) end() { p.once.Do(func() { close(p.done) }) }

func (p *agentPipe) ReadFrom(b []byte) (int, net.Addr, error) {
	select {
	case m := <-p.in:
		return copy(b, m), net.UDPAddrFromAddrPort(p.a.to), nil
	case <-p.deadline.Done():
		return 0, nil, os.ErrDeadlineExceeded
	case <-p.done:
		return 0, nil, net.ErrClosed
	}
}

func (p *agentPipe) WriteTo(b []byte, _ net.Addr) (int, error) {
	p.a.send(b)
	return len(b), nil
}

func (p *agentPipe) Close() error { p.end(); return nil }

func (p *agentPipe) LocalAddr() net.Addr { return net.UDPAddrFromAddrPort(p.a.addr()) }

func (p *agentPipe) SetReadDeadline(at time.Time) error { p.deadline.Set(at); return nil }

func (p *agentPipe) SetDeadline(t time.Time) error      { return p.SetReadDeadline(t) }
func (p *agentPipe) SetWriteDeadline(_ time.Time) error { return nil }
