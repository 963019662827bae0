package restream

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/base/memory"
)

const (
	// maxLag is how long video may wait for the destination. Audio is small and its holes are
	// worse, so it may wait for as long as a write may take.
	maxLag      = 2 * time.Second
	maxAudioLag = bridge.SilenceTimeout
	// slowFor is how long a destination counts as too slow after frames were dropped.
	slowFor = 10 * time.Second

	// Limits of a frameList.
	maxListBytes  = 2 * bridge.MaxFrameSize
	maxListFrames = 2048
	minListBytes  = 256 << 10 // whatever the allowance; enough for maxAudioLag
)

type queuedFrame struct {
	bridge.Frame
	since time.Time
}

// frameList holds frames in the order in which they came.
type frameList struct {
	frames  []queuedFrame
	bytes   int
	account *memory.Account
}

func (l *frameList) push(f bridge.Frame) {
	l.frames, l.bytes = append(l.frames, queuedFrame{f, time.Now()}), l.bytes+f.Size()
	l.account.SetRounded(l.bytes)
}

func (l *frameList) pop() bridge.Frame {
	f := l.frames[0].Frame
	l.frames[0] = queuedFrame{}
	l.frames, l.bytes = l.frames[1:], l.bytes-f.Size()
	l.account.SetRounded(l.bytes)
	return f
}

func (l *frameList) isFull() bool {
	return l.bytes > maxListBytes || len(l.frames) > maxListFrames || l.bytes > minListBytes && l.account.MustDrop(l.bytes, l.age())
}

// age returns how long the first frame has waited, or 0.
func (l *frameList) age() time.Duration {
	if len(l.frames) == 0 {
		return 0
	}
	return time.Since(l.frames[0].since)
}

// sendQueue holds the frames that the connection has yet to take.
type sendQueue struct {
	ready chan struct{} // signalled by push; capacity 1

	mu           sync.Mutex // guards the fields below
	audio, video frameList
	needKey      bool
	connected    bool      // pop has been called
	dropped      time.Time // when frames were last dropped since then
}

// newSendQueue returns a queue that is charged to parts of an account. The caller must close it.
func newSendQueue(account *memory.Account) *sendQueue {
	q := &sendQueue{ready: make(chan struct{}, 1)}
	q.audio.account, q.video.account = account.Part(memory.Queues), account.Part(memory.Queues)
	q.video.account.OnShrink(func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		q.trim()
	})
	return q
}

func (q *sendQueue) close() {
	q.audio.account.Close()
	q.video.account.Close()
}

// push adds a frame and drops those that are too late. It does not block.
func (q *sendQueue) push(f bridge.Frame) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !f.Format.Video {
		q.audio.push(f)
	} else if f.Key || !q.needKey {
		q.needKey = false
		q.video.push(f)
	}
	q.trim()
	select {
	case q.ready <- struct{}{}:
	default:
	}
}

// trim drops the frames that are too late or too many. q.mu must be held.
func (q *sendQueue) trim() {
	for q.audio.isFull() || q.audio.age() > maxAudioLag || !q.connected && q.audio.age() > maxLag {
		q.drop(&q.audio, 1)
	}
	for q.video.isFull() || q.video.age() > maxLag {
		n := 1 + slices.IndexFunc(q.video.frames[1:], func(f queuedFrame) bool { return f.Key })
		if n == 0 {
			n, q.needKey = len(q.video.frames), true
		}
		q.drop(&q.video, n)
	}
}

// drop removes the first n frames of a track. q.mu must be held.
func (q *sendQueue) drop(l *frameList, n int) {
	for range n {
		l.pop()
	}
	if q.connected {
		q.dropped = time.Now()
	}
}

// pop waits for the frame with the earliest decoding time. It returns false when ctx ends.
func (q *sendQueue) pop(ctx context.Context) (bridge.Frame, bool) {
	for ctx.Err() == nil {
		if f, ok := q.tryPop(); ok {
			return f, true
		}
		select {
		case <-q.ready:
		case <-ctx.Done():
		}
	}
	return bridge.Frame{}, false
}

func (q *sendQueue) tryPop() (bridge.Frame, bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.connected = true
	switch audio, video := q.audio.frames, q.video.frames; {
	case len(video) > 0 && (len(audio) == 0 || video[0].DTS <= audio[0].DTS):
		return q.video.pop(), true
	case len(audio) > 0:
		return q.audio.pop(), true
	}
	return bridge.Frame{}, false
}

// state reports whether the connection has begun to take frames, and whether it has lately missed some.
func (q *sendQueue) state() (connected, slow bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.connected, time.Since(q.dropped) < slowFor
}
