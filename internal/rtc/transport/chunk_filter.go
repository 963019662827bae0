package transport

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"net"
	"slices"
	"sync/atomic"

	"golang.org/x/time/rate"

	"github.com/sluicemedia/sluice/internal/rtc/mux"
)

// Sizes and types of SCTP (RFC 9260 section 3, RFC 3758 section 3.2, RFC 6525 section 4).
const (
	sctpHeader  = 12
	chunkHeader = 4

	chunkData       = 0
	chunkSACK       = 3
	chunkReconfig   = 130
	chunkForwardTSN = 192

	paramResetRequest = 13

	forwardTSNHeader, forwardTSNEntry     = 8, 4
	resetRequestHeader, resetRequestEntry = 16, 2
)

// Limits on the control chunks of one association.
const (
	controlRate, controlBurst = 20, 100 // chunks a second; further ones are dropped
	maxResetRequests          = 2 * maxChannels
	// maxNamedStreams limits the streams that resets and FORWARD TSN chunks name. Pion remembers
	// each, even if it was never opened.
	maxNamedStreams = 16 * maxChannels
	// maxReconfigPackets limits what the gateway sends. Pion responds to every pending reset
	// request again for each chunk of data.
	maxReconfigPackets = 2 * maxChannels * maxQueuedChunks
)

var (
	errTooManyResets  = errors.New("session: too many SCTP stream resets")
	errTooManyStreams = errors.New("session: SCTP control chunks name too many streams")
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// chunkFilter limits the memory that a client's SCTP packets can make pion hold outside the
// receive window. Pion keeps the whole packet of each unread chunk, so Read returns every
// chunk in a packet of its own. It also queues responses and reset requests without a limit
// that applies to all clients, so Read limits the chunks that cause them.
type chunkFilter struct {
	net.Conn
	reconfigsSent atomic.Int64

	// Only Read uses these fields.
	packet  [mux.MaxDatagram]byte
	chunks  []byte // of packet that Read has yet to return
	control *rate.Limiter
	resets  []uint32 // sequence numbers of the client's reset requests
	streams []uint16 // see maxNamedStreams
}

func newChunkFilter(conn net.Conn) *chunkFilter {
	return &chunkFilter{Conn: conn, control: rate.NewLimiter(controlRate, controlBurst)}
}

// Read returns a packet with the next admitted chunk. b must have space for any datagram.
func (f *chunkFilter) Read(b []byte) (int, error) {
	for {
		var chunk []byte
		chunk, f.chunks = cutElement(f.chunks)
		if chunk == nil {
			n, err := f.Conn.Read(f.packet[:])
			if err != nil {
				return 0, err
			}
			f.chunks = f.packet[min(n, sctpHeader):n]
			continue
		}
		if kind := chunk[0]; kind != chunkData && kind != chunkSACK && kind != chunkForwardTSN && !f.control.Allow() {
			continue
		}
		switch chunk[0] {
		case chunkReconfig:
			f.countResets(chunk[chunkHeader:])
		case chunkForwardTSN:
			f.countStreams(chunk, forwardTSNHeader, forwardTSNEntry)
		}
		if len(f.streams) > maxNamedStreams {
			return 0, errTooManyStreams
		}
		if len(f.resets) > maxResetRequests || f.reconfigsSent.Load() > maxReconfigPackets {
			return 0, errTooManyResets
		}
		// DTLS has authenticated the packet, so its own checksum needs no check.
		n := copy(b, f.packet[:sctpHeader])
		n += copy(b[n:], chunk)
		clear(b[8:sctpHeader])
		binary.LittleEndian.PutUint32(b[8:], crc32.Checksum(b[:n], castagnoli))
		return n, nil
	}
}

// countResets remembers the reset requests among the parameters of a RE-CONFIG chunk.
func (f *chunkFilter) countResets(params []byte) {
	for param, rest := cutElement(params); param != nil; param, rest = cutElement(rest) {
		if len(param) < 8 || binary.BigEndian.Uint16(param) != paramResetRequest {
			continue
		}
		if seq := binary.BigEndian.Uint32(param[4:]); !slices.Contains(f.resets, seq) {
			f.resets = append(f.resets, seq)
		}
		f.countStreams(param, resetRequestHeader, resetRequestEntry)
	}
}

// countStreams remembers the stream that begins each entry of a chunk or parameter, until there are too many.
func (f *chunkFilter) countStreams(element []byte, headerSize, entrySize int) {
	for at := headerSize; at+entrySize <= len(element) && len(f.streams) <= maxNamedStreams; at += entrySize {
		if id := binary.BigEndian.Uint16(element[at:]); !slices.Contains(f.streams, id) {
			f.streams = append(f.streams, id)
		}
	}
}

// Write sends a packet.
func (f *chunkFilter) Write(b []byte) (int, error) {
	if len(b) > sctpHeader && b[sctpHeader] == chunkReconfig {
		f.reconfigsSent.Add(1)
	}
	return f.Conn.Write(b)
}

// cutElement splits off the first chunk or parameter with its padding. It returns nil if b
// does not begin with a whole one.
func cutElement(b []byte) (element, rest []byte) {
	if len(b) < chunkHeader {
		return nil, nil
	}
	size := int(binary.BigEndian.Uint16(b[2:]))
	if size < chunkHeader || size > len(b) {
		return nil, nil
	}
	size = min((size+3)&^3, len(b))
	return b[:size], b[size:]
}
