package bench

import (
	"bytes"
	"encoding/binary"
)

// An encoded stamp consists of a four-byte marker, the packet number, the send time and
// a checksum. Each digit has seven bits and the top bit set, so no byte is zero and
// nothing resembles a NAL start code.
const (
	stampLen     = len(stampMark) + numberDigits + timeDigits + 1
	stampMark    = "\xfd\x9b\xe6\xc1"
	numberDigits = 5 // 35 bits: four years at 256 packets per second
	timeDigits   = 9 // 63 bits of Unix nanoseconds
)

// stamp identifies a packet and its send time.
type stamp struct {
	number uint64
	sent   int64 // Unix nanoseconds
}

// put writes the stamp to the first stampLen bytes of b.
func (s stamp) put(b []byte) {
	at := copy(b, stampMark)
	putDigits(b[at:at+numberDigits], s.number)
	at += numberDigits
	putDigits(b[at:at+timeDigits], uint64(s.sent))
	at += timeDigits
	b[at] = stampSum(b[len(stampMark):at])
}

// readStamp decodes the stamp at the start of b.
func readStamp(b []byte) (s stamp, ok bool) {
	const end = stampLen - 1
	if len(b) < stampLen || string(b[:len(stampMark)]) != stampMark || b[end] != stampSum(b[len(stampMark):end]) {
		return s, false
	}
	at := len(stampMark)
	s.number = digits(b[at : at+numberDigits])
	s.sent = int64(digits(b[at+numberDigits : at+numberDigits+timeDigits]))
	return s, true
}

func putDigits(b []byte, n uint64) {
	for i := len(b) - 1; i >= 0; i-- {
		b[i] = 0x80 | byte(n)
		n >>= 7
	}
}

func digits(b []byte) (n uint64) {
	for _, d := range b {
		n = n<<7 | uint64(d&0x7f)
	}
	return n
}

// stampSum returns a one-digit checksum, which rejects accidental matches of the
// marker.
func stampSum(b []byte) byte {
	sum := byte(0x2a)
	for _, d := range b {
		sum = (sum<<1 | sum>>6&1) ^ d
	}
	return sum | 0x80
}

// NAL unit types of H264 (RFC 6184 section 5.2).
const (
	nalIDR  = 5
	nalSEI  = 6
	nalSTAP = 24
	nalFU   = 28
)

// stampReader finds the stamps in one viewer's video payloads. It scans the tail of
// each payload again with the next one, because a server may fragment NAL units
// differently from the publisher.
type stampReader struct {
	buf []byte // tail of the previous payload, then the current one
}

// read calls found for every stamp in payload and reports whether a keyframe starts in
// it.
func (r *stampReader) read(payload []byte, found func(stamp)) (keyframe bool) {
	body, keyframe := h264Body(payload)
	r.buf = append(r.buf, body...)
	from := 0
	for {
		i := bytes.Index(r.buf[from:], []byte(stampMark))
		if i < 0 || from+i+stampLen > len(r.buf) {
			break
		}
		from += i
		if s, ok := readStamp(r.buf[from:]); ok {
			found(s)
			from += stampLen
		} else {
			from++
		}
	}
	kept := copy(r.buf, r.buf[max(from, len(r.buf)-stampLen+1):])
	r.buf = r.buf[:kept]
	return keyframe
}

// h264Body strips the payload format headers from p and reports whether an IDR slice
// starts in it.
func h264Body(p []byte) (body []byte, keyframe bool) {
	if len(p) < 2 {
		return nil, false
	}
	switch p[0] & 0x1f {
	case nalFU:
		return p[2:], p[1]&0x80 != 0 && p[1]&0x1f == nalIDR
	case nalIDR:
		return p[1:], true
	case nalSTAP:
		for rest := p[1:]; len(rest) > 2; {
			if rest[2]&0x1f == nalIDR {
				return p[1:], true
			}
			rest = rest[min(len(rest), 2+int(binary.BigEndian.Uint16(rest))):]
		}
	}
	return p[1:], false
}
