package listener

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/api/cert"
	"github.com/sluicemedia/sluice/gateway/internal/node/metrics"
)

// Certificates selects the certificate for a TLS handshake: one from ACME if it matches
// the requested name, and otherwise the operator's.
type Certificates struct {
	registry *cluster.Node
	file     func() *tls.Certificate
	acme     *cert.Keeper // nil without ACME
}

// NewCertificates returns a Certificates. file returns the operator's current
// certificate, or nil. ACME is used if acme has domains; its Store is the registry.
func NewCertificates(file func() *tls.Certificate, acme cert.Config, registry *cluster.Node) *Certificates {
	c := &Certificates{registry: registry, file: file}
	if len(acme.Domains) > 0 {
		acme.Store = registryStore{registry}
		c.acme = cert.New(acme)
	}
	return c
}

// Run obtains and renews ACME certificates until ctx is done.
func (c *Certificates) Run(ctx context.Context) {
	if c.acme == nil {
		return
	}
	select {
	case <-c.registry.Ready():
		c.acme.Run(ctx)
	case <-ctx.Done():
	}
}

// Retry repeats a failed ACME order without waiting for its backoff.
func (c *Certificates) Retry() {
	if c.acme != nil {
		c.acme.Retry()
	}
}

// Apply receives a registry change, which may be a certificate that another node has
// obtained. It does not block.
func (c *Certificates) Apply(change cluster.Change) {
	if c.acme != nil && change.Kind == cluster.KeyAdded && strings.HasPrefix(change.Key.Use, keyPrefix) {
		c.acme.Changed()
	}
}

func (c *Certificates) tlsConfig() *tls.Config {
	cfg := &tls.Config{MinVersion: tls.VersionTLS12, GetCertificate: c.get}
	if c.acme != nil {
		cfg.NextProtos = []string{cert.ALPN}
	}
	return cfg
}

func (c *Certificates) get(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	file := c.file()
	if c.acme == nil {
		return file, nil
	}
	issued, err := c.acme.Certificate(hello)
	if err != nil && file != nil {
		return file, nil
	}
	return issued, err
}

// Collect is a metrics.Source.
func (c *Certificates) Collect(out metrics.Sink) {
	expiry, lifetime := map[string]int64{}, map[string]float64{}
	add := func(name string, leaf *x509.Certificate) {
		expiry[name], lifetime[name] = leaf.NotAfter.Unix(), leaf.NotAfter.Sub(leaf.NotBefore).Seconds()
	}
	if c.acme != nil {
		for name := range c.acme.Expiry() {
			expiry[name] = 0
			if issued, err := c.acme.Certificate(&tls.ClientHelloInfo{ServerName: name}); err == nil {
				add(name, issued.Leaf)
			}
		}
	}
	if file := c.file(); file != nil {
		add("", file.Leaf)
	}
	metrics.GaugeBy(out, "sluice_certificate_expiry_seconds",
		"Expiry of the certificate for a name, as Unix time; 0 if there is none yet. The name is empty for --tls-cert.", "name", expiry)
	metrics.GaugeBy(out, "sluice_certificate_lifetime_seconds", "Length of the validity period of the certificate for a name.", "name", lifetime)
}

// keyPrefix begins the ID and the use of each ACME item among the registry's keys.
const keyPrefix = "acme "

// registryStore implements cert.Store with the registry, so that all nodes share the
// certificates that one has obtained.
type registryStore struct{ registry *cluster.Node }

func (s registryStore) Get(name string) []byte {
	keys := s.registry.Keys(keyPrefix + name)
	if len(keys) == 0 {
		return nil
	}
	return keys[0].Secret
}

func (s registryStore) Add(ctx context.Context, name string, text []byte, until time.Time) (bool, error) {
	key := cluster.Key{ID: keyPrefix + name, Use: keyPrefix + name, Secret: text, Created: time.Now().UTC(), Expires: until.UTC()}
	err := s.registry.AddKey(ctx, key)
	if errors.Is(err, cluster.ErrExists) && s.Get(name) == nil { // expired, but not removed yet
		if err = s.Remove(ctx, name); err == nil {
			err = s.registry.AddKey(ctx, key)
		}
	}
	if errors.Is(err, cluster.ErrExists) {
		return false, nil
	}
	return err == nil, err
}

func (s registryStore) Put(ctx context.Context, name string, text []byte, until time.Time) error {
	if err := s.Remove(ctx, name); err != nil {
		return err
	}
	added, err := s.Add(ctx, name, text, until)
	if err == nil && !added {
		err = fmt.Errorf("store %s: %w", name, cluster.ErrConflict)
	}
	return err
}

func (s registryStore) Remove(ctx context.Context, name string) error {
	err := s.registry.RemoveKey(ctx, keyPrefix+name)
	if errors.Is(err, cluster.ErrNotFound) {
		return nil
	}
	return err
}
