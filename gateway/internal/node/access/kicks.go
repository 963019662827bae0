package access

import (
	"context"
	"crypto/rand"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/internal/base/diskspace"
)

// kicks revokes the tokens of kicked sessions. A revocation applies on this node at
// once, and stays in memory until the registry has stored it.
type kicks struct {
	store    func(context.Context, cluster.Request, cluster.Revocation) (cluster.Revocation, error)
	leases   *leases
	removals *removals

	mu      sync.Mutex                    // guards unsaved; taken before the lock of the revocations
	unsaved map[string]cluster.Revocation // by a temporary ID
}

// add revokes tokens in a room, together with a parent that was issued to the same
// identity. Tokens without an expiry are exempt: they are the keys of encoders. It
// also records the removal of the participant of the last token, which is the current one.
func (k *kicks) add(ctx context.Context, room string, tokens []bearer) error {
	if len(tokens) > 0 {
		k.removals.add(tokens[len(tokens)-1], room)
	}
	for _, b := range tokens {
		if b.Parent != nil && b.Parent.Identity == b.identity {
			tokens = append(tokens, b.Parent.bearer())
		}
	}
	added, seen := map[string]cluster.Revocation{}, map[string]bool{}
	for _, b := range tokens {
		id := b.revocableID()
		if id == "" || b.expires.IsZero() && b.GuestID == "" || seen[id] {
			continue
		}
		// Renewals and signed URLs can outlast the token that the session used.
		r := cluster.Revocation{ID: "kick " + rand.Text(), TokenID: id, Room: room, Expires: time.Now().Add(auth.MaxRoomLife).UTC()}
		if b.expires.After(r.Expires) {
			r.Expires = b.expires
		}
		added[r.ID], seen[id] = r, true
		k.mu.Lock()
		k.unsaved[r.ID] = r
		k.leases.revoked.add(r)
		k.mu.Unlock()
		k.leases.revoke(r)
	}
	return k.save(ctx, added, removalKey(room, ""))
}

// flush retries the revocations that are not stored yet.
func (k *kicks) flush(ctx context.Context) error {
	k.mu.Lock()
	unsaved := maps.Clone(k.unsaved)
	k.mu.Unlock()
	return k.save(diskspace.WithWriter(ctx, diskspace.Retries), unsaved, "")
}

// save stores revocations, and the removals whose keys have a prefix.
func (k *kicks) save(ctx context.Context, revocations map[string]cluster.Revocation, prefix string) error {
	for id, r := range revocations {
		// The request ID keeps a retry from storing the revocation twice.
		if _, err := k.store(ctx, cluster.Request{ID: id}, r); err != nil {
			return err
		}
		k.mu.Lock()
		delete(k.unsaved, id)
		k.leases.revoked.remove(id)
		k.mu.Unlock()
	}
	return k.removals.flush(ctx, prefix)
}

// reload replaces the stored revocations and keeps the unsaved ones.
func (k *kicks) reload(stored []cluster.Revocation) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.leases.revoked.replace(slices.AppendSeq(slices.Clone(stored), maps.Values(k.unsaved)))
}
