package egress

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/internal/base/udp"
)

// keepOverflow is how long an empty overflow queue keeps its memory. It is longer
// than a keyframe interval, so that regular bursts allocate nothing.
const keepOverflow = 30 * time.Second

// pauseCatchUps is the overflow queue size at which catch-ups pause, so that a burst of
// joins leaves the rest of the queue to live media.
const pauseCatchUps = udp.MaxQueued / 8

// overflow queues encrypted messages while a socket's send buffer is full, so that no
// goroutine blocks on the socket. Any batch may add to it; the shard sends from it. Its
// limits are udp.MaxWait and udp.MaxQueued. Without a shard it drops everything.
type overflow struct {
	owner  *batch          // of the shard
	wake   chan<- struct{} // of the shard
	alone  bool            // the plane has no other socket
	active atomic.Bool     // messages are waiting

	mu       sync.Mutex // guards the fields below; acquired after Viewer.mu
	out      *batch     // its arena holds the data of messages
	messages []message
	since    []time.Time // when each message was added
	head     int         // the first message that still waits
	used     time.Time   // of the last add
}

// add queues copies of messages of a batch.
func (q *overflow) add(b *batch, messages []message, now time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.out == nil {
		q.out = newBatch(b.socket, b.count, 0, shardMessages)
	}
	q.used = now
	for _, m := range messages {
		data := b.arena[m.start:m.end]
		if q.owner == nil || q.size()+len(data) > udp.MaxQueued {
			q.drop(&m, now)
			continue
		}
		m.start = len(q.out.arena)
		m.end = m.start + len(data)
		q.out.arena = append(q.out.arena, data...)
		q.messages, q.since = append(q.messages, m), append(q.since, now)
	}
	if q.size() > 0 && !q.active.Swap(true) {
		wake(q.wake)
	}
}

// size returns the number of queued bytes. Called with mu held.
func (q *overflow) size() int {
	if q.head == len(q.messages) {
		return 0
	}
	return len(q.out.arena) - q.messages[q.head].start
}

// congested reports whether catch-ups should pause.
func (q *overflow) congested() bool {
	if !q.active.Load() {
		return false
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.size() >= pauseCatchUps
}

// drop counts a message as dropped. Called with mu held.
func (q *overflow) drop(m *message, now time.Time) {
	count := q.out.count
	count.dropped.Add(uint64(m.count))
	if q.alone {
		count.byViewer.Add(m.to, m.count, now)
	} else {
		count.bySocket.Add(q.out.socket, m.count, now)
	}
}

// send drops expired messages and sends as many as the socket accepts.
func (q *overflow) send(now time.Time) {
	for q.active.Load() && q.sendBatch(now) {
	}
}

// sendBatch sends one batch, so that other goroutines wait for mu only briefly.
// It returns false when the socket is full.
func (q *overflow) sendBatch(now time.Time) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	for ; q.head < len(q.messages) && now.Sub(q.since[q.head]) > udp.MaxWait; q.head++ {
		q.drop(&q.messages[q.head], now)
	}
	next := q.messages[q.head:min(q.head+shardMessages, len(q.messages))]
	sent := q.out.sendMessages(next)
	q.head += sent
	if size := q.size(); size <= len(q.out.arena)/2 {
		q.compact(len(q.out.arena) - size)
	}
	q.active.Store(len(q.messages) > 0)
	return sent == len(next)
}

// compact removes the finished messages, whose data ends at offset. Called with mu held.
func (q *overflow) compact(offset int) {
	q.out.arena = append(q.out.arena[:0], q.out.arena[offset:]...)
	q.since = append(q.since[:0], q.since[q.head:]...)
	n := copy(q.messages, q.messages[q.head:])
	clear(q.messages[n:])
	q.messages, q.head = q.messages[:n], 0
	for i := range q.messages {
		q.messages[i].start -= offset
		q.messages[i].end -= offset
	}
}

// release frees the memory of a queue that has not been needed for keepOverflow.
func (q *overflow) release(now time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.messages) == 0 && now.Sub(q.used) > keepOverflow {
		q.out, q.messages, q.since = nil, nil, nil
	}
}
