package transport

import (
	"sync"
	"time"
)

const (
	// maxQueuedBytes and maxQueuedPackets limit what waits for a publisher's goroutine.
	maxQueuedBytes   = 1 << 20
	maxQueuedPackets = 2048
	// maxPooledBytes is the largest buffer that is reused. It holds an average frame at 15 Mbit/s.
	maxPooledBytes = 64 << 10
)

// packetQueues holds the empty queues of all publishers. A busy node queues every frame, and
// would fall further behind if it allocated for each.
var packetQueues = sync.Pool{New: func() any { return new(packetQueue) }}

// packetQueue holds copies of packets in one buffer.
type packetQueue struct {
	data    []byte
	packets []queuedPacket
}

type queuedPacket struct {
	size    int
	arrived time.Time
}

// takePacketQueue returns an empty queue.
func takePacketQueue() *packetQueue { return packetQueues.Get().(*packetQueue) }

// push appends a copy of b. It reports false if the queue is full.
func (q *packetQueue) push(b []byte, arrived time.Time) bool {
	if len(q.data)+len(b) > maxQueuedBytes || len(q.packets) == maxQueuedPackets {
		return false
	}
	q.data, q.packets = append(q.data, b...), append(q.packets, queuedPacket{len(b), arrived})
	return true
}

// drain passes each packet to handle. Neither the queue nor a packet may be used afterwards.
func (q *packetQueue) drain(handle func(b []byte, arrived time.Time)) {
	data := q.data
	for _, p := range q.packets {
		handle(data[:p.size:p.size], p.arrived)
		data = data[p.size:]
	}
	if cap(q.data) <= maxPooledBytes {
		q.data, q.packets = q.data[:0], q.packets[:0]
		packetQueues.Put(q)
	}
}
