package srt

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/datarhei/gosrt/circular"
	"github.com/datarhei/gosrt/crypto"
	"github.com/datarhei/gosrt/packet"
	"golang.org/x/time/rate"
)

const (
	// queueSize is how many packets may wait before and after the window.
	queueSize = 1024
	// ackInterval applies while a packet is missing. Otherwise an arrival is acknowledged after
	// steadyACKInterval, which needs no timer and causes fewer ACKACKs.
	ackInterval, steadyACKInterval = 10 * time.Millisecond, 50 * time.Millisecond
	// idleInterval is the time between packets that only keep a connection open.
	idleInterval   = 250 * time.Millisecond
	minNAKInterval = 20 * time.Millisecond
	// maxNAKRanges keeps a NAK within any MTU.
	maxNAKRanges = 128

	// packetSize is the bytes of a packet in memory, with its parsed header.
	packetSize = mtu + 200
	// connectionSize is the bytes of a connection without packets: the slots of its two queues,
	// the times of its ACKs, and its goroutine.
	connectionSize = 2*queueSize*16 + 16<<10
)

// receiver decrypts, orders and acknowledges the packets of a connection, and requests lost ones.
type receiver struct {
	peer   peer
	in     chan packet.Packet
	out    chan packet.Packet // closed at the end of the connection
	closed chan struct{}
	once   sync.Once
	report atomic.Pointer[func(change int)] // see bridge.Reader.Meter

	received, lost, recovered atomic.Uint64 // see bridge.Packets

	// Only run uses the rest.
	keys       crypto.Crypto // nil without encryption
	passphrase string
	keyLimit   *rate.Limiter
	latency    time.Duration
	timer      *time.Timer
	ticking    bool // the timer is set to ackInterval, because packets wait in the window
	// clock counts ticks, so that a stall of this process does not use up the latency.
	clock     time.Duration
	next      uint32 // the sequence number of window[0]
	window    []slot
	reported  int // bytes of the connection and its packets
	needsACK  bool
	ackNumber uint32
	ackTimes  [ackHistory]time.Time // by ACK number
	nakTime   time.Time
	rtt       time.Duration // 0 until measured
	rttVar    time.Duration
}

const ackHistory = 128

type slot struct {
	packet   packet.Packet // nil while it is missing
	deadline time.Duration // when to skip it, by receiver.clock
}

func newReceiver(to peer, first uint32, latency time.Duration) *receiver {
	return &receiver{
		peer: to, next: first, latency: latency, keyLimit: rate.NewLimiter(10, 10),
		in: make(chan packet.Packet, queueSize), out: make(chan packet.Packet, queueSize), closed: make(chan struct{}),
	}
}

// enqueue does not block. A packet that it drops is requested again.
func (r *receiver) enqueue(p packet.Packet) {
	select {
	case r.in <- p:
	default:
	}
}

func (r *receiver) close() {
	r.once.Do(func() {
		close(r.closed)
		r.peer.shutdown()
	})
}

// account reports the new size of a buffer.
func (r *receiver) account(reported *int, size int) {
	if report := r.report.Load(); report != nil && size != *reported {
		(*report)(size - *reported)
		*reported = size
	}
}

// run returns after close, or when the sender has shut down and all its packets are in r.out.
func (r *receiver) run() {
	defer close(r.out)
	r.timer = time.NewTimer(ackInterval)
	defer r.timer.Stop()
	for {
		select {
		case <-r.closed:
			return
		case <-r.timer.C:
			r.clock += ackInterval
			r.deliver()
			r.repeatNAK()
			r.update()
		case p := <-r.in:
			switch h := p.Header(); {
			case !h.IsControlPacket:
				r.insert(p)
				r.deliver()
				if !r.ticking && (len(r.window) > 0 || r.sinceACK() >= steadyACKInterval) {
					r.update()
				}
			case h.ControlType == packet.CTRLTYPE_ACKACK:
				r.measureRTT(h.TypeSpecific)
			case h.ControlType == packet.CTRLTYPE_USER && h.SubType == packet.EXTTYPE_KMREQ:
				r.refreshKeys(p)
			case h.ControlType == packet.CTRLTYPE_SHUTDOWN:
				r.flush()
				return
			}
		}
	}
}

// update acknowledges, reports the memory, and sets the timer.
func (r *receiver) update() {
	r.acknowledge()
	r.account(&r.reported, connectionSize+(len(r.in)+len(r.window)+len(r.out))*packetSize)
	r.ticking = len(r.window) > 0
	if r.ticking {
		r.timer.Reset(ackInterval)
	} else {
		r.timer.Reset(2 * steadyACKInterval)
	}
}

func (r *receiver) sinceACK() time.Duration { return time.Since(r.ackTimes[r.ackNumber%ackHistory]) }

func (r *receiver) insert(p packet.Packet) {
	h := p.Header()
	r.needsACK = true
	i := distance(r.next, h.PacketSequenceNumber)
	if i < 0 || h.MessageNumber == 0 { // a duplicate, or forward error correction
		return
	}
	// This also fails for a packet in clear text.
	if r.keys != nil && r.keys.EncryptOrDecryptPayload(p.Data(), h.KeyBaseEncryptionFlag, h.PacketSequenceNumber.Val()) != nil {
		return
	}
	if i >= windowSize { // the sender has given up on the window
		r.lost.Add(uint64(i))
		r.next, r.window, i = h.PacketSequenceNumber.Val(), nil, 0
	}
	if i == 0 && len(r.window) == 0 && len(r.out) < cap(r.out) { // the usual case needs no slot
		r.received.Add(1)
		r.out <- p
		r.next++
		return
	}
	if i > len(r.window) {
		r.sendNAK([]circular.Number{sequence(r.next + uint32(len(r.window))), h.PacketSequenceNumber.Dec()})
	}
	for len(r.window) <= i {
		r.window = append(r.window, slot{deadline: r.clock + r.latency})
	}
	if r.window[i].packet == nil && h.RetransmittedPacketFlag {
		r.recovered.Add(1)
	}
	r.window[i].packet = p
}

// deliver moves packets to r.out. While that is full, ACKs do not advance, which slows the sender.
func (r *receiver) deliver() {
	for len(r.window) > 0 && len(r.out) < cap(r.out) {
		switch s := r.window[0]; {
		case s.packet != nil:
			r.received.Add(1)
			r.out <- s.packet
		case r.clock < s.deadline:
			return
		default:
			r.lost.Add(1)
		}
		r.window[0] = slot{}
		r.window, r.next, r.needsACK = r.window[1:], r.next+1, true
	}
}

func (r *receiver) flush() {
	for _, s := range r.window {
		if s.packet != nil {
			select {
			case r.out <- s.packet:
			case <-r.closed:
				return
			}
		}
	}
}

func (r *receiver) acknowledge() {
	if !r.needsACK && r.sinceACK() < idleInterval {
		return
	}
	r.needsACK = false
	r.ackNumber++
	r.ackTimes[r.ackNumber%ackHistory] = time.Now()
	// libsrt recognizes the initial values of section 4.10 as no measurement.
	ack := packet.CIFACK{LastACKPacketSequenceNumber: sequence(r.next), RTT: 100_000, RTTVar: 50_000, AvailableBufferSize: windowSize}
	if r.rtt != 0 {
		ack.RTT, ack.RTTVar = uint32(r.rtt.Microseconds()), uint32(r.rttVar.Microseconds())
	}
	r.peer.control(packet.CTRLTYPE_ACK, r.ackNumber, &ack)
}

func (r *receiver) measureRTT(ackNumber uint32) {
	if r.ackNumber-ackNumber >= min(r.ackNumber, ackHistory) {
		return
	}
	sample := time.Since(r.ackTimes[ackNumber%ackHistory])
	if r.rtt == 0 {
		r.rtt = sample
	}
	r.rtt, r.rttVar = (7*r.rtt+sample)/8, (3*r.rttVar+(r.rtt-sample).Abs())/4
}

// repeatNAK requests all missing packets at the interval of section 4.8.2.
func (r *receiver) repeatNAK() {
	if time.Since(r.nakTime) < max(minNAKInterval, (r.rtt+4*r.rttVar)/2) {
		return
	}
	var ranges []circular.Number
	for i := 0; i < len(r.window) && len(ranges) < 2*maxNAKRanges; i++ {
		first := i
		for i < len(r.window) && r.window[i].packet == nil {
			i++
		}
		if i > first {
			ranges = append(ranges, sequence(r.next+uint32(first)), sequence(r.next+uint32(i-1)))
		}
	}
	r.nakTime = time.Now()
	if ranges != nil {
		r.sendNAK(ranges)
	}
}

// sendNAK takes the first and last sequence number of each range.
func (r *receiver) sendNAK(ranges []circular.Number) {
	r.peer.control(packet.CTRLTYPE_NAK, 0, &packet.CIFNAK{LostPacketSequenceNumber: ranges})
}

// refreshKeys takes and confirms the sender's next key. The rate is limited because PBKDF2 is slow.
func (r *receiver) refreshKeys(p packet.Packet) {
	var km packet.CIFKeyMaterialExtension
	if r.keys != nil && r.keyLimit.Allow() && p.UnmarshalCIF(&km) == nil && r.keys.UnmarshalKM(&km, r.passphrase) == nil {
		p.Header().SubType = packet.EXTTYPE_KMRSP
		r.peer.send(p)
	}
}
