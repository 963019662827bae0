package frameio

import (
	"errors"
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
