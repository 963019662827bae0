package analytics

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/analytics/schema"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
)

// Identities says how identities appear in events.
type Identities string

// The values of --analytics-identities.
const (
	HashIdentities  Identities = "hash"
	PlainIdentities Identities = "plain"
	OmitIdentities  Identities = "omit"
)

const (
	keyName          = "analytics" // the ID and the use of the key in the registry
	keyRetryInterval = time.Second
)

// Registry holds the key that the nodes share. It is a *cluster.Node.
type Registry interface {
	Ready() <-chan struct{}
	Keys(use string) []cluster.Key
	AddKey(context.Context, cluster.Key) error
}

// sharedKey is a secret that is equal on all nodes and never changes.
type sharedKey struct {
	registry Registry
	secret   atomic.Pointer[[]byte]
}

// load returns the secret, or nil if no node has stored one yet.
func (k *sharedKey) load() []byte {
	if secret := k.secret.Load(); secret != nil {
		return *secret
	}
	keys := k.registry.Keys(keyName)
	if len(keys) == 0 {
		return nil
	}
	k.secret.Store(&keys[0].Secret)
	return keys[0].Secret
}

// store returns when the registry has a key, or ctx is done. The key's ID is fixed, so
// only the first of several nodes can add one.
func (k *sharedKey) store(ctx context.Context) {
	if k.load() != nil {
		return
	}
	select {
	case <-ctx.Done():
		return
	case <-k.registry.Ready():
	}
	key := cluster.Key{ID: keyName, Use: keyName, Secret: make([]byte, 32), Created: time.Now().UTC()}
	_, _ = rand.Read(key.Secret) // never fails
	for k.load() == nil {
		if k.registry.AddKey(ctx, key) == nil || k.load() != nil {
			return
		}
		select { // the registry logs why it accepts no writes
		case <-ctx.Done():
			return
		case <-time.After(keyRetryInterval):
		}
	}
}

// hash returns 128 bits of a keyed hash in hexadecimal, or "" while there is no key. The
// purpose separates the uses of the key, and is a stored format.
func (k *sharedKey) hash(purpose string, parts ...string) string {
	secret := k.load()
	if secret == nil {
		return ""
	}
	text := []byte(purpose)
	for _, part := range parts {
		text = append(append(text, 0), part...)
	}
	h := hmac.New(sha256.New, secret)
	h.Write(text)
	return hex.EncodeToString(h.Sum(nil)[:16])
}

// protect applies Config.Identities. In a call, publications are named after their
// publishers, and a viewer's node cannot tell such names from others. So every name but
// the default is treated as an identity.
func (c *Collector) protect(e *schema.Event) {
	e.Identity = c.protectName(e.Identity)
	if e.Publication != access.MainPublication {
		e.Publication = c.protectName(e.Publication)
	}
}

func (c *Collector) protectName(name string) string {
	switch {
	case name == "", c.cfg.Identities == PlainIdentities:
		return name
	case c.cfg.Identities == OmitIdentities:
		return ""
	}
	return c.key.hash("identity", name)
}
