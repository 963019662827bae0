package relay

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

const (
	// Each end sends a heartbeat every heartbeatInterval, and closes the connection if
	// it receives nothing for idleTimeout.
	heartbeatInterval = 500 * time.Millisecond
	idleTimeout       = 4 * time.Second
	// clockInterval is how often the clocks of the tracks are sent.
	clockInterval = time.Second
	// viewerCountInterval is the minimum time between two viewer count updates.
	// Thousands of viewers may join at once, and each update triggers another on the
	// next node.
	viewerCountInterval = heartbeatInterval / 2
	// batchSize is the size of one write, in bytes. Audio that arrives during the write
	// waits for it.
	batchSize = 16 << 10
)

var errSlow = errors.New("relay: the other node is not reading")

// link is a connection through which another node pulls a room from this one. It has
// three goroutines: reader, announcer and writer.
type link struct {
	relay      *Relay
	conn       net.Conn
	room       string
	node       string // at the other end
	region     string // of that node
	urgent     bool
	redirected bool // see hello

	cancel   context.CancelCauseFunc
	wake     chan struct{} // capacity 1; wakes the writer
	requests chan *message // from the reader to the announcer

	follower  *sfu.Follower
	announced announcer
	account   *memory.Account // for the queues of the outputs

	// Guarded by Relay.mu. descendants is the number of nodes downstream of the other
	// node, as it last reported. expected also counts the nodes just redirected to it.
	descendants, expected int
	expectedUntil         time.Time
	began                 time.Time // when the node first connected
	serial                uint64    // the order in which it did
	heard                 time.Time // when it last sent a message
	draining              bool

	mu       sync.Mutex // guards the fields below; held only briefly
	messages []byte     // frames that are sent before any packets
	outputs  []*output  // audio first
	queued   int        // the sum of their sizes
	turn     int        // index of the video that starts the next batch
	endings  []endedOutputs
	complete bool     // send Complete once no backlog is left
	withheld []string // sent with Complete
	finalErr error    // ends the link once everything is sent
}

// endedOutputs holds outputs that have ended, and the message to send after their last
// packets.
type endedOutputs struct {
	outputs []*output
	notice  *message
}

func (l *link) notify() {
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// fail ends the link.
func (l *link) fail(err error) { l.cancel(err) }

func (l *link) drop(n int) {
	l.relay.count.dropped.Add(uint64(n))
}

// send queues a message.
func (l *link) send(m *message) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sendLocked(m)
	l.notify()
}

func (l *link) sendLocked(m *message) {
	b, err := appendMessage(l.messages, m)
	if err != nil { // skip this publication; the others continue
		l.relay.log.Warn("message to another node", "room", l.room, "node", l.node, "error", err)
		return
	}
	l.messages = b
}

// serve relays the room until the connection fails or ctx is done.
func (l *link) serve(ctx context.Context, in *frameReader, h *hello) error {
	ctx, l.cancel = context.WithCancelCause(ctx)
	defer l.cancel(nil)
	l.account = l.relay.cfg.Memory.OpenRoom(l.room, memory.Queues)
	defer l.account.Close()
	l.account.OnEnd(func() { l.fail(memory.ErrShort) })
	var done sync.WaitGroup
	defer done.Wait()
	defer l.cancel(nil)
	stop := context.AfterFunc(ctx, func() { _ = l.conn.Close() }) // unblocks the reader and the writer
	defer stop()
	done.Go(func() { l.cancel(l.read(ctx, in)) })
	done.Go(func() { l.cancel(l.announce(ctx, h)) })
	l.cancel(l.write(ctx))
	return context.Cause(ctx)
}

// read passes the other node's messages to the announcer.
func (l *link) read(ctx context.Context, in *frameReader) error {
	for {
		if err := l.conn.SetReadDeadline(time.Now().Add(idleTimeout)); err != nil {
			return err
		}
		m, err := in.message()
		if err != nil {
			return err
		}
		l.relay.hear(l, m)
		select {
		case l.requests <- m:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// write sends the queued messages and packets in order of priority.
func (l *link) write(ctx context.Context) error {
	batch := make([]outgoingPacket, 0, 64)
	buf := make([]byte, 0, 2*batchSize)
	for {
		buf, batch = l.nextBatch(buf[:0], batch[:0])
		now := time.Now()
		for i := range batch {
			s := &batch[i]
			if s.isFirst { // or the other node would derive the clock from the packet's arrival
				buf = s.output.appendClock(buf, now)
			}
			buf = appendPacket(buf, s.output.id, s.p, s.cut, now)
		}
		if len(buf) > 0 {
			if _, err := l.conn.Write(buf); err != nil {
				return err
			}
			l.relay.count.sent(len(batch), len(buf))
			clear(batch)
			continue
		}
		if err := l.endError(); err != nil {
			return err
		}
		select {
		case <-l.wake:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// endError returns the error that ends the link once everything is sent, or nil.
func (l *link) endError() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.messages) > 0 { // leave ran after nextBatch
		return nil
	}
	return l.finalErr
}

// outgoingPacket is a packet in the batch being written.
type outgoingPacket struct {
	queuedPacket
	output  *output
	isFirst bool // since the track was last started
}

// nextBatch dequeues the next data to write: messages, then audio, then the videos in
// round-robin order.
func (l *link) nextBatch(buf []byte, batch []outgoingPacket) ([]byte, []outgoingPacket) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.flushDeferred()
	buf = append(buf, l.messages...)
	l.messages = l.messages[:0]
	size, audioCount := len(buf), 0
	for audioCount < len(l.outputs) && !l.outputs[audioCount].video {
		batch, size = l.outputs[audioCount].fill(batch, size)
		audioCount++
	}
	videos := l.outputs[audioCount:]
	for i := 0; i < len(videos) && size < batchSize; i++ {
		at := (l.turn + i) % len(videos)
		batch, size = videos[at].fill(batch, size)
		if size >= batchSize {
			l.turn = at + 1 // otherwise a busy video would starve the others
			break
		}
	}
	return buf, batch
}

// fill moves the output's queued packets to a batch until that is full.
func (o *output) fill(batch []outgoingPacket, size int) (_ []outgoingPacket, after int) {
	for size < batchSize {
		w, ok := o.next()
		if !ok {
			break
		}
		batch = append(batch, outgoingPacket{w, o, o.needsClock})
		o.needsClock = false
		size += len(w.p.Payload) + packetHeaderSize + 16
	}
	return batch, size
}

// flushDeferred queues the messages that were waiting for earlier packets to be sent.
// The caller must hold mu.
func (l *link) flushDeferred() {
	for len(l.endings) > 0 && !slices.ContainsFunc(l.endings[0].outputs, (*output).hasPending) {
		done := l.endings[0]
		l.endings = l.endings[1:]
		l.outputs = slices.DeleteFunc(l.outputs, func(o *output) bool { return slices.Contains(done.outputs, o) })
		l.sendLocked(done.notice)
	}
	if l.complete && !slices.ContainsFunc(l.outputs, func(o *output) bool { return len(o.backlog) > 0 }) {
		l.complete = false
		l.sendLocked(&message{Complete: true, Withheld: l.withheld})
	}
}
