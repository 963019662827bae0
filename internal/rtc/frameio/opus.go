package frameio

import (
	"errors"
	"fmt"

	"github.com/bluenviron/mediacommon/v2/pkg/codecs/opus"
)

// Limits of an Opus packet (RFC 6716 section 3.4).
const (
	maxOpusFrame = 1275 // bytes
	maxOpusTicks = 5760 // 120 ms
)

var errOpusFraming = errors.New("the Opus packet is malformed")

// writeOpusFrames sends each frame of a packet as a packet of its own. RTP cannot fragment a frame
// (RFC 7587 section 4.2), so one may exceed maxPayload, which only paths with a small MTU lose.
// s.mu is held.
func (s *Source) writeOpusFrames(packet []byte) error {
	all, err := opusFrames(packet)
	if err != nil {
		return err
	}
	toc := []byte{packet[0] &^ 3}
	ticks := opus.PacketDuration2(toc)
	if ticks*int64(len(all)) > maxOpusTicks {
		return errOpusFraming
	}
	for _, frame := range all {
		s.add(toc, frame)
		s.flush(false)
		s.timestamp += uint32(ticks)
	}
	return nil
}

// opusFrames returns the frames of a packet of at least two bytes (RFC 6716 section 3.2).
func opusFrames(packet []byte) ([][]byte, error) {
	code, body := packet[0]&3, packet[1:]
	count, hasLengths, isValid := min(int(code)+1, 2), code == 2, true
	if code == 3 {
		flags := body[0]
		count, hasLengths, body = int(flags&0x3f), flags&0x80 != 0, body[1:]
		if flags&0x40 != 0 {
			body, isValid = trimOpusPadding(body)
		}
	}
	if count == 0 || !isValid {
		return nil, errOpusFraming
	}
	sizes := make([]int, count-1) // the last frame has the rest
	for i := range sizes {
		switch {
		case !hasLengths && len(body)%count == 0:
			sizes[i] = len(body) / count
		case hasLengths && len(body) > 0 && body[0] < 252:
			sizes[i], body = int(body[0]), body[1:]
		case hasLengths && len(body) > 1:
			sizes[i], body = int(body[0])+4*int(body[1]), body[2:]
		default:
			return nil, errOpusFraming
		}
	}
	all := make([][]byte, 0, count)
	for _, size := range sizes {
		if size > len(body) {
			return nil, errOpusFraming
		}
		all, body = append(all, body[:size]), body[size:]
	}
	if len(body) > maxOpusFrame {
		return nil, fmt.Errorf("an Opus frame of %d bytes: the limit is %d", len(body), maxOpusFrame)
	}
	return append(all, body), nil
}

// trimOpusPadding removes the length of the padding from the start of b, and the padding from its
// end. It returns false if b is too short.
func trimOpusPadding(b []byte) (_ []byte, ok bool) {
	for len(b) > 0 {
		length := int(b[0])
		end := len(b) - min(length, 254)
		if end < 1 {
			break
		}
		b = b[1:end]
		if length < 255 {
			return b, true
		}
	}
	return nil, false
}
