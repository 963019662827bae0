// Package nalu reads and writes the NAL units of H264 and H265 frames. In a frame, each unit
// follows its length in four bytes (ISO/IEC 14496-15). Returned units are parts of the input.
package nalu

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"

	"github.com/bluenviron/mediacommon/v2/pkg/codecs/h264"
	"github.com/bluenviron/mediacommon/v2/pkg/codecs/h265"
)

// StartCode precedes each unit in the byte stream format (Annex B of H.264 and of H.265).
const StartCode = "\x00\x00\x01"

// maxUnits allows a frame of 8 MiB in slices of one packet each.
const maxUnits = 8192

// H264Type returns the type of an H264 unit, which must not be empty.
func H264Type(nal []byte) h264.NALUType { return h264.NALUType(nal[0] & 0x1f) }

// H265Type returns the type of an H265 unit, which must not be empty.
func H265Type(nal []byte) h265.NALUType { return h265.NALUType(nal[0] >> 1 & 0x3f) }

// Append appends a unit to a frame, unless the unit is empty.
func Append(frame, nal []byte) []byte {
	if len(nal) == 0 {
		return frame
	}
	return append(binary.BigEndian.AppendUint32(frame, uint32(len(nal))), nal...)
}

// Cut returns a frame's first unit, which may be empty, and what follows it. It returns nil, nil
// and false if the frame is empty or the unit is truncated.
func Cut(frame []byte) (nal, rest []byte, ok bool) {
	if len(frame) < 4 || uint64(binary.BigEndian.Uint32(frame)) > uint64(len(frame)-4) {
		return nil, nil, false
	}
	end := 4 + int(binary.BigEndian.Uint32(frame))
	return frame[4:end], frame[end:], true
}

// Split returns the units of a frame, none of which is empty.
func Split(frame []byte) (nals [][]byte, err error) {
	for len(frame) > 0 {
		units, rest, ok := Cut(frame)
		if !ok {
			return nil, errors.New("truncated NAL unit")
		}
		for len(units) > 0 { // some encoders put several, with start codes, under one length
			nal, after, more := bytes.Cut(units, []byte(StartCode))
			units = after
			if more {
				nal = bytes.TrimRight(nal, "\x00")
			}
			if len(nal) > 0 {
				nals = append(nals, nal)
			}
			if len(nals) > maxUnits {
				return nil, fmt.Errorf("more than %d NAL units in a frame", maxUnits)
			}
		}
		frame = rest
	}
	return nals, nil
}

// AnnexB yields the units that follow the start codes of a byte stream, none of which is empty.
func AnnexB(stream []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		_, units, _ := bytes.Cut(stream, []byte(StartCode))
		for nal := range bytes.SplitSeq(units, []byte(StartCode)) {
			nal = bytes.TrimRight(nal, "\x00")
			if len(nal) > 0 && !yield(nal) {
				return
			}
		}
	}
}
