package iceserver

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/internal/base/chanlock"
	"github.com/sluicemedia/sluice/turnsrv"
)

const (
	keyUse = "turn"
	// A key signs during the first half of its lifetime, so that no credential outlives it.
	keyLifetime = 2 * credentialLifetime
)

// keyring keeps the keys that sign TURN credentials in the registry.
type keyring struct {
	registry *cluster.Node
	mu       chanlock.Mutex // held while a key is added
}

// all returns the keys that verify credentials.
func (k *keyring) all() (keys []turnsrv.Key) {
	for _, key := range k.registry.Keys(keyUse) {
		keys = append(keys, turnsrv.Key{ID: key.ID, Secret: key.Secret})
	}
	return keys
}

// signing returns the newest key that has reached all nodes, or else the oldest.
func (k *keyring) signing(now time.Time) (_ turnsrv.Key, ok bool) {
	for i, key := range slices.Backward(k.registry.Keys(keyUse)) {
		if i == 0 || now.Sub(key.Created) >= access.KeyPropagation {
			return turnsrv.Key{ID: key.ID, Secret: key.Secret}, true
		}
	}
	return turnsrv.Key{}, false
}

// rotate adds a key unless an existing one can still sign.
func (k *keyring) rotate(ctx context.Context, now time.Time) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, key := range k.registry.Keys(keyUse) {
		if key.Expires.Sub(now) >= credentialLifetime+access.KeyPropagation {
			return nil
		}
	}
	secret := make([]byte, 32)
	_, _ = rand.Read(secret) // never fails
	key := cluster.Key{ID: rand.Text()[:10], Use: keyUse, Secret: secret, Created: now.UTC(), Expires: now.Add(keyLifetime).UTC()}
	if err := k.registry.AddKey(ctx, key); err != nil {
		return fmt.Errorf("add a TURN key: %w", err)
	}
	return nil
}
