package transport

import (
	"errors"
	"sync"
	"time"

	"github.com/pion/rtp"

	"github.com/sluicemedia/sluice/internal/base/protect"
	"github.com/sluicemedia/sluice/internal/rtc/mux"
)

// mediaReceiver decrypts a publisher's packets and passes them to inbound.
//
// It handles a packet inline, on the goroutine that read it, unless that could delay other
// sessions. Then it queues the packet, and all later ones until the queue is empty, for its
// own goroutine, run. That applies to packets that may lead to a callback (RTCP, and the
// first of a track), and to all packets while the read loop is busy. Decryption therefore
// spreads over the cores when one is not enough, and a flood fills only its sender's queue.
type mediaReceiver struct {
	in           *inbound
	tooManySSRCs func()                  // called for each packet beyond the limit; must not block
	keys         chan *protect.Decrypter // capacity 1
	wake         chan struct{}           // capacity 1
	done         chan struct{}           // closed by close

	mu    sync.Mutex   // guards the fields below; held while a packet is handled inline
	queue *packetQueue // nil if no packet waits
	// queuing is set while run is responsible for the packets. It may then use in and
	// the fields from decrypter on without the lock.
	queuing   bool
	closed    bool
	positions []protect.Position // of decrypter, as of the last feedback
	decrypter *protect.Decrypter
	header    rtp.Header // of the current packet
	schedule  feedbackSchedule
}

// newMediaReceiver returns a receiver that queues packets until start is called. ssrc is
// the sender SSRC of its reports. The caller must call run.
func newMediaReceiver(in *inbound, ssrc uint32, tooManySSRCs func()) *mediaReceiver {
	return &mediaReceiver{
		in: in, tooManySSRCs: tooManySSRCs, queuing: true, schedule: newFeedbackSchedule(ssrc),
		keys: make(chan *protect.Decrypter, 1), wake: make(chan struct{}, 1), done: make(chan struct{}),
	}
}

// start provides the keys. It must be called at most once, and does not block.
func (r *mediaReceiver) start(d *protect.Decrypter) { r.keys <- d }

// ReceiveMedia implements mux.MediaReceiver.
func (r *mediaReceiver) ReceiveMedia(b []byte, arrived time.Time, busy bool) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		return true
	}
	if !r.queuing && !busy && !mux.IsRTCP(b) {
		n, err := r.header.Unmarshal(b)
		if err != nil {
			return true
		}
		if !r.in.announces(&r.header) {
			r.handleRTP(b, n, arrived)
			return true
		}
	}
	if !r.queuing {
		r.queuing = true
		r.signal()
	}
	if r.queue == nil {
		r.queue = takePacketQueue()
	}
	return r.queue.push(b, arrived)
}

func (r *mediaReceiver) signal() {
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

// run handles the queued packets and sends feedback until close is called.
func (r *mediaReceiver) run() {
	defer r.schedule.timer.Stop()
	select {
	case <-r.done:
		return
	case r.decrypter = <-r.keys:
	}
	for {
		r.handleQueue()
		select {
		case <-r.done:
			r.handleQueue() // the next process does not get these packets again
			r.takeOver()
			return
		case <-r.wake:
		case <-r.schedule.timer.C:
			r.takeOver() // rather than make the read loop wait for the lock
			r.schedule.send(r.in, time.Now())
		}
	}
}

// takeOver makes run responsible for the packets, and notes the positions.
func (r *mediaReceiver) takeOver() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.queuing = true
	r.positions = r.decrypter.AppendPositions(r.positions[:0])
}

// handleQueue handles the packets that are queued now. If no more arrive meanwhile, it returns
// to handling packets inline.
func (r *mediaReceiver) handleQueue() {
	r.mu.Lock()
	queue := r.queue
	r.queue = nil
	r.mu.Unlock()
	if queue != nil {
		queue.drain(r.handle)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.queuing = r.queue != nil
	if r.queuing {
		r.signal() // feedback and close take their turn in between
	}
}

// handle handles an SRTP or SRTCP packet.
func (r *mediaReceiver) handle(b []byte, arrived time.Time) {
	if mux.IsRTCP(b) {
		if plain, err := r.decrypter.DecryptRTCP(b); r.accept(err, arrived) {
			r.in.handleRTCP(plain, arrived)
		}
	} else if n, err := r.header.Unmarshal(b); err == nil {
		r.handleRTP(b, n, arrived)
	}
}

// handleRTP handles an SRTP packet whose first n bytes were parsed into r.header.
func (r *mediaReceiver) handleRTP(b []byte, n int, arrived time.Time) {
	if plain, err := r.decrypter.DecryptRTP(b, &r.header, n); r.accept(err, arrived) {
		r.in.handleRTP(plain, &r.header, n, arrived)
	}
}

// accept reports whether decryption succeeded, and if so schedules feedback.
func (r *mediaReceiver) accept(err error, arrived time.Time) bool {
	switch {
	case err == nil:
		r.schedule.arm(r.in, arrived)
	case errors.Is(err, protect.ErrTooManyStreams):
		r.tooManySSRCs()
	}
	return err == nil
}

// close makes run return. No packet is handled inline after it has returned.
func (r *mediaReceiver) close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closed = true
	close(r.done)
}
