// Package cert obtains and renews certificates with ACME (RFC 8555).
//
// The account key, the certificates and the pending challenges are kept in a [Store],
// which survives restarts and is shared between nodes. Any node can therefore answer a
// challenge, even behind a load balancer. Only one node at a time places an order for a
// domain; the others load the certificate from the store.
//
// All work is done on the goroutine that calls [Keeper.Run]. TLS handshakes read its
// results and never wait for it.
package cert

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/crypto/acme"
)

// LetsEncrypt is the default ACME directory URL.
const LetsEncrypt = acme.LetsEncryptURL

// ALPN is the protocol name of the TLS-ALPN-01 challenge (RFC 8737).
const ALPN = acme.ALPNProto

// Config configures a Keeper.
type Config struct {
	Domains   []string       // each gets its own certificate
	Email     string         // contact address of the account; may be empty
	Directory string         // ACME directory URL; empty means LetsEncrypt
	Roots     *x509.CertPool // roots that verify the directory's certificate; nil means the system's
	Plain     bool           // whether HTTP-01 challenges can be answered too
	Node      string         // unique name of this node
	Store     Store
	Log       *slog.Logger
}

// Store is a key-value store shared by all nodes that serve the same domains.
type Store interface {
	// Get returns the value stored under name, or nil if it is missing or expired.
	Get(name string) []byte
	// Put stores a value that expires at until. The zero time means never.
	Put(ctx context.Context, name string, text []byte, until time.Time) error
	// Add is like Put, but stores nothing and returns false if name has a value. Of
	// several concurrent callers, only one succeeds.
	Add(ctx context.Context, name string, text []byte, until time.Time) (bool, error)
	// Remove deletes the value stored under name, if any.
	Remove(ctx context.Context, name string) error
}

// Kinds of store entries. All but the account exist once per domain.
const (
	kindAccount     = "account"     // account key
	kindCertificate = "certificate" // private key and chain in PEM
	kindToken       = "token"       // token of the pending challenge
	kindLock        = "turn"        // held by the node that is ordering, or during a backoff
	kindFailures    = "failures"    // number of consecutive failed orders
)

const (
	orderTimeout    = 5 * time.Minute
	recheckInterval = time.Minute // finds changes by other nodes if Changed is not called
	minPause        = time.Second
)

// Keeper obtains, renews and serves the certificates of one node.
type Keeper struct {
	cfg         Config
	directoryID string        // hash of the directory URL; keeps the entries of different CAs apart
	wake        chan struct{} // coalesces calls of Changed
	retry       atomic.Bool   // set by Retry

	certs atomic.Pointer[map[string]*tls.Certificate] // by domain

	// The fields below are used only by the goroutine of Run.
	client   *acme.Client
	renewals map[string]renewal // by domain
}

// New returns a Keeper with the certificates that are already in the store.
func New(cfg Config) *Keeper {
	if cfg.Directory == "" {
		cfg.Directory = LetsEncrypt
	}
	directoryID := sha256.Sum256([]byte(cfg.Directory))
	k := &Keeper{directoryID: hex.EncodeToString(directoryID[:4]), cfg: cfg, wake: make(chan struct{}, 1), renewals: map[string]renewal{}}
	k.certs.Store(&map[string]*tls.Certificate{})
	k.load(time.Now())
	return k
}

// Changed notifies the Keeper that the store has changed. It does not block.
func (k *Keeper) Changed() {
	select {
	case k.wake <- struct{}{}:
	default:
	}
}

// Retry ends every wait, including one that the authority set, and checks for early
// renewal. Call it only at an operator's request.
func (k *Keeper) Retry() {
	k.retry.Store(true)
	k.Changed()
}

// Run obtains and renews certificates until ctx is done.
func (k *Keeper) Run(ctx context.Context) {
	k.release(ctx, k.cfg.Node) // locks left by a previous run
	defer k.release(ctx, k.cfg.Node)
	k.logWaits()
	for {
		pause := k.runOnce(ctx)
		timer := time.NewTimer(pause)
		select {
		case <-ctx.Done():
			timer.Stop()
			return
		case <-k.wake:
			timer.Stop()
		case <-timer.C:
		}
	}
}

// release removes the order locks of a holder, so that any node may order at once. The
// holder is a node name, or backoffMarker for all locks held after a failure.
func (k *Keeper) release(ctx context.Context, holder string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	for _, domain := range k.cfg.Domains {
		if !slices.Contains(strings.Fields(string(k.get(kindLock, domain))), holder) {
			continue
		}
		if err := k.cfg.Store.Remove(ctx, k.storeKey(kindLock, domain)); err != nil {
			k.cfg.Log.Debug("order lock not released: it will expire", "domain", domain, "err", err)
		}
	}
}

// storeKey returns the name of an entry in the store.
func (k *Keeper) storeKey(kind, domain string) string {
	return kind + " " + k.directoryID + " " + domain
}

func (k *Keeper) get(kind, domain string) []byte { return k.cfg.Store.Get(k.storeKey(kind, domain)) }

// runOnce orders the certificates that are due and returns the time until the next run.
func (k *Keeper) runOnce(ctx context.Context) time.Duration {
	if k.retry.Swap(false) {
		k.release(ctx, backoffMarker)
		clear(k.renewals)
	}
	pause := recheckInterval
	for _, domain := range k.cfg.Domains {
		k.load(time.Now())
		k.pollRenewal(ctx, domain)
		due := k.due(domain)
		if wait := time.Until(due); wait > 0 {
			pause = min(pause, wait)
			continue
		}
		if err := k.order(ctx, domain); err != nil && ctx.Err() == nil {
			k.handleFailure(ctx, domain, err)
		}
		k.load(time.Now())
		if wait := time.Until(k.due(domain)); wait > 0 {
			pause = min(pause, wait)
		}
	}
	return max(pause, minPause)
}

// load reads the certificates from the store. It ignores an unusable certificate and
// keeps the previous one until that expires.
func (k *Keeper) load(now time.Time) {
	before := *k.certs.Load()
	certs := make(map[string]*tls.Certificate, len(k.cfg.Domains))
	for _, domain := range k.cfg.Domains {
		old := before[domain]
		if text := k.get(kindCertificate, domain); text != nil {
			c, err := tls.X509KeyPair(text, text)
			if err == nil {
				err = c.Leaf.VerifyHostname(domain)
			}
			switch {
			case err != nil:
				k.cfg.Log.Warn("stored certificate cannot be used: another one will be ordered", "domain", domain, "err", err)
			case old == nil || !c.Leaf.Equal(old.Leaf):
				old = &c
			}
		}
		if old != nil && now.Before(old.Leaf.NotAfter) {
			certs[domain] = old
		}
	}
	k.certs.Store(&certs)
}

// ErrNone is returned for a handshake whose server name has no certificate.
var ErrNone = errors.New("there is no certificate for this name yet")

// Certificate returns the certificate for a handshake without blocking. A client that
// sends no server name gets the certificate of the first domain.
func (k *Keeper) Certificate(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	name := strings.ToLower(strings.TrimSuffix(hello.ServerName, "."))
	if slices.Equal(hello.SupportedProtos, []string{ALPN}) {
		return k.challengeCertificate(name)
	}
	if name == "" {
		name = k.cfg.Domains[0]
	}
	if c := (*k.certs.Load())[name]; c != nil {
		return c, nil
	}
	return nil, fmt.Errorf("%q: %w", name, ErrNone)
}

// Expiry returns the expiry time of each domain's certificate, or the zero time for a
// domain that has none.
func (k *Keeper) Expiry() map[string]time.Time {
	certs, all := *k.certs.Load(), map[string]time.Time{}
	for _, domain := range k.cfg.Domains {
		all[domain] = time.Time{}
		if c := certs[domain]; c != nil {
			all[domain] = c.Leaf.NotAfter
		}
	}
	return all
}

// Check validates the domains, the directory URL and the email address.
func (c *Config) Check() error {
	var errs []error
	for _, domain := range c.Domains {
		if err := checkDomain(domain); err != nil {
			errs = append(errs, err)
		}
	}
	if u, err := url.Parse(c.Directory); c.Directory != "" && (err != nil || u.Scheme != "https" || u.Host == "") {
		errs = append(errs, fmt.Errorf("%q is not an https URL of an ACME directory", c.Directory))
	}
	if c.Email != "" && strings.Count(c.Email, "@") != 1 {
		errs = append(errs, fmt.Errorf("%q is not an email address", c.Email))
	}
	return errors.Join(errs...)
}
