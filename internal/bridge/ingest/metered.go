package ingest

import (
	"sync/atomic"

	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/bridge"
)

// connectionSize estimates the bytes of an encoder on its entry node, besides those that its
// Reader reports: goroutines, timers and the channels of a smoother or forwarder.
const connectionSize = 32 << 10

// Finishing a frame copies it up to three times. Small frames are finished one after another, but
// large ones take long enough to overlap, so what a reader holds beyond smallFrames is charged
// with its copies.
const smallFrames, frameCopies = 512 << 10, 3

// meteredReader is a reader with the account for its incomplete and waiting frames.
type meteredReader struct {
	bridge.Reader
	account *memory.Account
	held    atomic.Int64 // bytes, without copies
}

// meter returns a reader that charges a part of the account.
func meter(r bridge.Reader, owner *memory.Account) *meteredReader {
	m := &meteredReader{Reader: r, account: owner.Part(memory.Frames)}
	if metered, ok := r.(bridge.Metered); ok {
		metered.Meter(m.hold)
	}
	return m
}

// hold records a change in the bytes of frames that are not published yet. Any goroutine may call it.
func (m *meteredReader) hold(change int) {
	held := m.held.Add(int64(change))
	m.account.Add(withCopies(held) - withCopies(held-int64(change)))
}

func withCopies(held int64) int64 { return held + frameCopies*max(0, held-smallFrames) }
