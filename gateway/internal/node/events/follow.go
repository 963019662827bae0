package events

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/sluicemedia/sluice/internal/base/jsonbody"
)

// MessageBatch holds the next messages of a room's log. It is encoded as JSON.
type MessageBatch struct {
	// LastID is the ID with which FollowMessages resumes after this batch.
	LastID   string            `json:"last_id"`
	Messages []json.RawMessage `json:"messages,omitempty"` // events; must not be changed
	// Fresh is true if the batch does not continue the previous one, but starts with the
	// history of another log.
	Fresh bool `json:"fresh,omitempty"`
	// Missed is true if messages before these are no longer available.
	Missed bool `json:"missed,omitempty"`
	// Ended is true if the log has ended and no messages follow.
	Ended bool `json:"ended,omitempty"`
}

// FollowMessages passes a room's messages to handle, starting after lastID or else with
// the history. The first batch may be empty. FollowMessages returns nil when the log has
// ended or moved. Otherwise the error is that of handle, ctx or Listen.
func (h *Hub) FollowMessages(ctx context.Context, room, lastID string, handle func(MessageBatch) error) error {
	l, err := h.Listen(room, lastID)
	if err != nil {
		return err
	}
	defer l.Close()
	for first := true; ; first = false {
		batch, more := l.takeMessages()
		if first || len(batch.Messages) > 0 || batch.Missed || batch.Ended {
			if err := handle(batch); err != nil {
				return err
			}
		}
		if more == nil {
			return nil
		}
		select {
		case <-more:
		case <-l.Closing():
			return ErrClosed
		case <-ctx.Done():
			return fmt.Errorf("events: follow messages: %w", ctx.Err())
		}
	}
}

// takeMessages returns the messages since the previous call. more is closed when it
// should be called again, and is nil if the log has ended or moved.
func (l *Listener) takeMessages() (b MessageBatch, more <-chan struct{}) {
	log := l.log
	log.mu.Lock()
	defer log.mu.Unlock()
	frames, all := log.ring.from(l.seq, log.seq, log.ring.count)
	if all && !l.needsSnapshot {
		for _, f := range frames {
			if f.kind == MessageSent {
				b.Messages = append(b.Messages, f.json())
			}
		}
	} else {
		b.Fresh, b.Missed = l.needsSnapshot, !l.needsSnapshot && log.state.forgotten > l.seq
		for _, e := range log.state.messages {
			if b.Fresh || e.Seq > l.seq {
				text, _ := jsonbody.Marshal(e) // it was encoded when it was logged
				b.Messages = append(b.Messages, text)
			}
		}
	}
	l.seq, l.needsSnapshot = log.seq, false
	b.LastID, b.Ended = fmt.Sprintf("%s-%d", log.life, log.seq), log.gone && !log.moved
	if log.gone {
		return b, nil
	}
	return b, log.wait()
}
