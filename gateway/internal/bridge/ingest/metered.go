package ingest

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/base/memory"
)

// connectionSize estimates the bytes of an encoder on its entry node, besides those that its
// Reader reports: goroutines, timers and the channels of a smoother or forwarder.
const connectionSize = 32 << 10

// Finishing a frame copies it up to three times. Small frames are finished one after another, but
// large ones take long enough to overlap, so what a reader holds beyond smallFrames is charged
// with its copies.
const smallFrames, frameCopies = 512 << 10, 3

// A reader with large frames checks every pauseStep whether it may continue, for up to maxPause.
const pauseStep, maxPause = 5 * time.Millisecond, time.Second

// meteredReader is a reader with the account for its incomplete and waiting frames.
type meteredReader struct {
	bridge.Reader
	account *memory.Account
	held    atomic.Int64 // bytes, without copies
	closed  chan struct{}
	closing sync.Once
}

// meter returns a reader that charges a part of the account.
func meter(r bridge.Reader, owner *memory.Account) *meteredReader {
	m := &meteredReader{Reader: r, account: owner.Part(memory.Frames), closed: make(chan struct{})}
	r.Meter(m.hold)
	return m
}

// hold records a change in the bytes of frames that are not published yet. Any goroutine may call it.
func (m *meteredReader) hold(change int) {
	held := m.held.Add(int64(change))
	m.account.Add(withCopies(held) - withCopies(held-int64(change)))
	if change > 0 && held > smallFrames {
		m.pauseWhileFull()
	}
}

// pauseWhileFull gives the ledger time to act. Many fast readers could otherwise fill the process
// between two of its steps.
func (m *meteredReader) pauseWhileFull() {
	for paused := time.Duration(0); paused < maxPause && m.account.IsFull(); paused += pauseStep {
		select {
		case <-m.closed:
			return
		case <-time.After(pauseStep):
		}
	}
}

// Close implements bridge.Reader. A pause lasts until the connection is closed, so that nothing more is read.
func (m *meteredReader) Close() error {
	defer m.closing.Do(func() { close(m.closed) })
	return m.Reader.Close()
}

func withCopies(held int64) int64 { return held + frameCopies*max(0, held-smallFrames) }
