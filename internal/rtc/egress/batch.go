package egress

import (
	"errors"
	"net/netip"
	"os"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/sluicemedia/sluice/internal/base/errno"
	"github.com/sluicemedia/sluice/internal/base/udp"
	"github.com/sluicemedia/sluice/internal/media/packet"
)

const (
	// shardArena and shardMessages size the batch that serves all viewers of a shard:
	// about twenty frames at 2.5 Mbit/s. A larger batch is no faster and would not fit
	// the L2 cache.
	shardArena    = 256 << 10
	shardMessages = 64
	// pooledArena and pooledMessages size the batches used outside a shard, for one
	// viewer's reports and retransmissions.
	pooledArena    = 40 << 10
	pooledMessages = 40

	// maxRun is the maximum number of datagrams in one GSO message (UDP_MAX_SEGMENTS
	// was 64 up to Linux 6.6), and maxRunBytes its maximum size.
	maxRun      = 64
	maxRunBytes = 65_000
	// maxSegment is the largest datagram in a run: the UDP payload of an Ethernet frame
	// under IPv6. Larger ones are sent alone, and the kernel fragments them.
	maxSegment = 1452

	// messageCost is the cost of a pass through the network stack, relative to that of
	// one more datagram in a run.
	messageCost = 2
)

// DatagramWriter sends datagrams to a viewer that is not reached through the plane's
// sockets, for example over ICE-TCP (RFC 6544). WriteDatagram must not block or retain
// b. It returns false if it dropped the datagram.
type DatagramWriter interface {
	WriteDatagram(b []byte) bool
}

// endpoint is the destination of a viewer's datagrams. It is immutable except for
// segmentLimit.
type endpoint struct {
	addr  netip.AddrPort
	local netip.Addr     // source address; if zero, the routing table selects it
	via   DatagramWriter // if nil, the plane's sockets are used
	raw   rawAddress
	// segmentLimit is the largest segment sent to this endpoint in a run. It is lowered
	// when the kernel rejects a run. Zero disables runs.
	segmentLimit atomic.Int32
}

func newEndpoint(s *socket, addr netip.AddrPort) *endpoint {
	e := &endpoint{addr: addr}
	e.raw.Set(addr, s.ipv6())
	e.segmentLimit.Store(maxSegment)
	return e
}

// message is a run of datagrams to one endpoint. All have the same length except the
// last, which may be shorter.
type message struct {
	to         *endpoint
	start, end int // in the arena
	segment    int // length of the first datagram
	count      int
}

// batch collects encrypted datagrams and passes them to the kernel together. A run to
// one viewer becomes one message that the kernel segments (UDP_SEGMENT). A batch does
// not allocate and is not safe for concurrent use.
type batch struct {
	socket   *socket
	count    *counters
	arena    []byte
	used     int // of the arena
	messages []message
	calls    systemCalls // arguments for sendmmsg

	// Totals of the pending datagrams, added to count by flush.
	packets, bytes, retransmitted, redundant uint64

	// cost estimates the work since the shard last reset it: 1 for each datagram and
	// each stream visited, and messageCost for each message.
	cost int

	scratch []*packet.Packet // packets of the stream being served
}

// counters holds a plane's counters. Batches update the packet totals once per flush.
type counters struct {
	packets, bytes, retransmitted atomic.Uint64
	dropped, oversize, failed     atomic.Uint64
	probes, redundant             atomic.Uint64

	// The part of dropped that indicates a full link. A slow destination causes
	// drops for itself in the qdisc, and for all viewers of its socket when it
	// fills the send buffer, so those must occur on two sockets.
	byViewer udp.SharedDrops[*endpoint]
	bySocket udp.SharedDrops[*socket]
}

func newBatch(s *socket, c *counters, arena, messages int) *batch {
	b := &batch{socket: s, count: c, arena: make([]byte, arena), messages: make([]message, 0, messages)}
	b.calls.init(b)
	return b
}

// reserve returns bufferSize bytes for the next datagram, flushing first if necessary.
func (b *batch) reserve() []byte {
	if len(b.arena)-b.used < bufferSize || len(b.messages) == cap(b.messages) {
		b.flush()
	}
	return b.arena[b.used : b.used+bufferSize : b.used+bufferSize]
}

// add commits the first n bytes of the last reserved buffer as a datagram.
func (b *batch) add(to *endpoint, n int) {
	if last := len(b.messages) - 1; last >= 0 && b.messages[last].canAppend(to, n) {
		b.messages[last].end += n
		b.messages[last].count++
	} else {
		b.messages = append(b.messages, message{to: to, start: b.used, end: b.used + n, segment: n, count: 1})
		b.cost += messageCost
	}
	b.cost++
	b.used += n
}

// canAppend reports whether a datagram of n bytes can extend the run.
func (m *message) canAppend(to *endpoint, n int) bool {
	size := m.end - m.start
	return m.to == to && n <= m.segment && size == m.count*m.segment && m.count < maxRun &&
		size+n <= maxRunBytes && m.segment <= int(to.segmentLimit.Load())
}

// datagram returns the i-th datagram of the message.
func (m *message) datagram(b *batch, i int) []byte {
	from := m.start + i*m.segment
	return b.arena[from:min(from+m.segment, m.end)]
}

// flush sends the collected datagrams. It never blocks: datagrams that do not fit the
// socket's buffer go to its overflow queue.
func (b *batch) flush() {
	if len(b.messages) == 0 {
		return
	}
	if b.socket.kernel == nil {
		for i := range b.messages {
			b.sendEach(&b.messages[i])
		}
	} else {
		b.sendBatched()
	}
	b.count.packets.Add(b.packets)
	b.count.bytes.Add(b.bytes)
	if b.retransmitted > 0 {
		b.count.retransmitted.Add(b.retransmitted)
	}
	if b.redundant > 0 {
		b.count.redundant.Add(b.redundant)
	}
	b.packets, b.bytes, b.retransmitted, b.redundant = 0, 0, 0, 0
	clear(b.messages) // release the endpoints of viewers that have left
	b.messages, b.used = b.messages[:0], 0
}

// sendBatched sends the batch with sendmmsg, after any messages in the overflow queue.
func (b *batch) sendBatched() {
	direct := b.messages[:0]
	for i := range b.messages {
		if m := &b.messages[i]; m.to.via != nil {
			b.sendEach(m)
		} else {
			direct = append(direct, *m)
		}
	}
	q := &b.socket.overflow
	if q.active.Load() && b == q.owner {
		q.send(time.Now())
	}
	if !q.active.Load() {
		direct = direct[b.sendMessages(direct):]
	}
	if len(direct) > 0 {
		q.add(b, direct, time.Now())
	}
}

// sendEach sends a message's datagrams one by one.
func (b *batch) sendEach(m *message) {
	for i := range m.count {
		if m.to.via != nil {
			if !m.to.via.WriteDatagram(m.datagram(b, i)) {
				b.count.dropped.Add(1)
			}
			continue
		}
		_, err := b.socket.conn.WriteToUDPAddrPort(m.datagram(b, i), m.to.addr)
		b.countFailure(err, m.to, 1)
	}
}

// countFailure counts datagrams as dropped or failed, depending on err.
func (b *batch) countFailure(err error, to *endpoint, datagrams int) {
	switch {
	case err == nil:
	case isSocketFull(err):
		b.count.dropped.Add(uint64(datagrams))
		b.count.byViewer.Add(to, datagrams, time.Now())
	default:
		b.count.failed.Add(uint64(datagrams))
	}
}

// isSocketFull reports whether err means that the socket cannot accept more data.
func isSocketFull(err error) bool {
	return errno.Is(err, syscall.EAGAIN) || errno.Is(err, syscall.ENOBUFS) || errors.Is(err, os.ErrDeadlineExceeded)
}

// PacketWriter is the sending half of a media socket. A write must not wait for a full
// socket but return EAGAIN, ENOBUFS or a deadline error. The packet is then counted as
// dropped, and the viewer NACKs it. For a *net.UDPConn, the plane bypasses this method
// if the system supports batched writes.
type PacketWriter interface {
	WriteToUDPAddrPort(b []byte, to netip.AddrPort) (int, error)
}

// socket is a media socket with its overflow queue.
type socket struct {
	conn     PacketWriter
	kernel   *kernelSocket // if nil, datagrams are written one by one
	overflow overflow
}

func newSocket(conn PacketWriter) *socket { return &socket{conn: conn, kernel: newKernelSocket(conn)} }
