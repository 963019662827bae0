package sfu

import (
	"time"

	"github.com/sluicemedia/sluice/internal/media/bitstream"
)

// maxInlineOutputs is the most outputs that TryReceive writes to. It keeps a call at about
// ten microseconds.
const maxInlineOutputs = 256

// TryReceive forwards an RTP packet on the caller's goroutine, which saves waking the
// track's own. It does not retain b. If the packet could need the room's lock or restart
// the stream, or the track has many viewers, TryReceive does nothing and returns false; the
// Source's Read must then return the packet.
//
// Calls must not overlap with each other or with the track's goroutine: every packet that
// Read has returned must have been followed by another call to Read, and the Source must
// not have ended.
func (t *Track) TryReceive(b []byte, arrived time.Time) bool {
	// These cases lead to goLive, setReorders and reformat.
	if !t.claim.live() || t.startsReordering() || t.needsReformat || t.codec == bitstream.H264 && t.detectedCodec.Load() == nil {
		return false
	}
	if t.sequence.waiting { // the packet may lead to restart, which rebinds and flushes every viewer
		return false
	}
	if t.numbered || t.derived.ended.Load() || !t.mu.TryLock() {
		return false
	}
	outputs := len(t.outs)
	t.mu.Unlock()
	if outputs > maxInlineOutputs {
		return false
	}
	t.receive(b, arrived)
	return true
}
