package datachannel

import (
	"encoding/json"
	"slices"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/internal/base/memory"
)

// Limits of a feed. They hold twice the largest burst that a room accepts.
const (
	maxMessages = 4096
	maxBytes    = 1 << 20
	// maxHistoryBytes is the limit of a room's history, with room for the events' envelopes.
	maxHistoryBytes = 384 << 10
	// maxBatchBytes limits what a reader takes at once, and so keeps alive while it is slow.
	maxBatchBytes = 64 << 10
)

// feed is this node's copy of a room's latest messages. It never waits for a reader.
type feed struct {
	room    string
	account *memory.Account
	users   int    // guarded by Service.mu
	stop    func() // ends the goroutine that calls add

	mu       sync.Mutex        // guards the fields below
	messages []json.RawMessage // encoded events, oldest first
	first    uint64            // position of messages[0], which counts all messages of the feed
	bytes    int
	// historyStart is the position after the latest gap. Earlier messages are not part of
	// the history.
	historyStart uint64
	started      bool // the history has arrived
	ended        bool
	changed      chan struct{} // closed and replaced by add
}

func newFeed(room string, account *memory.Account) *feed {
	f := &feed{room: room, account: account, changed: make(chan struct{})}
	account.OnShrink(func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.trim()
	})
	return f
}

// add appends a batch from the room's log.
func (f *feed) add(b events.MessageBatch) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.started && (b.Missed || b.Fresh) {
		f.push(f.missedEvent())
		f.historyStart = f.end()
	}
	for _, text := range b.Messages {
		f.push(text)
	}
	f.started, f.ended = true, b.Ended
	close(f.changed)
	f.changed = make(chan struct{})
}

func (f *feed) push(text json.RawMessage) {
	f.messages = append(f.messages, text)
	f.bytes += len(text)
	f.trim()
}

// trim applies the limits, and charges what remains.
func (f *feed) trim() {
	limit := int(min(maxBytes, max(f.account.Allowance(), maxBatchBytes)))
	for len(f.messages) > maxMessages || f.bytes > limit {
		f.bytes -= len(f.messages[0])
		f.messages[0] = nil
		f.messages = f.messages[1:]
		f.first++
	}
	f.account.Set(int64(f.bytes))
}

// end returns the position after the last message.
func (f *feed) end() uint64 { return f.first + uint64(len(f.messages)) }

// historyAt returns the position of the oldest of the last count messages.
func (f *feed) historyAt(count int) uint64 {
	at, size := f.end(), 0
	for ; count > 0 && at > max(f.first, f.historyStart); count-- {
		size += len(f.messages[at-1-f.first])
		if size > maxHistoryBytes {
			break
		}
		at--
	}
	return at
}

func (f *feed) hasEnded() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.ended
}

// missedEvent returns the event that takes the place of messages that a client does not get.
func (f *feed) missedEvent() json.RawMessage {
	text, _ := json.Marshal(struct { // a time and strings always encode
		Time events.Time `json:"time"`
		Room string      `json:"room"`
		Type string      `json:"type"`
		Data struct{}    `json:"data"`
	}{Time: events.Time(time.Now()), Room: f.room, Type: "messages.missed"})
	return text
}

// reader is one channel's position in a feed.
type reader struct {
	feed    *feed
	history int // messages that it starts with
	started bool
	at      uint64 // of its next message
}

// take returns the reader's next events. more is closed when take should be called again,
// and is nil if no events follow. A reader that has fallen behind the feed continues with
// the history.
func (r *reader) take() (batch []json.RawMessage, more <-chan struct{}) {
	f := r.feed
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case !f.started:
		return nil, f.changed
	case !r.started:
		r.started, r.at = true, f.historyAt(r.history)
	case r.at < f.first:
		r.at, batch = f.historyAt(r.history), append(batch, f.missedEvent())
	}
	pending, n := f.messages[r.at-f.first:], 0
	for size := 0; n < len(pending) && size < maxBatchBytes; n++ {
		size += len(pending[n])
		r.at++
	}
	batch = slices.Concat(batch, pending[:n])
	switch {
	case n < len(pending):
		ready := make(chan struct{})
		close(ready)
		return batch, ready
	case f.ended:
		return batch, nil
	}
	return batch, f.changed
}
