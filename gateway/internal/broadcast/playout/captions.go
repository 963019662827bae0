package playout

import (
	"bytes"
	"slices"

	"github.com/bluenviron/mediacommon/v2/pkg/codecs/h264"
	"github.com/bluenviron/mediacommon/v2/pkg/codecs/h265"

	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/media/nalu"
)

// withoutCaptions returns a frame of a codec without the captions in its SEI units. It does not
// modify data, and returns it if there is nothing to remove or the frame is malformed.
func withoutCaptions(codec string, data []byte) []byte {
	if codec != frames.H264 && codec != frames.H265 || !bytes.Contains(data, []byte(captionPrefix)) {
		return data
	}
	units, err := nalu.Split(data)
	if err != nil {
		return data
	}
	var out []byte
	for _, unit := range units {
		switch {
		case codec == frames.H264 && nalu.H264Type(unit) == h264.NALUTypeSEI:
			out = appendSEI(out, unit, 1)
		case codec == frames.H265 && nalu.H265Type(unit) == h265.NALUType_PREFIX_SEI_NUT && len(unit) > 1:
			out = appendSEI(out, unit, 2)
		default:
			out = nalu.Append(out, unit)
		}
	}
	return out
}

// An SEI message with captions has the type of registered user data. Its payload begins with the
// codes of the United States and of ATSC, and then captionPrefix (ATSC A/72 part 1, section 6.4.2).
const (
	registeredUserData = 4
	captionProvider    = "\xb5\x00\x31"
	captionPrefix      = "GA94\x03"
)

// appendSEI appends an SEI unit to a frame, with all its complete messages except captions
// (H.264 section 7.3.2.3). It appends nothing if no message is left.
func appendSEI(frame, unit []byte, headerSize int) []byte {
	var kept []byte
	for rest := h264.EmulationPreventionRemove(unit[headerSize:]); len(rest) > 1; { // the last byte has the stop bit
		kind, afterKind := cutSEINumber(rest)
		size, payload := cutSEINumber(afterKind)
		if size >= len(payload) {
			break
		}
		end := len(rest) - len(payload) + size
		if kind != registeredUserData || !bytes.HasPrefix(payload[:size], []byte(captionProvider+captionPrefix)) {
			kept = append(kept, rest[:end]...)
		}
		rest = rest[end:]
	}
	if len(kept) == 0 {
		return frame
	}
	var w nalu.Writer
	for _, b := range slices.Concat(unit[1:headerSize], kept) {
		w.Bits(uint64(b), 8)
	}
	return w.AppendTo(frame, unit[0])
}

// cutSEINumber returns the type or size at the start of b, and what follows it.
func cutSEINumber(b []byte) (n int, rest []byte) {
	for i, c := range b {
		n += int(c)
		if c != 0xff {
			return n, b[i+1:]
		}
	}
	return n, nil
}
