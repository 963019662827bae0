package conformance

import (
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"
	"github.com/pion/srtp/v3"
	"github.com/pion/stun/v4"
)

// maxReceived limits the entries in each list of a receiveLog.
const maxReceived = 20000

// receiveLog records everything that the server has sent to an agent.
type receiveLog struct {
	mu            sync.Mutex // guards the fields below
	waiting       map[[stun.TransactionIDSize]byte]chan *stun.Message
	requests      []receivedCheck
	binding       []time.Time // Binding indications
	packetsIn     []receivedRTP
	feedback      []receivedRTCP
	hello         time.Time // first DTLS record
	helloType     byte      // its handshake type
	records       int       // DTLS records
	closed        time.Time // close_notify, or another end of the DTLS connection
	closedBy      error     // io.EOF: close_notify
	in            *srtp.Context
	early         [][]byte // SRTP that arrived before the keys
	undecryptable int      // packets that could not be decrypted
	last          time.Time
}

// receivedCheck is a connectivity check from the server.
type receivedCheck struct {
	at      time.Time
	to      netip.AddrPort // our address
	message *stun.Message
}

// receivedRTP is a decrypted RTP packet.
type receivedRTP struct {
	at time.Time
	to netip.AddrPort
	rtp.Packet
}

// receivedRTCP is a decrypted RTCP datagram.
type receivedRTCP struct {
	at      time.Time
	packets []rtcp.Packet
}

func (h *receiveLog) prepare() { h.waiting = map[[stun.TransactionIDSize]byte]chan *stun.Message{} }

// expect returns a channel that receives the response to a STUN transaction.
func (h *receiveLog) expect(id [stun.TransactionIDSize]byte) <-chan *stun.Message {
	c := make(chan *stun.Message, 1)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.waiting[id] = c
	return c
}

func (h *receiveLog) forget(id [stun.TransactionIDSize]byte) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.waiting, id)
}

// appendLimited appends e to list. If the list is full, it first drops the older half.
func appendLimited[E any](list []E, e E) []E {
	if len(list) >= maxReceived {
		list = slices.Delete(list, 0, maxReceived/2)
	}
	return append(list, e)
}

// read handles datagrams until the socket is closed.
func (a *Agent) read(sock *net.UDPConn) {
	buf := make([]byte, 2048)
	for {
		n, from, err := sock.ReadFromUDPAddrPort(buf)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if n == 0 || err != nil {
			continue // an ICMP error for an earlier datagram
		}
		a.handleDatagram(sock, append([]byte(nil), buf[:n]...), from)
	}
}

// handleDatagram demultiplexes by the first byte (RFC 7983 section 7).
func (a *Agent) handleDatagram(sock *net.UDPConn, b []byte, from netip.AddrPort) {
	now := time.Now()
	a.mu.Lock()
	a.last = now
	a.mu.Unlock()
	switch {
	case b[0] < 4:
		m := &stun.Message{Raw: b}
		if m.Decode() == nil {
			a.handleSTUN(sock, m, from, now)
		}
	case b[0] >= 20 && b[0] < 64:
		a.mu.Lock()
		a.records++
		if a.hello.IsZero() && len(b) > 13 {
			a.hello, a.helloType = now, b[13]
		}
		a.mu.Unlock()
		a.pipe.push(b)
	case b[0] >= 128 && b[0] < 192 && len(b) >= 12:
		a.mu.Lock()
		defer a.mu.Unlock()
		if a.in == nil {
			if len(a.early) < 256 {
				a.early = append(a.early, b)
			}
			return
		}
		a.handleSRTP(b, localOf(sock), now)
	}
}

// handleSTUN records a STUN message and answers it if it is a Binding request.
func (a *Agent) handleSTUN(sock *net.UDPConn, m *stun.Message, from netip.AddrPort, now time.Time) {
	a.mu.Lock()
	switch m.Type.Class {
	case stun.ClassSuccessResponse, stun.ClassErrorResponse:
		if c := a.waiting[m.TransactionID]; c != nil {
			select {
			case c <- m:
			default:
			}
		}
	case stun.ClassIndication:
		a.binding = appendLimited(a.binding, now)
	case stun.ClassRequest:
		a.requests = appendLimited(a.requests, receivedCheck{now, localOf(sock), m})
	}
	a.mu.Unlock()
	if m.Type != stun.BindingRequest || a.ignoreChecks.Load() {
		return
	}
	reply, err := stun.Build(stun.NewTransactionIDSetter(m.TransactionID), stun.BindingSuccess,
		&stun.XORMappedAddress{IP: from.Addr().Unmap().AsSlice(), Port: int(from.Port())},
		stun.NewShortTermIntegrity(a.own().pwd), stun.Fingerprint)
	if err == nil { // Build cannot fail with these attributes
		a.sendFrom(sock, reply.Raw, from)
	}
}

// handleSRTP decrypts and records an SRTP or SRTCP packet. The caller must hold a.mu.
func (a *Agent) handleSRTP(b []byte, to netip.AddrPort, now time.Time) {
	if b[1] >= 192 && b[1] <= 223 {
		plain, err := a.in.DecryptRTCP(nil, b, nil)
		if err != nil {
			a.undecryptable++
			return
		}
		packets, err := rtcp.Unmarshal(plain)
		if err != nil {
			a.undecryptable++
			return
		}
		a.feedback = appendLimited(a.feedback, receivedRTCP{now, packets})
		for _, p := range packets {
			switch p.(type) {
			case *rtcp.PictureLossIndication, *rtcp.FullIntraRequest:
				a.keyframes.Add(1)
			}
		}
		return
	}
	plain, err := a.in.DecryptRTP(nil, b, nil)
	if err != nil {
		a.undecryptable++
		return
	}
	p := receivedRTP{at: now, to: to}
	if p.Unmarshal(plain) != nil {
		a.undecryptable++
		return
	}
	a.packetsIn = appendLimited(a.packetsIn, p)
}

// installKeys enables decryption and processes the packets that arrived before the
// keys.
func (a *Agent) installKeys(in *srtp.Context) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.in = in
	for _, b := range a.early {
		a.handleSRTP(b, a.addr(), time.Now())
	}
	a.early = nil
}

// packets returns the packets of a payload type, or all packets if payloadType is
// negative.
func (h *receiveLog) packets(payloadType int) []receivedRTP {
	h.mu.Lock()
	defer h.mu.Unlock()
	var list []receivedRTP
	for i := range h.packetsIn {
		if payloadType < 0 || int(h.packetsIn[i].PayloadType) == payloadType {
			list = append(list, h.packetsIn[i])
		}
	}
	return list
}

// count returns the number of packets of a payload type that arrived after the given
// time.
func (h *receiveLog) count(payloadType int, after time.Time) int {
	n := 0
	for _, p := range h.packets(payloadType) {
		if p.at.After(after) {
			n++
		}
	}
	return n
}

// reports returns the RTCP datagrams received.
func (h *receiveLog) reports() []receivedRTCP {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.feedback)
}

// serverChecks returns the connectivity checks received.
func (h *receiveLog) serverChecks() []receivedCheck {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.requests)
}

// closeState returns when and why the DTLS connection ended. The time is zero while it
// is open.
func (h *receiveLog) closeState() (time.Time, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.closed, h.closedBy
}

// lastReceived returns the arrival time of the latest datagram.
func (h *receiveLog) lastReceived() time.Time {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.last
}

// firstRecord returns the arrival time and handshake type of the first DTLS record.
// Type 1 is ClientHello.
func (h *receiveLog) firstRecord() (time.Time, byte) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.hello, h.helloType
}

// dtlsRecords returns the number of DTLS datagrams received.
func (h *receiveLog) dtlsRecords() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.records
}

// lastOf returns the latest packet of a payload type, or the zero value if there is
// none.
func (h *receiveLog) lastOf(payloadType int) receivedRTP {
	if list := h.packets(payloadType); len(list) > 0 {
		return list[len(list)-1]
	}
	return receivedRTP{}
}

// hasDecrypted reports whether any SRTP or SRTCP packet was decrypted, which shows that
// the server has also finished the handshake.
func (h *receiveLog) hasDecrypted() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.packetsIn)+len(h.feedback) > 0
}
