package access

import (
	"context"
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/internal/base/workset"
)

const (
	// removalTable holds when a proved identity was last kicked, by room and identity.
	removalTable = "removal"
	// anyone is the identity of the entry that holds the last removal of any person from a room.
	anyone = ""
	// removalLife outlasts every credential that can carry an earlier admission.
	removalLife = MaxPlaylistKeyLife + time.Hour
)

// removals records when participants were kicked, which voids the admissions of all their
// tokens. Nothing links the tokens of a guest, so every removal also voids the admissions
// that the room's guests have only from their presence. Those in the call still pass.
// As with kicks, a removal applies on this node at once.
type removals struct {
	registry  *cluster.Node
	leases    *leases
	unchecked *workset.Set // see Authority

	mu      sync.Mutex           // guards unsaved
	unsaved map[string]time.Time // by the key of the entry
}

func removalKey(room, identity string) string { return room + "/" + identity }

func (b bearer) isProvedUser() bool { return !b.Claimed && isPersonal(b.identity) }

// last returns when the bearer's participant was last removed from a room, or zero.
func (r *removals) last(b bearer, room string) time.Time {
	if !b.isProvedUser() {
		return time.Time{}
	}
	return r.get(removalKey(room, b.identity))
}

// lastOfAnyone returns when a person was last removed from a room, or zero.
func (r *removals) lastOfAnyone(room string) time.Time { return r.get(removalKey(room, anyone)) }

func (r *removals) get(key string) time.Time {
	r.mu.Lock()
	unsaved := r.unsaved[key]
	r.mu.Unlock()
	entry, _ := r.registry.Entry(removalTable, key)
	stored, _ := time.Parse(time.RFC3339Nano, string(entry.Value)) // zero without an entry
	return later(stored, unsaved)
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// voids reports whether the bearer's participant was removed after the bearer's admission.
func (r *removals) voids(b bearer, room string) bool {
	return !b.Admitted.IsZero() && !b.Admitted.After(r.last(b, room))
}

// add removes the bearer's participant on this node. Call flush afterwards.
func (r *removals) add(b bearer, room string) {
	_, registered := r.registry.Room(room)
	if b.participant().person() == "" || !registered && b.Admitted.IsZero() {
		return
	}
	r.put(removalKey(room, anyone))
	if b.isProvedUser() {
		r.put(removalKey(room, b.identity))
	}
}

func (r *removals) put(key string) {
	now := time.Now()
	r.mu.Lock()
	r.unsaved[key] = now
	r.mu.Unlock()
	r.endLeases(key, now)
}

// apply follows a removal in the registry.
func (r *removals) apply(e cluster.Entry) {
	if at, err := time.Parse(time.RFC3339Nano, string(e.Value)); err == nil {
		r.endLeases(e.Key, at)
	}
}

// endLeases ends what a removed participant has opened with its other tokens, if it now has
// to wait. Those connections would otherwise admit it again. For anyone, it has the event
// streams checked that no moderator can see.
func (r *removals) endLeases(key string, at time.Time) {
	name, identity, _ := strings.Cut(key, "/")
	switch {
	case !mustWait(lookupRoom(r.registry, name), identity):
	case identity == anyone:
		r.unchecked.Add(name)
	default:
		r.leases.endIf(leaseKey{byIdentity, identity}, func(b bearer, room string) bool {
			return room == name && b.identity == identity && !b.Claimed && !b.Admitted.After(at)
		})
	}
}

func mustWait(room cluster.Room, identity string) bool {
	return room.WaitingRoom && !isMember(room, identity)
}

// flush stores the removals that the registry does not have yet, if their keys have a prefix.
func (r *removals) flush(ctx context.Context, prefix string) error {
	r.mu.Lock()
	unsaved := maps.Clone(r.unsaved)
	r.mu.Unlock()
	maps.DeleteFunc(unsaved, func(key string, _ time.Time) bool { return !strings.HasPrefix(key, prefix) })
	for key, at := range unsaved {
		entry := cluster.Entry{Table: removalTable, Key: key, Value: at.UTC().AppendFormat(nil, time.RFC3339Nano), Expires: at.Add(removalLife).UTC()}
		if _, err := r.registry.PutEntry(ctx, cluster.Request{}, entry); err != nil {
			return err
		}
		r.mu.Lock()
		if r.unsaved[key].Equal(at) {
			delete(r.unsaved, key)
		}
		r.mu.Unlock()
	}
	return nil
}
