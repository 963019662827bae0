package rtmp

import (
	"bufio"
	"encoding/binary"
	"math/bits"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
)

// Limits in bytes.
const (
	maxMediaSize   = bridge.MaxFrameSize + 64 // with the headers of its tag
	maxCommandSize = 64 << 10                 // of any message but the media of an accepted encoder
	maxUnfinished  = 16 << 20                 // the announced sizes of all incomplete messages
)

const (
	maxChunkStreams  = 64
	defaultChunkSize = 128
	// extendedTime in a header means that the timestamp follows in four bytes.
	extendedTime = 0xffffff
)

// chunkReader assembles messages from chunks (section 5.3).
type chunkReader struct {
	in         *bufio.Reader
	size       int  // of the peer's chunks
	accepted   bool // the peer may send media
	streams    map[int]*chunkStream
	unfinished int
	spare      []byte           // for the next video message that fits; may be nil
	report     func(change int) // of the bytes allocated for them
}

// chunkStream holds the last header of a chunk stream, and the start of its incomplete message.
type chunkStream struct {
	message
	start    bridge.Partial
	length   int
	delta    uint32
	extended bool
}

// read reads one chunk, and returns the message that it completes, if any.
func (r *chunkReader) read() (m message, complete bool, err error) {
	s, err := r.readHeader()
	if err != nil {
		return m, false, err
	}
	for left := min(r.size, s.length-s.start.Len()); left > 0; {
		part, err := r.take(min(left, r.in.Size()/2))
		if err != nil {
			return m, false, err
		}
		held, block := s.start.Cap(), bridge.BlockSize
		if held == 0 && s.kind == typeVideo && s.length <= cap(r.spare) {
			s.start, r.spare = bridge.PartialIn(r.spare), nil
		}
		if !r.accepted { // an announced length alone reserves nothing
			block = s.start.Len() + len(part.rest)
		}
		s.start.Append(part.rest, min(block, s.length-held))
		if s.start.Cap() > held {
			r.report(s.start.Cap() - held)
		}
		left -= len(part.rest)
	}
	if s.start.Len() < s.length {
		return m, false, nil
	}
	start := r.release(s)
	m = s.message
	m.body = start.Bytes()
	return m, true, nil
}

// release takes the incomplete message from s, which may be nil.
func (r *chunkReader) release(s *chunkStream) (start bridge.Partial) {
	if s != nil && s.start.Len() > 0 {
		start, s.start = s.start, start
		r.unfinished -= s.length
		r.report(-start.Cap())
	}
	return start
}

// take returns the next n bytes, which are valid until the next read.
func (r *chunkReader) take(n int) (cursor, error) {
	b, err := r.in.Peek(n)
	if err == nil {
		_, err = r.in.Discard(n)
	}
	return cursor{rest: b}, err
}

// readBasicHeader returns the stream and the type of the next chunk.
func (r *chunkReader) readBasicHeader() (*chunkStream, byte, error) {
	first, err := r.in.ReadByte()
	if err != nil {
		return nil, 0, err
	}
	form, id := first>>6, int(first&63)
	if id < 2 {
		more, err := r.take(id + 1)
		if err != nil {
			return nil, 0, err
		}
		id = 64 + more.number(1) + more.number(id)<<8
	}
	s := r.streams[id]
	switch {
	case s != nil:
	case form > 1: // librtmp may begin with type 1
		return nil, 0, malformed("a chunk stream begins without a header")
	case len(r.streams) == maxChunkStreams:
		return nil, 0, malformed("more than %d chunk streams", maxChunkStreams)
	default:
		s = new(chunkStream)
		r.streams[id] = s
	}
	return s, form, nil
}

func (r *chunkReader) readHeader() (*chunkStream, error) {
	s, form, err := r.readBasicHeader()
	switch {
	case err != nil:
		return nil, err
	case s.start.Len() > 0 && form == 3:
		return s, r.skipRepeatedTime(s)
	case s.start.Len() > 0:
		return nil, malformed("a message begins inside another one")
	}
	header, err := r.take([...]int{11, 7, 3, 0}[form])
	if err != nil {
		return nil, err
	}
	if form <= 2 {
		s.delta = uint32(header.number(3))
		s.extended = s.delta == extendedTime
	}
	if form <= 1 {
		s.length, s.kind = header.number(3), byte(header.number(1))
	}
	if form == 0 {
		s.time, s.stream = 0, bits.ReverseBytes32(uint32(header.number(4)))
	}
	if s.extended {
		if header, err = r.take(4); err != nil {
			return nil, err
		}
		s.delta = uint32(header.number(4))
	}
	s.time += s.delta

	limit := maxCommandSize
	if r.accepted && (s.kind == typeAudio || s.kind == typeVideo || s.kind == typeAggregate) {
		limit = maxMediaSize
	}
	if s.length > limit {
		return nil, malformed("a message of type %d is larger than %d KiB", s.kind, limit>>10)
	}
	r.unfinished += s.length
	if r.unfinished > maxUnfinished {
		return nil, malformed("more than %d MiB of unfinished messages", maxUnfinished>>20)
	}
	return s, nil
}

// skipRepeatedTime skips the extended timestamp in a later chunk of a message. Older versions of
// the specification and of librtmp omit it there.
func (r *chunkReader) skipRepeatedTime(s *chunkStream) error {
	if !s.extended {
		return nil
	}
	b, err := r.in.Peek(4)
	if err != nil {
		return err
	}
	if t := binary.BigEndian.Uint32(b); t == s.delta || t == s.time {
		_, err = r.in.Discard(4)
	}
	return err
}

// appendChunks encodes a message. It always has a full header, so its time may be earlier than
// that of the previous one.
func appendChunks(b []byte, m message, size int) []byte {
	id := byte(4) // the chunk streams that OBS uses
	switch {
	case m.kind <= typePeerBandwidth:
		id = 2
	case m.stream == 0:
		id = 3
	}
	b = appendUint24(append(b, id), min(m.time, extendedTime))
	b = append(appendUint24(b, uint32(len(m.body))), m.kind)
	b = binary.LittleEndian.AppendUint32(b, m.stream)
	for rest := m.body; ; b = append(b, 3<<6|id) {
		if m.time >= extendedTime {
			b = binary.BigEndian.AppendUint32(b, m.time)
		}
		n := min(size, len(rest))
		b, rest = append(b, rest[:n]...), rest[n:]
		if len(rest) == 0 {
			return b
		}
	}
}
