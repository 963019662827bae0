package session_test

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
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

	"github.com/sluicemedia/sluice/internal/media/packet"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/egress"
	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// rawViewer is a minimal viewer that sends only what the test asks for. It is cheap enough to
// run hundreds.
type rawViewer struct {
	t         *testing.T
	session   *session.Session
	to        *net.UDPAddr
	sock      *net.UDPConn
	socks     []*net.UDPConn // every socket opened so far
	ufrag     string         // the viewer's
	server    string         // the gateway's ufrag
	serverPwd string
	cert      tls.Certificate
	connected chan *egress.Viewer
	closed    chan diagnosis.Cause
	responses chan *stun.Message // from any of the sockets
	pipe      *rawPipe
	repeat    time.Duration // retransmission interval of its flights
	dtls      *dtls.Conn
	dtlsLog   dtlsLog
	out       *srtp.Context
	readers   sync.WaitGroup
	media     chan netip.AddrPort // local addresses at which media arrived
	rtp       func(b []byte)      // called for each RTP packet; may be nil
}

const rawOffer = "v=0\r\no=- 1 1 IN IP4 127.0.0.1\r\ns=-\r\nt=0 0\r\na=group:BUNDLE 0\r\n" +
	"m=video 9 UDP/TLS/RTP/SAVPF 96\r\nc=IN IP4 0.0.0.0\r\na=mid:0\r\na=recvonly\r\na=rtcp-mux\r\n" +
	"a=rtpmap:96 VP8/90000\r\na=rtcp-fb:96 nack\r\na=rtcp-fb:96 nack pli\r\n" +
	"a=setup:%s\r\na=fingerprint:sha-256 %s\r\na=ice-ufrag:%s\r\na=ice-pwd:%s\r\n"

// rawCertificate is shared, because generating one takes longer than a handshake.
var rawCertificate = sync.OnceValues(selfsign.GenerateSelfSigned)

func fingerprint(c tls.Certificate) string {
	sum := sha256.Sum256(c.Certificate[0])
	var pairs []string
	for _, b := range sum {
		pairs = append(pairs, strings.ToUpper(hex.EncodeToString([]byte{b})))
	}
	return strings.Join(pairs, ":")
}

const rawUFrag = "rawviewer"

// rawOfferText returns the offer of a raw viewer.
func rawOfferText(t testing.TB) []byte {
	t.Helper()
	cert, err := rawCertificate()
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Appendf(nil, rawOffer, "active", fingerprint(cert), rawUFrag, "0123456789abcdef01234567")
}

// openRaw opens a session; nothing is sent yet.
func openRaw(t *testing.T, table *session.Table) *rawViewer {
	t.Helper()
	return openRawWith(t, table, rawOfferText(t))
}

// openRawWith is like openRaw with another offer.
func openRawWith(t *testing.T, table *session.Table, offer []byte) *rawViewer {
	t.Helper()
	o, err := negotiate.ParseOffer(offer)
	if err != nil {
		t.Fatal(err)
	}
	connected, closed := make(chan *egress.Viewer, 1), make(chan diagnosis.Cause, 1)
	s, err := table.OpenViewer(o, session.ViewerSetup{
		Connected: func(v *egress.Viewer, _ []negotiate.ViewerSection) { connected <- v },
		Closed:    func(c diagnosis.Cause) { closed <- c },
	})
	if err != nil {
		t.Fatal(err)
	}
	r := newRaw(t, table, s)
	r.connected, r.closed = connected, closed
	return r
}

// newRaw returns a raw viewer for an open session.
func newRaw(t *testing.T, table *session.Table, s *session.Session) *rawViewer {
	t.Helper()
	cert, err := rawCertificate()
	if err != nil {
		t.Fatal(err)
	}
	answer := string(s.Answer())
	r := &rawViewer{
		t: t, cert: cert, session: s, ufrag: rawUFrag, repeat: 100 * time.Millisecond,
		to:     net.UDPAddrFromAddrPort(table.MediaAddr()),
		server: attribute(answer, "ice-ufrag"), serverPwd: attribute(answer, "ice-pwd"),
		responses: make(chan *stun.Message, 64), media: make(chan netip.AddrPort, 64),
	}
	r.pipe = &rawPipe{r: r, in: make(chan []byte, 1024), deadline: make(chan struct{})}
	t.Cleanup(r.stop)
	r.rebind()
	return r
}

// stop stops the viewer without sending close_notify.
func (r *rawViewer) stop() {
	if r.pipe == nil {
		return // the test has cleared the viewer
	}
	r.pipe.silence()
	if r.dtls != nil {
		_ = r.dtls.Close()
	}
	_ = r.pipe.Close()
	for _, sock := range r.socks {
		_ = sock.Close() // some are already closed
	}
	r.readers.Wait()
}

// attribute returns the value of the first a= line with this name.
func attribute(sdp, name string) string {
	_, rest, _ := strings.Cut(sdp, "a="+name+":")
	value, _, _ := strings.Cut(rest, "\r\n")
	return value
}

// rebind closes the current socket and continues from a new port.
func (r *rawViewer) rebind() {
	r.t.Helper()
	sock, err := net.DialUDP("udp", nil, r.to)
	if err != nil {
		r.t.Fatal(err)
	}
	_ = sock.SetReadBuffer(4 << 20) // best effort; a busy machine reads late
	if r.sock != nil {
		_ = r.sock.Close()
	}
	r.sock = sock
	r.socks = append(r.socks, sock)
	r.readers.Go(func() { r.read(sock) })
}

func (r *rawViewer) read(sock *net.UDPConn) {
	at := sock.LocalAddr().(*net.UDPAddr).AddrPort()
	buf := make([]byte, 1600)
	for {
		n, err := sock.Read(buf)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		b := append([]byte(nil), buf[:n]...)
		switch {
		case n == 0:
		case b[0] < 4:
			if m := (&stun.Message{Raw: b}); m.Decode() == nil {
				r.responses <- m
			}
		case b[0] < 64:
			select {
			case r.pipe.in <- b:
			default:
			}
		case b[1] < 192 || b[1] > 223: // RTP
			if r.rtp != nil {
				r.rtp(b)
			}
			select {
			case r.media <- at:
			default:
			}
		}
	}
}

// checkOption customizes a connectivity check.
type checkOption struct {
	local, remote, pwd string // override the session's values
	nominate           bool
	extra              []stun.Setter // before MESSAGE-INTEGRITY
	bare               bool          // neither MESSAGE-INTEGRITY nor FINGERPRINT
	badFingerprint     bool
}

// build returns a connectivity check.
func (r *rawViewer) build(o checkOption) *stun.Message {
	r.t.Helper()
	or := func(a, b string) string {
		if a != "" {
			return a
		}
		return b
	}
	set := []stun.Setter{stun.TransactionID, stun.BindingRequest, stun.NewUsername(or(o.local, r.server) + ":" + or(o.remote, r.ufrag))}
	if o.nominate {
		set = append(set, stun.RawAttribute{Type: stun.AttrUseCandidate})
	}
	set = append(set, o.extra...)
	if !o.bare {
		set = append(set, stun.NewShortTermIntegrity(or(o.pwd, r.serverPwd)), stun.Fingerprint)
	}
	m, err := stun.Build(set...)
	if err != nil {
		r.t.Fatal(err)
	}
	if o.badFingerprint {
		m.Raw[len(m.Raw)-1] ^= 1
	}
	return m
}

// check sends a check and returns the response.
func (r *rawViewer) check(o checkOption) *stun.Message {
	r.t.Helper()
	m := r.build(o)
	r.write(m.Raw)
	return r.response(m)
}

func (r *rawViewer) response(to *stun.Message) *stun.Message {
	r.t.Helper()
	select {
	case got := <-r.responses:
		if got.TransactionID != to.TransactionID {
			r.t.Fatalf("got an unexpected response: %v", got)
		}
		return got
	case <-time.After(waitTimeout):
		r.t.Fatal("no response to a check")
		return nil
	}
}

func (r *rawViewer) write(b []byte) {
	r.t.Helper()
	if _, err := r.sock.Write(b); err != nil {
		r.t.Fatal(err)
	}
}

// handshake performs the DTLS handshake.
func (r *rawViewer) handshake(certs ...tls.Certificate) error {
	var err error
	r.dtls, err = dtls.ClientWithOptions(r.pipe, r.to,
		dtls.WithCertificates(certs...), dtls.WithInsecureSkipVerify(true),
		dtls.WithExtendedMasterSecret(dtls.RequireExtendedMasterSecret),
		dtls.WithFlightInterval(r.repeat), dtls.WithLoggerFactory(&r.dtlsLog),
		dtls.WithSRTPProtectionProfiles(dtls.SRTP_AEAD_AES_128_GCM))
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	return r.dtls.HandshakeContext(ctx)
}

// join sends a check, performs the handshake and waits for Connected.
func (r *rawViewer) join() *egress.Viewer {
	r.t.Helper()
	if m := r.check(checkOption{nominate: true}); m.Type != stun.BindingSuccess {
		r.t.Fatalf("check: %v", m)
	}
	if err := r.handshake(r.cert); err != nil {
		r.t.Fatal(err)
	}
	st, _ := r.dtls.ConnectionState()
	keys := srtp.Config{Profile: srtp.ProtectionProfileAeadAes128Gcm}
	if err := keys.ExtractSessionKeysFromDTLS(&st, true); err != nil {
		r.t.Fatal(err)
	}
	var err error
	r.out, err = srtp.CreateContext(keys.Keys.LocalMasterKey, keys.Keys.LocalMasterSalt, keys.Profile)
	if err != nil {
		r.t.Fatal(err)
	}
	select {
	case v := <-r.connected:
		return v
	case <-time.After(waitTimeout):
		r.t.Fatal("not connected")
		return nil
	}
}

// report sends an authenticated receiver report and waits until the gateway has
// processed it.
func (r *rawViewer) report() {
	r.t.Helper()
	plain, err := (&rtcp.ReceiverReport{SSRC: 1}).Marshal()
	if err != nil {
		r.t.Fatal(err)
	}
	encrypted, err := r.out.EncryptRTCP(nil, plain, nil)
	if err != nil {
		r.t.Fatal(err)
	}
	r.write(encrypted)
	testwait.Eventually(r.t, "proven", func() bool { return r.session.Proven() && r.session.Phase() == "dropped" })
}

// awaitCloseNotify waits for the gateway's close_notify.
func (r *rawViewer) awaitCloseNotify() {
	r.t.Helper()
	_ = r.dtls.SetReadDeadline(time.Now().Add(waitTimeout))
	if _, err := r.dtls.Read(make([]byte, 64)); err == nil || err.Error() != "EOF" {
		r.t.Errorf("got %v, want close_notify", err)
	}
}

func (r *rawViewer) ended(want diagnosis.Cause) {
	r.t.Helper()
	select {
	case c := <-r.closed:
		if c != want {
			r.t.Errorf("got cause %q, want %q", c, want)
		}
	case <-time.After(waitTimeout):
		r.t.Fatalf("the session did not end: %+v, phase %s", r.session.Info(), r.session.Phase())
	}
}

// awaitMedia writes frames until media arrives at the viewer's current address.
func (r *rawViewer) awaitMedia(v *egress.Viewer, src *source) {
	r.t.Helper()
	here := r.sock.LocalAddr().(*net.UDPAddr).AddrPort()
	testwait.Eventually(r.t, "media at "+here.String(), func() bool {
		src.seq++
		v.Stream("video").Write(&packet.Packet{
			Seq: 1<<16 + src.seq, Timestamp: uint32(src.seq) * 3000, Key: true, Payload: []byte("\x10\x00x"), Arrived: time.Now(),
		})
		for {
			select {
			case at := <-r.media:
				if at == here {
					return true
				}
			default:
				return false
			}
		}
	})
}

// rawPipe is the packet connection under a raw viewer's DTLS.
type rawPipe struct {
	r        *rawViewer
	in       chan []byte
	received func() // called for each datagram before DTLS reads it; may be nil
	once     sync.Once
	mu       sync.Mutex
	deadline chan struct{} // closed to end reads
	mute     bool
}

func (p *rawPipe) ReadFrom(b []byte) (int, net.Addr, error) {
	p.mu.Lock()
	d := p.deadline
	p.mu.Unlock()
	select {
	case m := <-p.in:
		if p.received != nil {
			p.received()
		}
		return copy(b, m), p.r.to, nil
	case <-d:
		return 0, nil, net.ErrClosed
	}
}

func (p *rawPipe) WriteTo(b []byte, _ net.Addr) (int, error) {
	p.mu.Lock()
	mute := p.mute
	p.mu.Unlock()
	if mute {
		return len(b), nil
	}
	return p.r.sock.Write(b)
}

// silence discards all further DTLS writes, as if the viewer had disappeared.
func (p *rawPipe) silence() {
	p.mu.Lock()
	p.mute = true
	p.mu.Unlock()
}

func (p *rawPipe) Close() error {
	p.once.Do(func() { close(p.deadline) })
	return nil
}

// SetReadDeadline treats any deadline as expired, which is enough for the DTLS stack to
// end a read.
func (p *rawPipe) SetReadDeadline(t time.Time) error {
	if !t.IsZero() {
		_ = p.Close()
	}
	return nil
}

func (p *rawPipe) LocalAddr() net.Addr                { return &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)} }
func (p *rawPipe) SetDeadline(t time.Time) error      { return p.SetReadDeadline(t) }
func (p *rawPipe) SetWriteDeadline(_ time.Time) error { return nil }

// priority returns a PRIORITY attribute like those of real agents.
func priority() stun.Setter {
	return stun.RawAttribute{Type: stun.AttrPriority, Value: binary.BigEndian.AppendUint32(nil, 1853824767)}
}

func tieBreaker(a stun.AttrType) stun.Setter {
	return stun.RawAttribute{Type: a, Value: binary.BigEndian.AppendUint64(nil, 7)}
}

// bindRaw binds src to the viewer's video stream.
func bindRaw(t *testing.T, v *egress.Viewer, src *source) {
	t.Helper()
	s := v.Stream("video")
	if s == nil {
		t.Fatal("no video stream")
	}
	s.Bind(src, packet.Format{PayloadType: 96, ClockRate: 90000, NACK: true}, nil)
}
