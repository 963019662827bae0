package ingest

import (
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
)

// batchUnwatched returns a write that also lets a reader that can do so read in batches, while
// at most storage takes the frames. Waking for each frame would be most of the cost of such a stream.
func batchUnwatched(reader bridge.Reader, isUnwatched func() bool, write func(bridge.Frame)) func(bridge.Frame) {
	r, ok := reader.(bridge.Batcher)
	if !ok {
		return write
	}
	next := time.Now().Add(demandInterval)
	return func(f bridge.Frame) {
		write(f)
		switch now := time.Now(); {
		case now.Before(next):
		case isUnwatched():
			next = r.Batch()
		default:
			next = now.Add(demandInterval)
		}
	}
}

// isUnwatched reports false for a stream that goes to another node, which may have viewers.
func (st *stream) isUnwatched() bool {
	st.mu.Lock()
	defer st.mu.Unlock()
	p, local := st.current.(*publisher)
	return local && st.previous == nil && p.media.isUnwatched()
}

// isUnwatched reports whether the stream is on air, and has no live output or converter.
func (m *media) isUnwatched() bool {
	if m.claim == nil || m.conversion.current.Load() != nil {
		return false
	}
	for _, t := range []*track{m.video, m.audio, m.original} {
		if t != nil && t.track.WantedLive() {
			return false
		}
	}
	return true
}
