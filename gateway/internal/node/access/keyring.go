package access

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/internal/base/chanlock"
)

// Signing keys are stored in the registry ahead of need. A key outlives its rotation
// by 36 hours, so callers can still join while the registry accepts no writes.
const (
	keyUse      = "room-token"
	keyRotation = 12 * time.Hour
	keyLifetime = 48 * time.Hour
)

// Each kind of credential has its own key, derived with one of these labels. They
// are a wire format.
const (
	eventTicketLabel = "sluice: tickets for the events of a room"
	redirectLabel    = "sluice: passes between nodes"
	plainFileLabel   = "sluice: files of recordings"
	boundFileLabel   = "sluice: revocable files of recordings"
	fileNonceLabel   = "sluice: nonces of revocable files"
	waitingLabel     = "sluice: tickets for the waiting room"
	playlistLabel    = "sluice: HLS playlists"
)

// keyring holds the signing keys that all nodes share.
type keyring struct {
	registry        *cluster.Node
	tokens, tickets *auth.Issuer
	waiting         *auth.Issuer
	creating        chanlock.Mutex // held while a key is being stored
}

func newKeyring(registry *cluster.Node) *keyring {
	k := &keyring{registry: registry}
	k.tokens = k.issuer(func(secret []byte) []byte { return secret })
	k.tickets = k.issuer(func(secret []byte) []byte { return mac(secret, eventTicketLabel) })
	k.waiting = k.issuer(func(secret []byte) []byte { return mac(secret, waitingLabel) })
	return k
}

func (k *keyring) issuer(derive func(secret []byte) []byte) *auth.Issuer {
	return auth.NewIssuer(func() (keys []auth.Key) {
		for _, key := range k.list() {
			keys = append(keys, auth.Key{ID: key.ID, Secret: derive(key.Secret), Created: key.Created, Expires: key.Expires})
		}
		return keys
	})
}

// list returns the unexpired keys, oldest first.
func (k *keyring) list() []cluster.Key { return k.registry.Keys(keyUse) }

func (k *keyring) lasts(d time.Duration) bool {
	return slices.ContainsFunc(k.list(), func(key cluster.Key) bool { return time.Until(key.Expires) >= d })
}

// rotate stores a new key if one is due.
func (k *keyring) rotate(ctx context.Context) error { return k.ensure(ctx, keyLifetime-keyRotation) }

// ensure stores a new key unless one is valid for at least d.
func (k *keyring) ensure(ctx context.Context, d time.Duration) error {
	if k.lasts(d) { // do not wait for a rotation that is stuck on the disk
		return nil
	}
	k.creating.Lock()
	defer k.creating.Unlock()
	if k.lasts(d) {
		return nil
	}
	secret, now := make([]byte, 32), time.Now().UTC()
	_, _ = rand.Read(secret) // never fails
	key := cluster.Key{ID: rand.Text()[:10], Use: keyUse, Secret: secret, Created: now, Expires: now.Add(keyLifetime)}
	if err := k.registry.AddKey(ctx, key); err != nil {
		return fmt.Errorf("access: store a signing key: %w", err)
	}
	return nil
}

func mac(key []byte, text string) []byte {
	h := hmac.New(sha256.New, key)
	h.Write([]byte(text))
	return h.Sum(nil)
}
