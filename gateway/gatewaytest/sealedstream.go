package gatewaytest

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"
)

// SealedCounts holds the counters of a SealedViewer.
type SealedCounts struct {
	Datagrams int // RTP and RTCP
	Media     int // RTP packets received for the first time
	Again     int // retransmissions that matched the original
	Reports   int // RTCP datagrams
	Wraps     int // sequence number wraps of the video
	Sources   int // changes of a stream's source
	Sizes     map[int]int
}

// historySize is how many packets a SealedViewer remembers per stream.
const historySize = 4096

// maxReorder is by how many packets a viewer's shard may be overtaken, by another
// goroutine of package egress or by the kernel on another CPU.
const maxReorder = 256

// publisherJump is the smallest sequence number gap that is attributed to the
// publisher. Smaller gaps count as loss.
const publisherJump = 1000

// sealedStream verifies the packets of one SSRC that the node sends.
type sealedStream struct {
	v         *SealedViewer
	kind      string
	ssrc      uint32
	started   bool
	first     uint64                      // extended sequence number of the first packet
	newest    uint64                      // highest extended sequence number
	kept      [historySize]receivedPacket // by extended sequence number
	at        stamp                       // of the newest packet
	missing   map[uint64]bool
	requested map[uint64]bool // NACKed and not received yet
	recovered map[uint64]bool // NACKed and received
}

// receivedPacket is a packet in encrypted and decrypted form.
type receivedPacket struct {
	index   uint64
	wire    []byte
	packet  *rtp.Packet
	stamped stamp
}

func newSealedStream(v *SealedViewer, kind string, ssrc uint32) *sealedStream {
	return &sealedStream{v: v, kind: kind, ssrc: ssrc, missing: map[uint64]bool{}, requested: map[uint64]bool{}, recovered: map[uint64]bool{}}
}

// fault records a violation. The caller must hold v.mu.
func (v *SealedViewer) fault(format string, args ...any) {
	if len(v.faults) < 20 {
		v.faults = append(v.faults, fmt.Sprintf(format, args...))
	}
}

// media decrypts and verifies one datagram. The caller must hold v.mu.
func (v *SealedViewer) media(b []byte) {
	v.counts.Datagrams++
	if b[1] >= 192 && b[1] < 224 {
		plain, err := v.in.DecryptRTCP(nil, b, nil)
		if err == nil {
			_, err = rtcp.Unmarshal(plain)
		}
		if err != nil {
			v.fault("RTCP of %d bytes cannot be decrypted: %v", len(b), err)
			return
		}
		v.counts.Reports++
		return
	}
	plain, err := v.in.DecryptRTP(nil, b, nil)
	if err != nil {
		v.fault("RTP %x of %d bytes cannot be decrypted: %v", b[:min(12, len(b))], len(b), err)
		return
	}
	p := &rtp.Packet{}
	if err := p.Unmarshal(plain); err != nil {
		v.fault("RTP %x does not parse: %v", plain[:min(12, len(plain))], err)
		return
	}
	if s := v.streams[p.SSRC]; s != nil {
		s.arrived(b, p)
	} else if s := v.rtxStreams[p.SSRC]; s != nil {
		s.repeated(p)
	} else {
		v.fault("SSRC %d was not announced", p.SSRC)
	}
}

// extend returns the extended sequence number that is closest to the newest.
func (s *sealedStream) extend(seq uint16) uint64 {
	return s.newest + uint64(int64(int16(seq-uint16(s.newest))))
}

// arrived handles a packet of the media SSRC.
func (s *sealedStream) arrived(wire []byte, p *rtp.Packet) {
	v := s.v
	if !s.started {
		s.started = true
		if p.SequenceNumber >= 1<<15 {
			v.fault("%s begins with %d, in the upper half", s.kind, p.SequenceNumber)
		}
		s.first = 1<<16 + uint64(p.SequenceNumber)
		s.newest = s.first - 1
	}
	index := s.extend(p.SequenceNumber)
	if index <= s.newest {
		s.late(index, wire, p)
		return
	}
	step := index - s.newest
	if step < publisherJump {
		for i := s.newest + 1; i < index; i++ {
			s.missing[i] = true
		}
	}
	if s.kind == "video" && index>>16 != s.newest>>16 {
		v.counts.Wraps++
	}
	s.newest = index
	before := s.at
	is := s.identify(p, step)
	if step >= publisherJump && before.valid && before.source == is.source {
		// The stamps show which packets since the jump are still missing.
		for i := range min(maxReorder, max(0, is.number-before.number-1)) {
			s.missing[index-1-uint64(i)] = true
		}
	}
	s.keep(index, wire, p, is)
}

// late handles a packet that is not the newest: a reordered or retransmitted one.
func (s *sealedStream) late(index uint64, wire []byte, p *rtp.Packet) {
	before := &s.kept[index%historySize]
	switch {
	case s.missing[index]:
		delete(s.missing, index)
		s.recovered[index] = true
		s.keep(index, wire, p, readStamp(p))
	case index < s.first && s.first-index < maxReorder && before.index != index:
		s.keep(index, wire, p, readStamp(p))
	case before.index != index:
		s.v.fault("%s %d came late and was not missing: newest %d, first %d", s.kind, index, s.newest, s.first)
	case before.wire == nil: // its RTX copy arrived first
		if !bytes.Equal(before.packet.Payload, p.Payload) {
			s.v.fault("%s %d differs from its retransmission", s.kind, index)
		}
		before.wire = wire
		s.v.counts.Again++
	case !bytes.Equal(before.wire, wire):
		s.v.fault("%s %d was encrypted twice with different results", s.kind, index)
	default:
		s.answered(index)
	}
}

// repeated handles a packet of the RTX SSRC (RFC 4588 section 4).
func (s *sealedStream) repeated(p *rtp.Packet) {
	if len(p.Payload) < 2 {
		s.v.fault("a retransmission of %d bytes", len(p.Payload))
		return
	}
	index := s.extend(binary.BigEndian.Uint16(p.Payload))
	original := *p
	original.Payload = p.Payload[2:]
	original.PayloadType--
	before := &s.kept[index%historySize]
	switch {
	case s.missing[index]:
		delete(s.missing, index)
		s.recovered[index] = true
		s.keep(index, nil, &original, readStamp(&original))
	case index > s.newest && s.beginsCodec(index, original.PayloadType): // the original was dropped
		s.arrived(nil, &original)
	case before.index != index:
		s.v.fault("%s %d was sent again and had not been sent", s.kind, index)
	case !bytes.Equal(before.packet.Payload, original.Payload) || before.packet.Timestamp != p.Timestamp ||
		before.packet.Marker != p.Marker || before.packet.PayloadType != original.PayloadType:
		s.v.fault("%s %d was sent again differently: %v and %v", s.kind, index, before.packet, p)
	case !s.requested[index] && s.beginsCodec(index, original.PayloadType):
		s.v.counts.Again++
	default:
		s.answered(index)
	}
}

// beginsCodec reports whether a packet can be among the first three after a change of codec,
// which the node repeats without a NACK.
func (s *sealedStream) beginsCodec(index uint64, payloadType uint8) bool {
	for i, seen := index-1, 0; seen < 3 && index-i < maxReorder; i-- {
		if k := &s.kept[i%historySize]; k.index == i {
			seen++
			if k.packet.PayloadType != payloadType {
				return true
			}
		}
	}
	return false
}

// answered counts a retransmission that matches the original. There may be several, if
// a NACK was repeated while the first was in transit.
func (s *sealedStream) answered(index uint64) {
	s.v.counts.Again++
	switch {
	case s.requested[index]:
		delete(s.requested, index)
		s.recovered[index] = true
	case !s.recovered[index]:
		s.v.fault("%s %d was retransmitted without a NACK", s.kind, index)
	}
}

// identify returns the stamp of a packet. For a packet that is too short to hold one,
// it is derived from the previous packet.
func (s *sealedStream) identify(p *rtp.Packet, step uint64) stamp {
	got := readStamp(p)
	before := s.at
	switch {
	case got.valid && before.valid && got.source == before.source:
		want := before.number + int(step)
		// A viewer that is catching up may skip to a newer keyframe.
		if caughtUp := got.number%keyframeInterval == 0 && got.number > want; step < publisherJump && got.number != want && !caughtUp {
			s.v.fault("%s %d of %d follows %d by %d numbers", s.kind, got.number, got.source, before.number, step)
		}
	case got.valid:
		s.v.counts.Sources++
	case !before.valid && s.kind == "audio" && slices.Contains(StampedSizes, len(p.Payload)):
		return got // audio starts at any packet
	case !before.valid || step >= publisherJump:
		s.v.fault("%s: %d bytes without a stamp come first", s.kind, len(p.Payload))
		return got
	default:
		got = stamp{before.source, before.number + int(step), true}
	}
	s.at = got
	return got
}

// keep records a new packet and compares it with what was published.
func (s *sealedStream) keep(index uint64, wire []byte, p *rtp.Packet, is stamp) {
	s.v.counts.Media++
	if s.v.counts.Sizes == nil {
		s.v.counts.Sizes = map[int]int{}
	}
	s.v.counts.Sizes[len(p.Payload)]++
	s.kept[index%historySize] = receivedPacket{index, wire, p, is}
	if !is.valid {
		return
	}
	want := stampedPayload(codecOfType(p.PayloadType), is.source, is.number)
	if !bytes.Equal(unnumbered(p.PayloadType, p.Payload), unnumbered(p.PayloadType, want)) {
		s.v.fault("%s packet %d of %d is not what was published: %d bytes, want %d", s.kind, is.number, is.source, len(p.Payload), len(want))
	}
}

// Ask sends NACKs for packets that were not lost: the last n of each stream, and n on
// either side of a recent sequence number wrap. It returns how many it requested.
func (v *SealedViewer) Ask(n int) (requested int) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, s := range v.streams {
		var seqs []uint16
		request := func(from, to uint64) {
			for i := from; i < to; i++ {
				if k := &s.kept[i%historySize]; k.index == i && !s.requested[i] && k.wire != nil {
					s.requested[i] = true
					seqs = append(seqs, uint16(i))
				}
			}
		}
		if !s.started {
			continue
		}
		request(s.newest-uint64(n)+1, s.newest+1)
		if wrap := s.newest &^ 0xffff; s.newest-wrap < 200 {
			request(wrap-uint64(n), wrap+uint64(n))
		}
		v.nack(s.ssrc, seqs)
		requested += len(seqs)
	}
	return requested
}

// Repair sends NACKs for the packets that are really missing, and repeats the
// unanswered ones of Ask.
func (v *SealedViewer) Repair() {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, s := range v.streams {
		var seqs []uint16
		for i := range s.missing {
			seqs = append(seqs, uint16(i))
		}
		for i := range s.requested {
			seqs = append(seqs, uint16(i))
		}
		v.nack(s.ssrc, seqs)
	}
}

// nack sends NACKs for seqs. The caller must hold v.mu.
func (v *SealedViewer) nack(ssrc uint32, seqs []uint16) {
	slices.Sort(seqs)
	for some := range slices.Chunk(seqs, 16) { // a NACK holds 31 pairs
		v.send(&rtcp.TransportLayerNack{SenderSSRC: 1, MediaSSRC: ssrc, Nacks: rtcp.NackPairsFromSequenceNumbers(some)})
	}
}

// Unanswered returns how many packets that Ask requested have not arrived.
func (v *SealedViewer) Unanswered() (n int) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, s := range v.streams {
		n += len(s.requested)
	}
	return n
}

// Missing returns the number of gaps in the received sequence numbers.
func (v *SealedViewer) Missing() (n int) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, s := range v.streams {
		n += len(s.missing)
	}
	return n
}

// Newest returns the source and number of the newest packet of a kind, or -1 and -1.
func (v *SealedViewer) Newest(kind string) (source, number int) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, s := range v.streams {
		if s.kind == kind && s.at.valid {
			return s.at.source, s.at.number
		}
	}
	return -1, -1
}

// Counts returns the counters and the violations found so far.
func (v *SealedViewer) Counts() (SealedCounts, []string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	c := v.counts
	c.Sizes = maps.Clone(c.Sizes)
	return c, append([]string(nil), v.faults...)
}
