package access

import (
	"maps"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/internal/base/fairshare"
)

const (
	// rosterMemory outlasts the time for which a participant stays listed without a stream.
	rosterMemory = 15 * time.Second
	// manyParticipants is the number of one address or identity above which a connected
	// participant can lose its place.
	manyParticipants = 20
)

// Roster remembers who holds the places in the participant lists of this node's rooms.
type Roster struct {
	sessions *Sessions

	mu     sync.Mutex // guards the fields below and all places
	places map[rosterKey]*rosterPlace
	swept  time.Time
}

type rosterKey struct{ room, participant string }

type rosterPlace struct {
	holder fairshare.Holder
	user   Participant
	closed time.Time // zero while the stream is open
}

// Hold records the holder of a participant. The caller calls done when the stream has ended.
func (r *Roster) Hold(room, participant string, p Principal, holder fairshare.Holder) (done func()) {
	place := &rosterPlace{holder: holder, user: p.Participant()}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.places[rosterKey{room, participant}] = place
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		now := time.Now()
		place.closed = now
		if now.Sub(r.swept) > rosterMemory {
			r.swept = now
			maps.DeleteFunc(r.places, func(_ rosterKey, p *rosterPlace) bool { return !p.closed.IsZero() && now.Sub(p.closed) > rosterMemory })
		}
	}
}

// Displaced returns the participant of a full list that has to make way for a newcomer, or "".
// That is one of the largest holder that has no stream, or that has no session and many others
// beside it. Any without a session makes way for a moderator. Each connected session of a user
// counts for one of its participants.
func (r *Roster) Displaced(room string, listed []string, newcomer fairshare.Holder) (participant string) {
	spare := r.sessions.connectedByUser(room) // negative once a user has more streams than sessions
	r.mu.Lock()
	defer r.mu.Unlock()
	var shares fairshare.Shares
	shares.Add(newcomer)
	for _, id := range listed {
		if place := r.places[rosterKey{room, id}]; place != nil {
			shares.Add(place.holder)
			if place.closed.IsZero() {
				spare[place.user]--
			}
		}
	}
	largest := shares.Of(newcomer)
	for _, id := range listed {
		place := r.places[rosterKey{room, id}]
		if place == nil || shares.Of(place.holder) <= largest {
			continue
		}
		if !place.closed.IsZero() || (newcomer.Moderator || shares.Most(place.holder) > manyParticipants) && spare[place.user] < 0 {
			participant, largest = id, shares.Of(place.holder)
		}
	}
	return participant
}
