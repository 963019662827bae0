package calls

import (
	"cmp"
	"maps"
	"slices"
	"sync"

	"github.com/sluicemedia/sluice/gateway/internal/calls/presence"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/internal/room/share"
)

// index holds the active calls of the cluster, and sends their changes to the streams on
// this node. A stream gets each change either in its snapshot or as an event.
type index struct {
	hub *presence.Hub

	mu         sync.Mutex // guards the fields below; it is taken before that of the hub
	active     map[string]*record
	byIdentity map[string]map[string]*record // the calls in which an identity has no final state
	missed     missedCalls
}

func newIndex(hub *presence.Hub) *index {
	return &index{hub: hub, active: map[string]*record{}, byIdentity: map[string]map[string]*record{}}
}

// put takes the next version of a call, which must not be modified afterwards.
func (x *index) put(r *record) {
	x.mu.Lock()
	defer x.mu.Unlock()
	old := x.active[r.ID]
	if old != nil && old.Version == r.Version {
		return
	}
	x.active[r.ID] = r
	if !r.State.isActive() {
		delete(x.active, r.ID)
	}
	for _, p := range r.Parties {
		var before State
		if old != nil {
			before = old.stateFor(p.Identity)
		}
		after := r.stateFor(p.Identity)
		x.link(p.Identity, r, after.isActive())
		hasJustEnded := (old == nil || before.isActive()) && !after.isActive()
		if hasJustEnded && p.Identity != r.caller() {
			x.missed.note(r, p)
		}
		concerned := before.isActive() || after.isActive() || after == Unavailable && p.Identity == r.caller()
		if concerned && x.hub.IsLocal(p.Identity) {
			x.hub.Send(p.Identity, presence.NewEvent(eventType(before, after), r.view(after)))
		}
	}
}

func (x *index) link(identity string, r *record, active bool) {
	calls := x.byIdentity[identity]
	switch {
	case active && calls == nil:
		x.byIdentity[identity] = map[string]*record{r.ID: r}
	case active:
		calls[r.ID] = r
	default:
		delete(calls, r.ID)
		if len(calls) == 0 {
			delete(x.byIdentity, identity)
		}
	}
}

// snapshot is the data of a stream's first event.
type snapshot struct {
	Identity   string            `json:"identity"`
	Calls      []Call            `json:"calls"`
	Missed     []missedCall      `json:"missed"`
	Presence   []presence.Status `json:"presence"`
	Recordings []share.Recording `json:"recordings"`
}

func (x *index) connect(identity string, watch, hidden []string, shared func() []share.Recording) (*presence.Stream, error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	stream, statuses, err := x.hub.Open(identity, watch)
	if err != nil {
		return nil, err
	}
	for _, other := range hidden {
		statuses = append(statuses, presence.Status{Identity: other})
	}
	// Sorted, so that the position does not reveal who is hidden.
	slices.SortFunc(statuses, func(a, b presence.Status) int { return cmp.Compare(a.Identity, b.Identity) })
	calls := x.views(identity)
	first := []presence.Event{presence.NewEvent(events.Snapshot, snapshot{identity, calls, x.missed.of(identity), statuses, shared()})}
	for _, c := range calls {
		if c.State == Ringing && c.From != identity {
			first = append(first, presence.NewEvent(events.CallRinging, c))
		}
	}
	stream.Prepend(first...)
	return stream, nil
}

func (x *index) list(identity string) []Call {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.views(identity)
}

func (x *index) views(identity string) []Call {
	list := []Call{}
	for _, r := range slices.SortedFunc(maps.Values(x.byIdentity[identity]), func(a, b *record) int { return a.Created.Compare(b.Created) }) {
		list = append(list, r.viewFor(identity))
	}
	return list
}

// crossing finds a call that crosses r and was stored before it. Such a call has not
// changed yet, so its revision is that of its creation.
func (x *index) crossing(r *record) (id string, found bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, other := range x.byIdentity[r.caller()] {
		if other.crosses(r) && (r.revision == 0 || other.revision < r.revision) {
			return other.ID, true
		}
	}
	return "", false
}

// placedBy returns the number of active calls of one caller, and of all.
func (x *index) placedBy(identity string) (placed, total int) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, r := range x.byIdentity[identity] {
		if r.caller() == identity {
			placed++
		}
	}
	return placed, len(x.active)
}

func (x *index) get(id string) *record {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.active[id]
}

func (x *index) all() map[string]*record {
	x.mu.Lock()
	defer x.mu.Unlock()
	return maps.Clone(x.active)
}

func (x *index) counts() map[State]int {
	counts := map[State]int{Ringing: 0, Accepted: 0}
	for _, r := range x.all() {
		counts[r.State]++
	}
	return counts
}
