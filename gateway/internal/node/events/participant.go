package events

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"time"

	"golang.org/x/time/rate"

	"github.com/sluicemedia/sluice/internal/base/jsonbody"
)

// Limits on participants.
const (
	MaxParticipants = 1000    // per room
	MaxState        = 2 << 10 // bytes of JSON
	maxPerOwner     = 20      // participants of one Join.Owner in a room

	// reconnectGrace is how long a participant stays listed without a stream.
	reconnectGrace = 5 * time.Second
	moveGrace      = 2 * reconnectGrace
)

// Causes of ParticipantLeft.
const (
	CauseLeft    = "left"
	CauseTimeout = "timeout"
	CauseRevoked = "revoked"
	CauseKicked  = "kicked"
)

// Errors about participants.
var (
	ErrNoParticipant       = errors.New("events: no such participant")
	ErrNotParticipant      = errors.New("events: the client is not a participant")
	ErrTooManyParticipants = errors.New("events: too many participants")
)

// Participant is a client that is listed in a room while its event stream is open. It
// need not have a session.
type Participant struct {
	Participant string          `json:"participant"` // public id
	Identity    string          `json:"identity,omitempty"`
	Name        string          `json:"name,omitempty"`
	Claimed     bool            `json:"claimed,omitempty"` // no token proves the identity
	Grants      []string        `json:"grants"`
	State       json.RawMessage `json:"state"`           // a JSON object, set by the participant
	Cause       string          `json:"cause,omitempty"` // why it left
}

// Join describes the participant that a listener belongs to.
type Join struct {
	// Participant has an id from ParticipantID. Its State may be nil, and is ignored if
	// the participant is in the room already.
	Participant Participant
	Credential  Credential
	// Sender is the key of the rate limit, as in Draft.
	Sender string
	// Expires is when the token expires, or zero. A participant whose stream ends for
	// that reason may reconnect with a new token.
	Expires time.Time
}

// Credential is what a room remembers of a participant's token. Clients never see it.
type Credential struct {
	// Owner is equal for all participants of one user, or empty if that is unknown.
	Owner string `json:"owner,omitempty"`
	// Token lets the caller of Remove revoke the token. The hub does not interpret it.
	Token json.RawMessage `json:"token,omitempty"`
}

// member is the private part of a participant. The log's mutex guards it.
type member struct {
	Credential
	listener *Listener // nil while the participant is disconnected
	leaveBy  time.Time // applies while listener is nil
	inbox    inbox
	signals  *rate.Limiter // limits its addressed messages
}

var participantKey = regexp.MustCompile(`^[\w-]{16,64}$`)

// ParticipantID derives a participant's public id from a secret that its client chose.
// No node has to remember the id, so it outlasts even the loss of the room's log. The
// error is a *DraftError.
func ParticipantID(room, identity string, claimed bool, key string) (string, error) {
	if !participantKey.MatchString(key) {
		return "", &DraftError{"participant_key is 16 to 64 random characters of A-Z a-z 0-9 _ -"}
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %t %s", room, identity, claimed, key))
	return hex.EncodeToString(sum[:12]), nil
}

// join adds a participant, or connects a known one to a new listener. created is the
// result of Config.Keep.
func (l *roomLog) join(listener *Listener, j Join, created bool) error {
	p, t := j.Participant, ParticipantJoined
	p.Grants = append([]string{}, p.Grants...)
	old, known := l.state.participants[p.Participant]
	if known {
		p.State, t = old.value.State, ParticipantChanged
	} else {
		var err error
		p.State, err = patchState(nil, p.State)
		if err != nil {
			return err
		}
		if err := l.admit(j); err != nil {
			return err
		}
	}
	welcome, err := l.transientFrame(ParticipantSelf, map[string]string{"participant": p.Participant})
	if err != nil {
		return err
	}
	if !known || p.Name != old.value.Name || !slices.Equal(p.Grants, old.value.Grants) {
		if err := l.admitChange(j.Sender, created); err != nil {
			return err
		}
		l.setWriter(listener.holder)
		if err := l.putParticipant(t, p); err != nil {
			return err
		}
	}
	m := l.members[p.Participant]
	l.dismiss(m) // the client has given up its previous stream
	m.Credential, m.listener = j.Credential, listener
	l.chargeMember(p.Participant, listener.holder)
	listener.participant, listener.expires, listener.welcome, listener.inbox = p.Participant, j.Expires, welcome, &m.inbox
	return nil
}

// admit applies the limits to a new participant.
func (l *roomLog) admit(j Join) error {
	owned := 0
	for _, m := range l.members {
		if m.Owner != "" && m.Owner == j.Credential.Owner {
			owned++
		}
	}
	if len(l.members) >= MaxParticipants || owned >= maxPerOwner {
		return ErrTooManyParticipants
	}
	return nil
}

// admitChange applies the limits on messages to an event that a participant causes.
func (l *roomLog) admitChange(sender string, created bool) error {
	switch {
	case !l.senders.allow(sender, time.Now()):
		return ErrTooManyMessages
	case created || l.state.occupied():
		return nil
	}
	return l.hub.unknown.reserve(l, sender, false)
}

func (l *roomLog) putParticipant(t Type, p Participant) error {
	text, err := jsonbody.Marshal(p)
	if err != nil {
		return fmt.Errorf("events: encode a participant: %w", err)
	}
	_, err = l.put(t, p, text, 0)
	return err
}

// trackMember keeps the members in step with the participants of the state.
func (l *roomLog) trackMember(t Type, id string) {
	switch t {
	case ParticipantJoined:
		l.members[id] = &member{leaveBy: time.Now().Add(moveGrace), signals: rate.NewLimiter(signalRate, signalBurst)}
	case ParticipantLeft:
		l.dismiss(l.members[id])
		l.members[id].inbox.account.Close()
		delete(l.members, id)
	default:
	}
}

// dismiss ends a member's listener after the events logged so far.
func (l *roomLog) dismiss(m *member) {
	if m.listener != nil {
		l.removeTransient(m.listener)
		m.listener.lastSeq, m.listener.inbox = l.seq, nil
		m.listener.wake()
		m.listener = nil
	}
}

// leave removes a participant, if it is in the room.
func (l *roomLog) leave(id, cause string) {
	if p, in := l.state.participants[id]; in && !l.gone {
		l.noteAbsence(l.members[id].Credential, cause)
		p.value.Cause = cause
		_ = l.putParticipant(ParticipantLeft, p.value) // it was encoded when it joined
	}
}

// removeDisconnected removes the participants that have not reconnected in time.
func (l *roomLog) removeDisconnected(now time.Time) {
	for id, m := range l.members {
		if m.listener == nil && !now.Before(m.leaveBy) {
			l.leave(id, CauseTimeout)
		}
	}
}

// leave removes the listener's participant without waiting for it to reconnect.
func (l *Listener) leave(cause string) {
	l.log.mu.Lock()
	defer l.log.unlock()
	if m := l.log.members[l.participant]; m != nil && m.listener == l {
		l.log.leave(l.participant, cause)
	}
}

// Participants returns a room's participants in order of joining.
func (h *Hub) Participants(room string) []Participant {
	l, _ := h.lockLog(room, false, 0)
	if l == nil {
		return []Participant{}
	}
	defer l.unlock()
	return inOrder(l.state.participants)
}

// HasParticipant reports whether a room has the participant id, or another one whose
// Credential has the given owner. Either may be empty. A room that is ending has none.
func (h *Hub) HasParticipant(room, id, owner string) bool {
	return len(h.Credentials(room, id, owner)) > 0
}

// Credentials returns the credentials of the participants that HasParticipant looks for.
func (h *Hub) Credentials(room, id, owner string) (found []Credential) {
	l, _ := h.lockLog(room, false, 0)
	if l == nil {
		return nil
	}
	defer l.unlock()
	for other, m := range l.members {
		if !l.endReason && (other == id || owner != "" && m.Owner == owner) {
			found = append(found, m.Credential)
		}
	}
	return found
}

// Remove removes a participant and ends its stream. It returns the participant's
// credential, or ErrNoParticipant.
func (h *Hub) Remove(room, id, cause string) (Credential, error) {
	l, _ := h.lockLog(room, false, 0)
	if l == nil {
		return Credential{}, ErrNoParticipant
	}
	defer l.unlock()
	m := l.members[id]
	if m == nil {
		return Credential{}, ErrNoParticipant
	}
	l.leave(id, cause)
	return m.Credential, nil
}

// SetState merges a JSON object into a participant's state; null removes a key. sender
// is the key of the rate limit, as in Draft. The error is a *DraftError,
// ErrNoParticipant, ErrTooManyMessages or ErrTooManyRooms.
func (h *Hub) SetState(room, id string, patch json.RawMessage, sender string) (Participant, error) {
	created := h.keeps(room)
	h.reclaimBytes()
	l, _ := h.lockLog(room, false, 0)
	if l == nil {
		return Participant{}, ErrNoParticipant
	}
	defer l.unlock()
	old, in := l.state.participants[id]
	if !in {
		return Participant{}, ErrNoParticipant
	}
	if err := l.admitChange(sender, created); err != nil {
		return Participant{}, err
	}
	p := old.value
	var err error
	p.State, err = patchState(p.State, patch)
	if err != nil || slices.Equal(p.State, old.value.State) {
		return p, err
	}
	return p, l.putParticipant(ParticipantChanged, p)
}

// patchState merges the keys of patch into state. Either may be nil.
func patchState(state, patch json.RawMessage) (json.RawMessage, error) {
	errTooLarge := &DraftError{fmt.Sprintf("state is at most %d bytes of JSON", MaxState)}
	if len(patch) > 2*MaxState { // it may remove as much as it adds
		return nil, errTooLarge
	}
	merged := map[string]json.RawMessage{}
	for _, text := range []json.RawMessage{state, patch} {
		if text == nil {
			continue
		}
		text, err := normalizeJSON("state", text)
		if err != nil {
			return nil, err
		}
		if text[0] != '{' || json.Unmarshal(text, &merged) != nil {
			return nil, &DraftError{"state is a JSON object"}
		}
	}
	maps.DeleteFunc(merged, func(_ string, value json.RawMessage) bool { return string(value) == "null" })
	text, err := json.Marshal(merged)
	if err != nil {
		return nil, fmt.Errorf("events: encode a state: %w", err)
	}
	if len(text) > MaxState {
		return nil, errTooLarge
	}
	return text, nil
}
