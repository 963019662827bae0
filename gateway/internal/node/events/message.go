package events

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"math"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/sluicemedia/sluice/internal/base/fairshare"
	"github.com/sluicemedia/sluice/internal/base/jsonbody"
)

// Limits on a message.
const (
	MaxText = 4 << 10  // bytes
	MaxBody = 16 << 10 // bytes of JSON
	// MaxAddressedBody replaces MaxBody in a message to one participant, which may be an
	// SDP offer.
	MaxAddressedBody = 48 << 10
	maxKind          = 64
)

// chat is the default kind of a message.
const chat = "chat"

// Draft is a message that has not been validated and added to a log.
type Draft struct {
	Kind string          `json:"kind"` // "" means chat
	Text string          `json:"text"`
	Body json.RawMessage `json:"body"` // any JSON
	To   string          `json:"to"`   // a participant's id; "" means the whole room

	// The sender's identity. These fields are set by the caller, never decoded from the
	// client's JSON.
	Identity string `json:"-"`
	Name     string `json:"-"`
	Claimed  bool   `json:"-"` // see Message
	From     string `json:"-"` // the sender's id, if it is a participant
	// Sender is the key for the per-sender limits, which do not apply if it is empty. A
	// key of the form "address\nperson" also counts against limits of the address, because one
	// client can claim any number of identities.
	Sender string `json:"-"`
	// Holder is set by the node. Its type is internal, so other programs leave it zero.
	Holder fairshare.Holder `json:"-"`
}

// DraftError describes why a message is invalid.
type DraftError struct{ Detail string }

func (e *DraftError) Error() string { return "events: message: " + e.Detail }

// message validates a draft and converts it to a Message. Errors are *DraftError.
func (d Draft) message() (Message, error) {
	invalid := func(format string, args ...any) (Message, error) {
		return Message{}, &DraftError{fmt.Sprintf(format, args...)}
	}
	if d.Kind == "" {
		d.Kind = chat
	}
	if bytes.Equal(d.Body, []byte("null")) {
		d.Body = nil
	}
	maxBody := MaxBody
	if d.To != "" {
		maxBody = MaxAddressedBody
	}
	switch {
	case !isValidKind(d.Kind):
		return invalid("kind is 1 to %d of A-Z a-z 0-9 . _ -", maxKind)
	case len(d.Text) > MaxText:
		return invalid("text is at most %d bytes", MaxText)
	case !utf8.ValidString(d.Text):
		return invalid("text is UTF-8")
	case len(d.Body) > maxBody:
		return invalid("body is at most %d bytes of JSON", maxBody)
	case d.Kind == chat && strings.TrimSpace(d.Text) == "":
		return invalid("text must not be empty in a message of the kind chat")
	case d.Text == "" && d.Body == nil:
		return invalid("text or body is needed")
	}
	m := Message{
		ID: strings.ToLower(rand.Text()[:16]), Kind: d.Kind, Identity: d.Identity, Name: d.Name, Claimed: d.Claimed, Text: d.Text,
		From: d.From, To: d.To,
	}
	var err error
	if d.Body != nil {
		m.Body, err = normalizeJSON("body", d.Body)
	}
	return m, err
}

func isValidKind(kind string) bool {
	if kind == "" || len(kind) > maxKind {
		return false
	}
	return strings.Trim(kind, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._-") == ""
}

// Send adds a message to a room's log. A message with Draft.To goes only to that
// participant's stream, and its event has no Seq. The error is a *DraftError,
// ErrTooManyMessages, ErrTooManyRooms, ErrNotParticipant, ErrNoParticipant or ErrClosed.
func (h *Hub) Send(room string, d Draft) (Event, error) {
	m, err := d.message()
	if err != nil {
		return Event{}, err
	}
	if m.To != "" {
		return h.sendAddressed(room, m)
	}
	// Messages may start only half of the logs, which leaves the rest to listeners.
	created, maxLogs := h.keeps(room), max(1, h.cfg.MaxRooms/2)
	if created {
		maxLogs = math.MaxInt
	}
	h.reclaimBytes()
	h.reclaimLogs(room, maxLogs)
	return h.publish(room, MessageSent, m, maxLogs, func(l *roomLog) error {
		switch {
		case m.From != "" && l.members[m.From] == nil:
			return ErrNotParticipant
		case !l.senders.allow(d.Sender, time.Now()):
			return ErrTooManyMessages
		}
		l.setWriter(d.Holder)
		if created || l.state.occupied() {
			return nil
		}
		return h.unknown.reserve(l, d.Sender, true)
	})
}

// sendAddressed delivers a message from one participant to another.
func (h *Hub) sendAddressed(room string, m Message) (Event, error) {
	data, err := jsonbody.Marshal(m)
	if err != nil {
		return Event{}, fmt.Errorf("events: encode a message: %w", err)
	}
	l, _ := h.lockLog(room, false, 0)
	if l == nil {
		return Event{}, ErrNotParticipant
	}
	defer l.unlock()
	sender, now := l.members[m.From], time.Now()
	if sender == nil {
		return Event{}, ErrNotParticipant
	}
	for range 1 + len(data)/signalBytes {
		if !sender.signals.AllowN(now, 1) {
			return Event{}, ErrTooManyMessages
		}
	}
	f, err := l.transientFrame(MessageSent, json.RawMessage(data))
	if err != nil {
		return Event{}, err
	}
	if err := l.deliver(m.To, f); err != nil {
		return Event{}, err
	}
	return Event{Time: Time(now), Room: room, Type: MessageSent, Data: data}, nil
}

// The rate limit of one participant's addressed messages, which allows for trickle ICE with
// several peers. A message counts once more for every signalBytes of its size.
const (
	signalRate, signalBurst = 50, 200
	signalBytes             = 4 << 10
)
