package events

import (
	"slices"

	"github.com/sluicemedia/sluice/internal/base/memory"
)

// Limits of an inbox.
const (
	maxInboxFrames = 512
	maxInboxBytes  = 256 << 10
)

// inbox holds the transient events that one client has not received yet.
type inbox struct {
	queue   []queued
	bytes   int
	account *memory.Account // nil unless it is a participant's; others get only notices, which are shared
}

// queued is a transient event in an inbox.
type queued struct {
	frame *frame
	after uint64 // Seq of the logged event that precedes it
	field string // see Notice.Field
}

// put adds an event, or returns false if the inbox is full. An event with a field
// replaces the previous one, and always fits.
func (b *inbox) put(q queued) bool {
	if q.field != "" {
		b.remove(func(old queued) bool { return old.field == q.field })
	} else if len(b.queue) >= maxInboxFrames || b.bytes+len(q.frame.text) > maxInboxBytes {
		return false
	}
	b.queue = append(b.queue, q)
	b.bytes += len(q.frame.text)
	b.account.Add(int64(len(q.frame.text)))
	return true
}

func (b *inbox) remove(selected func(queued) bool) {
	b.queue = slices.DeleteFunc(b.queue, func(q queued) bool {
		if !selected(q) {
			return false
		}
		b.bytes -= len(q.frame.text)
		b.account.Add(-int64(len(q.frame.text)))
		return true
	})
}

// merge returns logged frames with the queued events that follow them, in the order in
// which they happened. last is the Seq that the client has reached after these frames.
func (b *inbox) merge(logged []*frame, last uint64) []*frame {
	if b == nil || len(b.queue) == 0 {
		return logged
	}
	frames := make([]*frame, 0, len(logged)+len(b.queue))
	for _, q := range b.queue {
		if q.after > last {
			break
		}
		for len(logged) > 0 && (logged[0].seq <= q.after || logged[0].kind == Snapshot) {
			frames, logged = append(frames, logged[0]), logged[1:]
		}
		frames = append(frames, q.frame)
	}
	b.remove(func(q queued) bool { return q.after <= last })
	return append(frames, logged...)
}
