package calls

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
)

// State is the state of a call or of one of its parties.
type State string

// The states. All but Ringing and Accepted are final.
const (
	Ringing     State = "ringing"
	Unavailable State = "unavailable"
	Accepted    State = "accepted"
	Declined    State = "declined"
	Cancelled   State = "cancelled"
	Missed      State = "missed"
	Ended       State = "ended"
)

func (s State) isActive() bool { return s == Ringing || s == Accepted }

// Party is the caller or a callee.
type Party struct {
	Identity string `json:"identity"`
	State    State  `json:"state"`
}

// record is a call as the registry stores it. Its methods are the state machine; those
// that change it do nothing if they return an error.
type record struct {
	ID      string          `json:"id"`
	Node    string          `json:"node"` // that placed it, and acts first on its timeouts
	State   State           `json:"state"`
	Version int             `json:"version"`
	Name    string          `json:"name,omitempty"` // of the caller
	Parties []Party         `json:"parties"`        // the caller first, who is Accepted from the start
	Direct  bool            `json:"direct,omitempty"`
	Data    json.RawMessage `json:"data,omitempty"`
	Created time.Time       `json:"created"`
	Expires time.Time       `json:"expires"` // when ringing stops

	revision uint64 // of the registry's entry
}

var errNotFound = problem.New("call-not-found")

func (r *record) caller() string { return r.Parties[0].Identity }

// party returns the party with an identity, or nil.
func (r *record) party(identity string) *Party {
	if i := slices.IndexFunc(r.Parties, func(p Party) bool { return p.Identity == identity }); i >= 0 {
		return &r.Parties[i]
	}
	return nil
}

// in returns the identities of the parties that have a state.
func (r *record) in(state State) (identities []string) {
	for _, p := range r.Parties {
		if p.State == state {
			identities = append(identities, p.Identity)
		}
	}
	return identities
}

// stateFor returns the state of the call as a party sees it. A callee's devices go on
// ringing when another callee accepts.
func (r *record) stateFor(identity string) State {
	if identity == r.caller() && r.State == Ringing {
		return Ringing
	}
	return r.party(identity).State
}

// accept answers for a callee. The call is direct only if all its parties allow that.
func (r *record) accept(identity string, allowDirect bool) error {
	if err := r.requireRinging(identity); err != nil {
		return err
	}
	r.State, r.party(identity).State, r.Direct = Accepted, Accepted, r.Direct && allowDirect
	return nil
}

func (r *record) decline(identity string) error {
	if err := r.requireRinging(identity); err != nil && (identity == r.caller() || r.stateFor(identity) != Declined) {
		return err
	}
	r.hangUp(identity)
	return nil
}

func (r *record) cancel(identity string) error {
	switch {
	case identity != r.caller():
		return problem.Newf("call-forbidden", "Only the caller can cancel a call. A callee declines it or hangs up.")
	case r.State != Ringing && r.State != Cancelled:
		return conflict(r.stateFor(identity))
	}
	r.hangUp(identity)
	return nil
}

func (r *record) requireRinging(callee string) error {
	switch state := r.stateFor(callee); {
	case callee == r.caller():
		return problem.Newf("call-forbidden", "Only a callee can accept or decline a call. The caller joins it once it is accepted, or cancels it.")
	case state != Ringing:
		return conflict(state)
	}
	return nil
}

// conflict returns the error for a request that a party's state does not allow.
func conflict(state State) error {
	switch state {
	case Ringing:
		return problem.New("call-not-accepted")
	case Accepted:
		return problem.New("call-answered")
	default:
		return problem.Newf("call-over", "The state of the call is %s.", state)
	}
}

// hangUp cancels, declines or leaves the call, whichever applies to the party.
func (r *record) hangUp(identity string) {
	switch p := r.party(identity); {
	case !p.State.isActive():
	case p.State == Ringing:
		p.State = Declined
		r.finishIfAlone(Declined)
	case r.State == Ringing:
		r.finish(Cancelled)
	default:
		p.State = Ended
		r.finishIfAlone(Ended)
	}
}

// expire stops the ringing if its time is over.
func (r *record) expire(now time.Time) {
	if !r.State.isActive() || now.Before(r.Expires) {
		return
	}
	for i, p := range r.Parties {
		if p.State == Ringing {
			r.Parties[i].State = Missed
		}
	}
	r.finishIfAlone(Missed)
}

// finishIfAlone finishes a call in which no two parties can meet any more. unanswered is
// its final state if no callee had accepted.
func (r *record) finishIfAlone(unanswered State) {
	switch present := len(r.in(Accepted)); {
	case present > 0 && present+len(r.in(Ringing)) > 1:
	case r.State == Ringing:
		r.finish(unanswered)
	default:
		r.finish(Ended)
	}
}

// finish gives the call and all its remaining parties a final state.
func (r *record) finish(state State) {
	r.State = state
	for i, p := range r.Parties {
		switch {
		case p.State == Ringing && state == Ended:
			r.Parties[i].State = Cancelled
		case p.State.isActive():
			r.Parties[i].State = state
		}
	}
}

// crosses reports whether r rings the only callee of other, and other that of r.
func (r *record) crosses(other *record) bool {
	return r.State == Ringing && len(r.Parties) == 2 && len(other.Parties) == 2 &&
		r.caller() == other.Parties[1].Identity && other.caller() == r.Parties[1].Identity
}

func (r *record) clone() *record {
	c := *r
	c.Parties = slices.Clone(r.Parties)
	return &c
}
