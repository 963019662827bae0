package relay

import (
	"bufio"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

// frame is the type of a frame. In both directions a frame consists of its type (1
// byte), the length of its body (3 bytes) and the body. Numbers are big-endian.
type frame byte

const (
	// framePacket is a packet header followed by an RTP packet. frameCut is the same
	// after a gap that will not be filled.
	framePacket frame = iota + 1
	frameCut
	// frameClock is a track ID (2 bytes), an NTP time (8) and the matching RTP
	// timestamp (4).
	frameClock
	frameMessage // a message, in JSON
)

const (
	frameHeaderSize = 4
	// The packet header is the track ID (2 bytes), the time since the packet reached
	// the first node (2, in ageUnit) and the extended sequence number without its low
	// 16 bits (4).
	packetHeaderSize = 8
	clockSize        = 14
	ageUnit          = 250 * time.Microsecond

	// maxPacket exceeds the largest packet of a publisher, and maxMessage the
	// description of a publication with all its layers.
	maxPacket  = 16 << 10
	maxMessage = 256 << 10
)

var errFrame = errors.New("relay: invalid frame")

// appendPacket appends a packet as a frame. Header extensions use their kind as ID,
// whichever ID the publisher used.
func appendPacket(b []byte, track uint16, p *packet.Packet, cut bool, now time.Time) []byte {
	kind := framePacket
	if cut {
		kind = frameCut
	}
	start := len(b)
	b = append(b, byte(kind), 0, 0, 0)
	b = binary.BigEndian.AppendUint16(b, track)
	age := min(max(now.Sub(p.Arrived), 0)/ageUnit, 1<<16-1)
	b = binary.BigEndian.AppendUint16(b, uint16(age))
	b = binary.BigEndian.AppendUint32(b, uint32(p.Seq>>16))
	first, second := byte(0x80), byte(payloadType+len(p.Redundant))
	if len(p.Extensions) > 0 {
		first |= 0x10
	}
	if p.Marker {
		second |= 0x80
	}
	b = append(b, first, second)
	b = binary.BigEndian.AppendUint16(b, uint16(p.Seq))
	b = binary.BigEndian.AppendUint32(b, p.Timestamp)
	b = append(b, 0, 0, 0, 0)
	if len(p.Extensions) > 0 {
		b = appendExtensions(b, p.Extensions)
	}
	b = append(b, p.Payload...)
	putLength(b[start:])
	return b
}

// payloadType is the base payload type between nodes; the track determines the codec.
// The number of earlier packets that a packet repeats (ADR 58) is added to it, because
// the other node already has their payloads. Nodes without RED support ignore it.
const payloadType = 96

// appendExtensions uses the two-byte form (RFC 8285 section 4.3), which fits any
// extension.
func appendExtensions(b []byte, extensions []packet.HeaderExtension) []byte {
	b = append(b, 0x10, 0x00, 0, 0)
	start := len(b)
	for _, e := range extensions {
		b = append(b, byte(e.Kind), byte(len(e.Value)))
		b = append(b, e.Value...)
	}
	for (len(b)-start)%4 != 0 {
		b = append(b, 0)
	}
	binary.BigEndian.PutUint16(b[start-2:], uint16((len(b)-start)/4))
	return b
}

// putLength fills in the length of the frame that b holds.
func putLength(b []byte) {
	n := len(b) - frameHeaderSize
	b[1], b[2], b[3] = byte(n>>16), byte(n>>8), byte(n)
}

func appendClock(b []byte, track uint16, ntp uint64, timestamp uint32) []byte {
	b = append(b, byte(frameClock), 0, 0, clockSize)
	b = binary.BigEndian.AppendUint16(b, track)
	b = binary.BigEndian.AppendUint64(b, ntp)
	return binary.BigEndian.AppendUint32(b, timestamp)
}

func appendMessage(b []byte, m *message) ([]byte, error) {
	text, err := json.Marshal(m)
	if err != nil {
		return nil, err
	}
	if len(text) > maxMessage {
		return nil, fmt.Errorf("relay: message of %d bytes is too large", len(text))
	}
	start := len(b)
	b = append(b, byte(frameMessage), 0, 0, 0)
	b = append(b, text...)
	putLength(b[start:])
	return b, nil
}

// packet is a parsed packet frame.
type wirePacket struct {
	track uint16
	seq   uint64
	age   time.Duration
	rtp   []byte
}

func parsePacket(b []byte) (p wirePacket, ok bool) {
	if len(b) < packetHeaderSize+12 {
		return p, false
	}
	p.track = binary.BigEndian.Uint16(b)
	p.age = time.Duration(binary.BigEndian.Uint16(b[2:])) * ageUnit
	p.rtp = b[packetHeaderSize:]
	p.seq = uint64(binary.BigEndian.Uint32(b[4:]))<<16 | uint64(binary.BigEndian.Uint16(p.rtp[2:]))
	return p, true
}

// redundant returns how many earlier packets p repeats.
func (p wirePacket) redundant() int { return max(0, int(p.rtp[1]&0x7f)-payloadType) }

func parseClock(b []byte) (track uint16, ntp uint64, timestamp uint32, ok bool) {
	if len(b) != clockSize {
		return 0, 0, 0, false
	}
	return binary.BigEndian.Uint16(b), binary.BigEndian.Uint64(b[2:]), binary.BigEndian.Uint32(b[10:]), true
}

// frameReader reads frames. A returned body is valid until the next read.
type frameReader struct {
	r    *bufio.Reader
	skip int // unread bytes of the previous frame
}

func newFrameReader(r io.Reader) *frameReader {
	return &frameReader{r: bufio.NewReaderSize(r, 2*maxPacket)}
}

func (f *frameReader) next() (kind frame, body []byte, err error) {
	if _, err := f.r.Discard(f.skip); err != nil {
		return 0, nil, err
	}
	f.skip = 0
	head, err := f.r.Peek(frameHeaderSize)
	if err != nil {
		return 0, nil, err
	}
	kind = frame(head[0])
	size := int(head[1])<<16 | int(head[2])<<8 | int(head[3])
	switch {
	case kind == frameMessage && size <= maxMessage:
		if _, err := f.r.Discard(frameHeaderSize); err != nil {
			return 0, nil, err
		}
		body = make([]byte, size)
		_, err := io.ReadFull(f.r, body)
		return kind, body, err
	case kind == frameMessage, size > maxPacket:
		return 0, nil, fmt.Errorf("%w: %d bytes of kind %d", errFrame, size, kind)
	}
	whole, err := f.r.Peek(frameHeaderSize + size)
	if err != nil {
		return 0, nil, err
	}
	f.skip = len(whole)
	return kind, whole[frameHeaderSize:], nil
}

// message reads the next frame, which must be a message.
func (f *frameReader) message() (*message, error) {
	kind, body, err := f.next()
	if err != nil {
		return nil, err
	}
	if kind != frameMessage {
		return nil, fmt.Errorf("%w: got kind %d, want a message", errFrame, kind)
	}
	return parseMessage(body)
}

func parseMessage(body []byte) (*message, error) {
	m := new(message)
	if err := json.Unmarshal(body, m); err != nil {
		return nil, fmt.Errorf("%w: %w", errFrame, err)
	}
	return m, m.validate()
}
