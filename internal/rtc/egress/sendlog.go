package egress

import (
	"encoding/binary"
	"time"
)

const (
	// A sendLog starts with room for the packets that a typical catch-up has in flight
	// before the first reports, and doubles for faster or longer paths. The maximum
	// holds 0.8 s at 50 Mbit/s, or a whole probe.
	minSendLog = 64
	maxSendLog = 4096
	// reportWait is how long an unreported entry is kept before it may be overwritten.
	reportWait = time.Second
)

// sendLog records the send times of packets with transport-wide sequence numbers and
// converts the viewer's feedback into a linkReport.
type sendLog struct {
	entries []sentPacket // indexed by sequence number; the length is a power of two
	start   time.Time
	latest  time.Duration // send time of the newest packet, since start
	next    uint16        // after the newest number sent
	count   int           // entries in use
	// unsettled is how many of the newest entries may still arrive out of order.
	unsettled int

	// State from the reports so far. Arrival times are on the viewer's clock.
	base        time.Duration // minimum one-way delay
	hasBase     bool
	reference   int32 // reference time of the first report
	lastArrival time.Duration
	reordering  reordering
	capacity    capacityMeter
	losses      lossHistory
}

// sentPacket is an entry of a sendLog.
type sentPacket struct {
	at     uint32 // low bits of the microseconds since sendLog.start
	size   uint16
	status packetStatus
	isFEC  bool
}

// packetStatus is what the viewer has reported about a packet.
type packetStatus uint8

const (
	unreported packetStatus = iota
	missing                 // not received, perhaps too early
	acked
)

// sent records a packet. Sequence numbers must be consecutive.
func (l *sendLog) sent(seq uint16, size int, now time.Time) {
	if l.start.IsZero() {
		l.start = now
	}
	l.latest = max(l.latest, now.Sub(l.start)) // NACK handlers and the shard read the clock separately
	l.next = seq + 1
	if l.count == len(l.entries) {
		l.grow(seq)
	}
	l.count = min(l.count+1, len(l.entries))
	l.unsettled = min(l.unsettled+1, l.count)
	*l.entry(seq) = sentPacket{at: uint32(l.latest.Microseconds()), size: uint16(size)}
}

// grow doubles the log if the entry that seq would overwrite may still be reported.
func (l *sendLog) grow(seq uint16) {
	n := max(minSendLog, 2*len(l.entries))
	if n > maxSendLog {
		return
	}
	if len(l.entries) > 0 {
		if e := l.entry(seq); e.status == acked || l.latest-l.sentAt(e) > reportWait {
			return
		}
	}
	entries := make([]sentPacket, n)
	for i := range l.count {
		s := seq - 1 - uint16(i)
		entries[int(s)%n] = *l.entry(s)
	}
	l.entries = entries
}

// entry returns the slot for seq.
func (l *sendLog) entry(seq uint16) *sentPacket { return &l.entries[int(seq)&(len(l.entries)-1)] }

// sentAt returns the send time of e, since start.
func (l *sendLog) sentAt(e *sentPacket) time.Duration {
	ago := uint32(l.latest.Microseconds()) - e.at
	return l.latest.Truncate(time.Microsecond) - time.Duration(ago)*time.Microsecond
}

// find returns the entry for seq, or nil if it is not in the log.
func (l *sendLog) find(seq uint16) *sentPacket {
	if age := int(l.next - 1 - seq); age >= l.count {
		return nil
	}
	return l.entry(seq)
}

// countUnacked returns how many of the n sequence numbers from seq were sent and not
// acknowledged, and marks them as missing. It skips ranges that were never sent, of which a
// datagram can list millions.
func (l *sendLog) countUnacked(seq uint16, n int) (count int) {
	for n > 0 {
		if e := l.find(seq); e == nil {
			gap := int(l.next - uint16(l.count) - seq) // to the oldest one
			if l.count == 0 || gap == 0 {
				return count
			}
			seq, n = seq+uint16(gap), n-gap
			continue
		} else if e.status != acked {
			e.status = missing
			if !e.isFEC { // it is dropped first, which says nothing about the media
				count++
			}
		}
		seq, n = seq+1, n-1
	}
	return count
}

// delaySamples is the number of newest packets over which the minimum delay is taken,
// because packets sent in one tick queue behind each other on any link.
const delaySamples = 5

// report processes a feedback packet. It returns false if that acknowledges no new
// packet in the log.
func (l *sendLog) report(f transportFeedback) (r linkReport, ok bool) {
	return l.process(f, func(_, _ time.Duration, _ uint16) {})
}

// process is like report but also calls arrived for each newly acknowledged packet.
func (l *sendLog) process(f transportFeedback, arrived func(sent, arrival time.Duration, size uint16)) (r linkReport, ok bool) {
	if !l.hasBase {
		l.reference = f.reference
	}
	// The reference time has 24 bits in units of 64 ms. Sign extension handles the
	// wrap.
	origin := time.Duration((f.reference-l.reference)<<8>>8) * 64 * time.Millisecond
	var (
		delays [delaySamples]time.Duration
		bytes  int
		first  int // size of the first packet, whose transmission is not in the span
		start  = l.lastArrival
		newest time.Duration
	)
	fresh := !l.hasBase
	lost := func(seq uint16, n int) { r.lost += l.countUnacked(seq, n) }
	f.each(lost, func(seq uint16, arrival time.Duration) {
		e := l.find(seq)
		if e == nil || e.status == acked {
			return
		}
		arrival += origin
		e.status = acked
		at := l.sentAt(e)
		arrived(at, arrival, e.size)
		l.capacity.add(seq, at, arrival, int(e.size)+wireOverhead)
		delay := arrival - at
		if !l.hasBase || delay < l.base {
			l.base, l.hasBase = delay, true
		}
		if fresh && r.received == 0 {
			first, start = int(e.size), arrival
		}
		delays[r.received%delaySamples] = delay
		r.received++
		bytes += int(e.size)
		newest = max(newest, at)
		l.lastArrival = max(l.lastArrival, arrival)
	})
	l.capacity.endReport(l.latest)
	l.reordering.update(&f, l.latest)
	jitter := l.reordering.jitter()
	if overdue := l.settle(newest - jitter); jitter > 0 {
		r.lost = overdue
	}
	if r.received == 0 {
		return r, false
	}
	minDelay := delays[0]
	for _, d := range delays[:min(r.received, delaySamples)] {
		minDelay = min(minDelay, d)
	}
	// The fastest of several packets rarely has more than half of the jitter. A few may all be slow.
	if r.received >= delaySamples {
		jitter /= 2
	}
	r.queued = max(0, minDelay-l.base-jitter)
	if span := l.lastArrival - start; span >= 5*time.Millisecond {
		r.acknowledged = float64(bytes-first) * 8 / span.Seconds()
	}
	r.newest = l.start.Add(newest)
	return r, true
}

// transportFeedback is a transport-wide congestion control feedback packet
// (draft-holmer-rmcat-transport-wide-cc-extensions-01 section 3.1). It is validated but
// not unpacked, because 30 bytes can describe 65535 packets.
type transportFeedback struct {
	base      uint16
	count     int
	reference int32  // units of 64 ms, 24 bits, sign-extended
	chunks    []byte // packet status chunks
	deltas    []byte // receive deltas and padding
}

// parseTransportFeedback checks an RTCP packet of type 205 with format 15. The
// result refers to b.
func parseTransportFeedback(b []byte) (transportFeedback, error) {
	const fixed = 20
	if len(b) < fixed {
		return transportFeedback{}, errTransportShort
	}
	f := transportFeedback{
		base:      binary.BigEndian.Uint16(b[12:]),
		count:     int(binary.BigEndian.Uint16(b[14:])),
		reference: int32(binary.BigEndian.Uint32(b[16:])) >> 8,
	}
	n, need, end := 0, 0, fixed
	for n < f.count {
		if end+2 > len(b) {
			return transportFeedback{}, errTransportShort
		}
		chunk := binary.BigEndian.Uint16(b[end:])
		end += 2
		length := chunkLength(chunk)
		if chunk>>15 == 0 {
			length = min(length, f.count-n)
			need += length * deltaSize(chunkSymbol(chunk, 0))
			n += length
			continue
		}
		for i := 0; i < length && n < f.count; i, n = i+1, n+1 {
			need += deltaSize(chunkSymbol(chunk, i))
		}
	}
	if need > len(b)-end {
		return transportFeedback{}, errTransportShort
	}
	f.chunks, f.deltas = b[fixed:end], b[end:]
	return f, nil
}

// each calls missing for every run of lost packets and received for every received
// packet, in order. arrival is relative to the reference time.
func (f *transportFeedback) each(missing func(seq uint16, n int), received func(seq uint16, arrival time.Duration)) {
	var arrival time.Duration
	seq, left, deltas := f.base, f.count, f.deltas
	for chunks := f.chunks; len(chunks) >= 2; chunks = chunks[2:] {
		chunk := binary.BigEndian.Uint16(chunks)
		length := min(chunkLength(chunk), left)
		left -= length
		if chunk>>15 == 0 && deltaSize(chunkSymbol(chunk, 0)) == 0 {
			missing(seq, length)
			seq += uint16(length)
			continue
		}
		for i := range length {
			var ticks int
			size := deltaSize(chunkSymbol(chunk, i))
			switch size {
			case 0:
				missing(seq, 1)
				seq++
				continue
			case 1:
				ticks = int(deltas[0])
			case 2:
				ticks = int(int16(binary.BigEndian.Uint16(deltas)))
			}
			deltas = deltas[size:]
			arrival += time.Duration(ticks) * 250 * time.Microsecond
			received(seq, arrival)
			seq++
		}
	}
}

// chunkLength returns the number of packets that a status chunk covers.
func chunkLength(chunk uint16) int {
	switch {
	case chunk>>15 == 0: // run length
		return int(chunk & 0x1fff)
	case chunk>>14&1 == 0: // one bit each
		return 14
	default: // two bits each
		return 7
	}
}

// chunkSymbol returns the status of packet i of a chunk: 0 for not received, 1 for a
// small delta, and 2 for a large or negative delta.
func chunkSymbol(chunk uint16, i int) uint16 {
	switch {
	case chunk>>15 == 0:
		return chunk >> 13 & 3
	case chunk>>14&1 == 0:
		return chunk >> (13 - i) & 1
	default:
		return chunk >> (12 - 2*i) & 3
	}
}

// deltaSize returns the size in bytes of the receive delta for a status. The reserved
// status 3 has none and counts as not received.
func deltaSize(symbol uint16) int {
	if symbol == 3 {
		return 0
	}
	return int(symbol)
}
