package egress

import (
	"crypto/subtle"
	"encoding/binary"
	"math/bits"
	"time"

	"github.com/sluicemedia/sluice/internal/base/protect"
	"github.com/sluicemedia/sluice/internal/media/packet"
)

// FlexFEC (draft-ietf-payload-flexible-fec-scheme-03) sends the parity of some packets, from which
// a receiver recovers one of them. Each repair packet covers a block of new packets. Each of those
// is covered again by one of the next few repair packets, a different one for each. So any two
// losses can be recovered, for the price of one repair packet per block.
const (
	minFECBlock, maxFECBlock = 2, 9
	// fecSpread is over how many later repair packets a block is spread.
	fecSpread = 4
	// fecWindow is how many packets the two shorter masks of the header cover.
	fecWindow = 46
	fecHeader = 24 // bytes, with both masks
	// fecOverhead is the size of a repair packet relative to the mean packet: it is as long as the longest.
	fecOverhead = 1.2
	// maxFECWait is how long a packet may wait for its repair packet if a frame ends meanwhile.
	maxFECWait = 25 * time.Millisecond
)

// fecEncoder holds the packets that repair packets will cover. It keeps no parity, because the
// payloads are shared with other viewers.
type fecEncoder struct {
	from    *binding
	newest  uint64               // index of the last packet
	packets [fecWindow]fecSource // by index

	// In a mask, bit n stands for the packet with the index newest-n.
	open     [1 + fecSpread]uint64 // of the repair packet of the current block, and of the next ones
	count    int                   // packets in the current block
	openedAt time.Time
	// closed holds the masks of complete blocks. Their repair packets follow the frame, because
	// the kernel splits only runs of equal size.
	closed  [fecWindow / minFECBlock]uint64
	waiting int // entries in closed
}

// fecSource is a packet, and the parts of its header that could change after it was sent.
type fecSource struct {
	packet                  *packet.Packet
	timestamp, playoutDelay uint32
	hasTransport            bool
}

// protect adds the first transmission of a video packet to FlexFEC, if the viewer gets any, and
// sends the repair packets that are due. Viewer.mu must be held and the keys set.
func (s *Stream) protect(out *batch, h *header, p *packet.Packet, index uint64, now time.Time) {
	if !s.viewer.sendsFEC() {
		return
	}
	r := s.viewer.redundancy
	if r.fec == nil {
		r.fec = new(fecEncoder)
	}
	e, block := r.fec, r.block
	if e.from != s.current {
		*e = fecEncoder{from: s.current, newest: index - 1}
	}
	if index <= e.newest { // a late packet is left to retransmission
		return
	}
	if e.waiting > 0 && uint64(bits.Len64(e.closed[0]|e.closed[e.waiting-1]))+index-e.newest > fecWindow {
		s.sendFEC(out, now)
	}
	e.add(fecSource{p, h.timestamp, h.playoutDelay, h.hasTransport}, index, block, now)
	if e.count >= block || p.Marker && (2*e.count > block || now.Sub(e.openedAt) >= maxFECWait) {
		e.closeBlock()
	}
	if p.Marker || e.waiting == len(e.closed) {
		s.sendFEC(out, now)
	}
}

func (e *fecEncoder) add(source fecSource, index uint64, block int, now time.Time) {
	const window = 1<<fecWindow - 1
	for i := range e.open {
		e.open[i] = e.open[i] << (index - e.newest) & window
	}
	for i := range e.waiting {
		e.closed[i] = e.closed[i] << (index - e.newest) & window
	}
	e.newest, e.packets[index%fecWindow] = index, source
	if e.count == 0 {
		e.openedAt = now
	}
	e.open[0] |= 1
	e.open[1+e.count%min(block, fecSpread)] |= 1
	e.count++
}

func (e *fecEncoder) closeBlock() {
	e.closed[e.waiting] = e.open[0]
	copy(e.open[:], e.open[1:])
	e.waiting, e.open[fecSpread], e.count = e.waiting+1, 0, 0
}

// sendFEC sends the repair packets of the complete blocks. Viewer.mu must be held and the keys set.
func (s *Stream) sendFEC(out *batch, now time.Time) {
	v, e := s.viewer, s.viewer.redundancy.fec
	for _, mask := range e.closed[:e.waiting] {
		if mask == 0 {
			continue
		}
		h := header{payloadType: s.fecPayloadType, seq: uint16(s.fecNext), timestamp: s.last, ssrc: s.fecSSRC, mid: s.mid, ids: &s.ids, form: s.form, hasTransport: true}
		buf := out.reserve()
		n := h.put(buf)
		end := n + s.putParity(buf[n:], mask)
		if end+protect.MaxOverhead > maxSegment {
			v.redundancy.fecPausedUntil = now.Add(redundancyPause)
			continue
		}
		if !v.spare.spend(end, redundancyReserve, v.age(now)) {
			continue
		}
		v.assignTransportSeq(&h)
		h.put(buf)
		size := v.rtpOut.Encrypt(buf, n, buf[n:end], h.ssrc, s.fecNext)
		s.fecNext++
		out.add(v.to, size)
		s.account(&h, size, now)
		v.link.log.entry(h.transportSeq).isFEC = true
		v.countRedundant(out, size+wireOverhead)
	}
	e.waiting = 0
}

// putParity writes the payload of the repair packet for a mask to b, and returns its length. That
// exceeds maxSegment if a packet is too long to be covered.
func (s *Stream) putParity(b []byte, mask uint64) (size int) {
	e := s.viewer.redundancy.fec
	oldest := uint64(bits.Len64(mask) - 1)
	var plain [bufferSize]byte
	var covered uint64 // from the highest bit down, in the order of the packets
	clear(b[:maxSegment+fecHeader])
	for ; mask != 0; mask &= mask - 1 {
		age := uint64(bits.TrailingZeros64(mask))
		covered |= 1 << (63 - (oldest - age))
		source := &e.packets[(e.newest-age)%fecWindow]
		// The transport-wide sequence number stays 0, because libwebrtc clears it before it recovers.
		h := s.header(e.from, source.packet, e.newest-age)
		h.timestamp, h.playoutDelay, h.hasTransport = source.timestamp, source.playoutDelay, source.hasTransport
		n := h.put(plain[:])
		n += e.from.shift.copyPayload(plain[n:], source.packet)
		if n > maxSegment {
			return n
		}
		binary.BigEndian.PutUint16(plain[2:], uint16(n-rtpHeader)) // the length takes the place of the sequence number
		subtle.XORBytes(b, b, plain[:8])
		subtle.XORBytes(b[fecHeader:], b[fecHeader:], plain[rtpHeader:n])
		size = max(size, fecHeader+n-rtpHeader)
	}
	b[0] &= 0x3f // the flags R and F take the place of the version
	b[8] = 1     // the number of protected SSRCs
	binary.BigEndian.PutUint32(b[12:], s.ssrc)
	binary.BigEndian.PutUint16(b[16:], uint16(e.newest-oldest))
	binary.BigEndian.PutUint16(b[18:], uint16(covered>>49))
	binary.BigEndian.PutUint32(b[20:], 1<<31|uint32(covered>>18)) // the first bit marks the last mask
	return size
}
