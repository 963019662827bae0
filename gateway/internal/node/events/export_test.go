package events

import (
	"encoding/json"
	"time"
)

// Events decodes the events of a batch.
func (b Batch) Events() ([]Event, error) {
	list := make([]Event, len(b.frames))
	for i, f := range b.frames {
		if err := json.Unmarshal(f.json(), &list[i]); err != nil {
			return nil, err
		}
	}
	return list, nil
}

// Bytes returns the size of a batch's frames.
func (b Batch) Bytes() (n int) {
	for _, f := range b.frames {
		n += len(f.text)
	}
	return n
}

// Same reports whether two batches share their first frame.
func (b Batch) Same(o Batch) bool { return b.frames[0] == o.frames[0] }

// Sweep runs one iteration of Run.
func (h *Hub) Sweep(now time.Time) { h.sweep(now) }

// Buffered returns the number of events and bytes in a room's ring buffer.
func (h *Hub) Buffered(room string) (events, bytes int) {
	l, _ := h.lockLog(room, false, 0)
	if l == nil {
		return 0, 0
	}
	defer l.unlock()
	return l.ring.count, l.ring.bytes
}

// EndTimeout is how long an ending room waits for its sessions to leave.
const EndTimeout = endTimeout

// HandleCommand executes a client's command and returns the encoded reply.
func (s Socket) HandleCommand(text []byte) ([]byte, error) { return NewCommands(s).Execute(text, true) }

// SetUnknownBytes changes the byte budget of unknown rooms.
func (h *Hub) SetUnknownBytes(n int) { h.unknown.maxBytes = n }

// SetLocked is SetSettings for the lock alone.
func (h *Hub) SetLocked(room string, locked bool) {
	settings := h.settings(room)
	settings.Locked = locked
	h.SetSettings(room, settings)
}
