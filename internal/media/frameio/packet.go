package frameio

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// Packet is a coded frame that ffmpeg has produced.
type Packet struct {
	Millis int64 // presentation time; it does not wrap
	Key    bool  // always true for audio
	// Data is a VP8 frame, a raw AAC frame, or H264 NAL units with four-byte length
	// prefixes and with SPS and PPS before every IDR picture. The caller owns it.
	Data []byte
}

// readBody reads the size bytes that a header has announced.
func readBody(r io.Reader, size int64) ([]byte, error) {
	if err := checkSize(size); err != nil {
		return nil, err
	}
	b := make([]byte, size)
	_, err := io.ReadFull(r, b)
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return b, err
}

// maxNALs allows a frame of MaxFrameSize in slices of one packet each.
const maxNALs = 8192

// SplitNALs splits a frame into its length-prefixed NAL units, none of which is empty.
func SplitNALs(data []byte) (nals [][]byte, err error) {
	for len(data) > 0 {
		if len(data) < 4 || uint64(binary.BigEndian.Uint32(data)) > uint64(len(data)-4) {
			return nil, errors.New("truncated NAL unit")
		}
		end := 4 + int(binary.BigEndian.Uint32(data))
		for rest := data[4:end]; len(rest) > 0; { // some encoders put several, with start codes, under one length
			nal, after, more := bytes.Cut(rest, []byte{0, 0, 1})
			rest = after
			if more {
				nal = bytes.TrimRight(nal, "\x00")
			}
			if len(nal) > 0 {
				nals = append(nals, nal)
			}
			if len(nals) > maxNALs {
				return nil, fmt.Errorf("more than %d NAL units in a frame", maxNALs)
			}
		}
		data = data[end:]
	}
	return nals, nil
}
