package access

import (
	"context"
	"crypto/rand"
	"fmt"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/cluster"
)

// lifetimeUse marks the registry keys in which nodes announce a token lifetime above
// the default. Nodes of every release can store keys.
const lifetimeUse = "token-lifetime"

// RevocationLifetime returns how long a revocation must last to outlive the JWTs that
// it matches. It covers the other nodes, whose settings differ during a rollout.
func (a *Authority) RevocationLifetime() time.Duration {
	return max(auth.DefaultMaxLife, a.Policy.TokenLifetime, a.announcedLifetime(time.Now()))
}

// announcedLifetime returns the longest lifetime whose announcement lasts beyond a time.
func (a *Authority) announcedLifetime(at time.Time) (longest time.Duration) {
	for _, key := range a.registry.Keys(lifetimeUse) {
		if d, err := time.ParseDuration(string(key.Secret)); err == nil && key.Expires.After(at) {
			longest = max(longest, d)
		}
	}
	return longest
}

// announceLifetime stores this node's token lifetime on the schedule of signing keys.
func (a *Authority) announceLifetime(ctx context.Context) error {
	own, now := a.Policy.TokenLifetime, time.Now().UTC()
	if own <= max(auth.DefaultMaxLife, a.announcedLifetime(now.Add(keyLifetime-keyRotation))) {
		return nil
	}
	key := cluster.Key{ID: rand.Text()[:10], Use: lifetimeUse, Secret: []byte(own.String()), Created: now, Expires: now.Add(keyLifetime)}
	if err := a.registry.AddKey(ctx, key); err != nil {
		return fmt.Errorf("access: store the token lifetime: %w", err)
	}
	return nil
}
