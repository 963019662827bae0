package picture

import (
	"encoding/binary"
	"slices"

	"github.com/pion/rtp"
	"github.com/pion/rtp/codecs"

	"github.com/sluicemedia/sluice/internal/media/frames"
)

// Bits of AV1's aggregation header.
const (
	av1Continues   = 0x80 // Z
	av1Unfinished  = 0x40 // Y
	av1NewSequence = 0x08 // N
)

// Types of packet in RFC 6184 and RFC 7798.
const (
	h264Aggregate = 24
	h264Fragment  = 28
	h265Aggregate = 48
	h265Fragment  = 49
)

const fragmentStart, fragmentEnd = 0x80, 0x40

// packetizer divides pictures into RTP payloads.
type packetizer struct {
	scenario
	vpx rtp.Payloader
}

func newPacketizer(s scenario) packetizer {
	if s.codec == frames.VP8 {
		return packetizer{s, &codecs.VP8Payloader{EnablePictureID: true}}
	}
	return packetizer{s, &codecs.VP9Payloader{InitialPictureIDFn: func() uint16 { return 1 }}}
}

func (p packetizer) payloads(units [][]byte, isKey bool) [][]byte {
	switch {
	case isH26x(p.codec):
		return p.h26x(units)
	case p.codec == frames.AV1:
		payloads := p.av1(units)
		if isKey {
			payloads[0][0] |= av1NewSequence
		}
		return payloads
	}
	return p.vpx.Payload(uint16(p.packetSize), units[0])
}

func (p packetizer) h26x(units [][]byte) (payloads [][]byte) {
	for len(units) > 0 {
		aggregate := []byte{0x60 | h264Aggregate}
		if p.codec == frames.H265 {
			aggregate = []byte{h265Aggregate << 1, 1}
		}
		count := 0
		for p.packing == aggregated && count < len(units) && len(aggregate)+2+len(units[count]) <= p.packetSize {
			aggregate = append(binary.BigEndian.AppendUint16(aggregate, uint16(len(units[count]))), units[count]...)
			count++
		}
		switch {
		case count > 1:
			payloads = append(payloads, aggregate)
		case len(units[0]) <= p.packetSize:
			payloads = append(payloads, units[0])
		default:
			payloads = append(payloads, p.fragments(units[0])...)
		}
		units = units[max(count, 1):]
	}
	return payloads
}

func (p packetizer) fragments(unit []byte) (payloads [][]byte) {
	header := []byte{unit[0]&0xe0 | h264Fragment}
	if p.codec == frames.H265 {
		header = []byte{h265Fragment << 1, unit[1]}
	}
	for chunk := range slices.Chunk(unit[len(header):], p.packetSize-len(header)-1) {
		payloads = append(payloads, slices.Concat(header, []byte{byte(unitType(p.codec, unit))}, chunk))
	}
	payloads[0][len(header)] |= fragmentStart
	payloads[len(payloads)-1][len(header)] |= fragmentEnd
	return payloads
}

func (p packetizer) av1(obus [][]byte) (payloads [][]byte) {
	const maxLengthSize = 2
	var elements [][]byte
	var header byte
	free := p.packetSize - 1
	flush := func(flags byte) {
		payloads = append(payloads, av1Payload(header|flags, elements))
		header = flags << 1 // Y becomes the next packet's Z
		elements = nil
		free = p.packetSize - 1
	}
	for i, obu := range obus {
		kind := unitType(frames.AV1, obu)
		if p.packing == likeOBS {
			obu = withSize(obu)
		}
		for len(obu)+maxLengthSize > free {
			elements = append(elements, obu[:free-maxLengthSize])
			obu = obu[free-maxLengthSize:]
			flush(av1Unfinished)
		}
		elements = append(elements, obu)
		free -= len(obu) + maxLengthSize
		sharesPacket := p.packing == aggregated || p.packing == likeOBS && kind == obuSequenceHeader
		if !sharesPacket || free <= maxLengthSize || i == len(obus)-1 {
			flush(0)
		}
	}
	return payloads
}

// av1Payload omits the length of the last element if the field W can count the elements.
func av1Payload(header byte, elements [][]byte) []byte {
	isCounted := len(elements) <= 3
	if isCounted {
		header |= byte(len(elements)) << 4
	}
	payload := []byte{header}
	for i, element := range elements {
		if !isCounted || i < len(elements)-1 {
			payload = binary.AppendUvarint(payload, uint64(len(element)))
		}
		payload = append(payload, element...)
	}
	return payload
}
