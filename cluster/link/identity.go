package link

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/internal/base/bounded"
	"github.com/sluicemedia/sluice/internal/base/osfile"
)

// IdentityConfig selects the source of a node's certificate: a CA file with its private
// key, an externally issued certificate, or a join token. With none of them, the
// identity is that of [Plain].
type IdentityConfig struct {
	Node string // name of this node

	// CA is the file with the CA certificate. If it includes the private key, the node
	// issues its own certificates. Otherwise Cert and Key name an externally issued
	// one.
	CA, Cert, Key string

	// TokenFile holds a token from [Authority.Token]. The node requests a certificate
	// from one of Join and stores it in Dir.
	TokenFile string
	Join      []string // HOST:PORT of members
	Dir       string

	Log *slog.Logger

	wait     time.Duration // limits the wait for the first certificate; 0 selects joinTimeout
	lifetime time.Duration // of issued certificates; 0 selects the defaults
}

const (
	// localCertLifetime can be short, because the node issues these certificates
	// itself. Each is renewed after a third of its lifetime, which leaves a margin for
	// clock skew.
	localCertLifetime = 3 * clockSkew

	refreshInterval   = time.Second // between checks of the files
	refreshErrorDelay = 9 * time.Second
	refreshWait       = 100 * time.Millisecond // how long a new connection waits for a check
)

// Check returns an error if the settings conflict. It opens no files.
func (c *IdentityConfig) Check() error {
	switch {
	case c.TokenFile != "" && (c.CA != "" || c.Cert != "" || c.Key != ""):
		return errors.New("cluster-token-file: a node that joins with a token needs no cluster-ca, cluster-cert or cluster-key")
	case c.TokenFile != "" && len(c.Join) == 0:
		return errors.New("cluster-token-file: --join must name the members to request a certificate from")
	case (c.Cert == "") != (c.Key == ""):
		return errors.New("cluster-cert, cluster-key: both must be set")
	case c.Cert != "" && c.CA == "":
		return errors.New("cluster-cert: --cluster-ca must name the CA that signs the other nodes' certificates")
	}
	return nil
}

// CheckFiles returns the error that [LoadIdentity] would find in the files. It writes
// nothing and contacts no member.
func (c *IdentityConfig) CheckFiles() (err error) {
	switch {
	case c.TokenFile != "":
		if _, err := c.loadStored(); err == nil {
			return nil // the token is no longer needed
		}
		_, _, err = c.loadToken()
	case c.Cert != "":
		_, err = c.loadFiles()
	case c.CA != "":
		_, err = c.issueLocal()
	}
	return err
}

// Identity holds a node's name and certificate. It reloads its files when they change,
// and new connections use the new certificate.
type Identity struct {
	node  string
	log   *slog.Logger
	files []string                     // the files that load reads
	load  func() (*credentials, error) // nil in plaintext mode
	join  *IdentityConfig              // set if certificates are renewed through a member

	mu          sync.Mutex // guards the rest
	current     *credentials
	refreshing  chan struct{} // closed when the running refresh ends; nil if none runs
	lastRefresh time.Time
	stamp       string // of the files when they were last loaded
}

// Plain returns an identity without a certificate. Peers cannot verify its name, so it
// works only on loopback.
func Plain(node string) *Identity { return &Identity{node: node} }

// LoadIdentity loads or issues a node's certificate. With a join token, it waits up to
// a minute for a member to respond.
func LoadIdentity(cfg IdentityConfig) (*Identity, error) {
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	id := &Identity{node: cfg.Node, log: cfg.Log}
	err := cfg.Check()
	switch {
	case err != nil:
		return nil, err
	case cfg.TokenFile != "":
		id.join, id.files, id.load = &cfg, []string{cfg.storedPath()}, cfg.loadStored
		err = cfg.enroll()
	case cfg.Cert != "":
		id.files, id.load = []string{cfg.CA, cfg.Cert, cfg.Key}, cfg.loadFiles
	case cfg.CA != "":
		id.files, id.load = []string{cfg.CA}, cfg.issueLocal
	default:
		return id, nil
	}
	if err != nil {
		return nil, err
	}
	id.warnIfWorldReadable(id.files[len(id.files)-1]) // the last file holds the key
	id.stamp, id.lastRefresh = stampOf(id.files), time.Now()
	id.current, err = id.load()
	if err != nil {
		return nil, err
	}
	return id, nil
}

// Node returns the name of the node, which may be empty.
func (id *Identity) Node() string { return id.node }

// Cluster returns the name of the cluster, or "" in plaintext mode.
func (id *Identity) Cluster() string {
	if id.plain() {
		return ""
	}
	return id.credentials().cluster
}

func (id *Identity) plain() bool { return id.load == nil }

// credentials returns the credentials for a new connection. It reloads them if a file
// has changed or renewal is due. If that fails or the disk hangs, it returns the
// previous ones.
func (id *Identity) credentials() *credentials {
	id.mu.Lock()
	now := time.Now()
	if id.refreshing == nil && now.Sub(id.lastRefresh) >= refreshInterval {
		id.refreshing, id.lastRefresh = make(chan struct{}), now
		go id.refresh(id.refreshing) // waited for below, unless the disk hangs
	}
	current, refreshing, left := id.current, id.refreshing, refreshWait-now.Sub(id.lastRefresh)
	id.mu.Unlock()
	if refreshing == nil || left <= 0 {
		return current
	}
	select {
	case <-refreshing:
	case <-time.After(left):
	}
	id.mu.Lock()
	defer id.mu.Unlock()
	return id.current
}

// refresh reloads the credentials if a file has changed or renewal is due, then closes
// done.
func (id *Identity) refresh(done chan struct{}) {
	defer close(done)
	stamp := stampOf(id.files)
	id.mu.Lock()
	old, changed := id.current, stamp != id.stamp
	id.mu.Unlock()
	due := id.join == nil && !old.renewAt.IsZero() && time.Now().After(old.renewAt)
	var next *credentials
	var err error
	if changed || due {
		if next, err = id.load(); err != nil {
			id.log.Error("failed to reload the cluster certificate, keeping the old one", "valid_until", old.cert.Leaf.NotAfter, "err", err)
		} else {
			id.log.Info("loaded a new cluster certificate", "valid_until", next.cert.Leaf.NotAfter)
		}
	}
	id.mu.Lock()
	defer id.mu.Unlock()
	id.refreshing, id.lastRefresh = nil, time.Now()
	if changed || due {
		id.stamp = stamp
	}
	if next != nil {
		id.current = next
	}
	if err != nil {
		id.lastRefresh = id.lastRefresh.Add(refreshErrorDelay)
	}
}

// reload loads the credentials unconditionally.
func (id *Identity) reload() error {
	stamp := stampOf(id.files)
	next, err := id.load()
	if err != nil {
		return err
	}
	id.mu.Lock()
	defer id.mu.Unlock()
	id.current, id.stamp = next, stamp
	return nil
}

// issueLocal issues credentials with the CA key in c.CA.
func (c *IdentityConfig) issueLocal() (*credentials, error) {
	authority, err := ReadAuthority(c.CA)
	if errors.Is(err, ErrNoAuthorityKey) {
		return nil, fmt.Errorf("cluster-ca: %s has no private key: use the file that sluice cluster init created, or a certificate with --cluster-cert and --cluster-key", c.CA)
	}
	if err != nil {
		return nil, fmt.Errorf("cluster-ca: %w", err)
	}
	lifetime := c.lifetime
	if lifetime == 0 {
		lifetime = localCertLifetime
	}
	cert, err := authority.issueLocal(c.Node, lifetime)
	if err != nil {
		return nil, fmt.Errorf("cluster-ca: issue a certificate: %w", err)
	}
	creds, err := newCredentials(c.Node, cert, authority.trusted)
	if err != nil {
		return nil, fmt.Errorf("cluster-ca: %s: %w", c.CA, err)
	}
	creds.issuer, creds.renewAt = authority, time.Now().Add(lifetime/3)
	creds.issuedLifetime = joinedCertLifetime
	if c.lifetime != 0 {
		creds.issuedLifetime = c.lifetime
	}
	return creds, nil
}

// loadFiles loads an externally issued certificate.
func (c *IdentityConfig) loadFiles() (*credentials, error) {
	text, err := bounded.ReadPEM(c.CA)
	if err != nil {
		return nil, fmt.Errorf("cluster-ca: %w", err)
	}
	trusted, _, err := parsePEM(text)
	if err != nil {
		return nil, fmt.Errorf("cluster-ca: %s: %w", c.CA, err)
	}
	cert, err := bounded.LoadKeyPair(c.Cert, c.Key)
	if err != nil {
		return nil, fmt.Errorf("cluster-cert: %w", err)
	}
	loaded, err := newCredentials(c.Node, cert, trusted)
	if err != nil {
		return nil, fmt.Errorf("cluster-cert: %s: %w", c.Cert, err)
	}
	return loaded, nil
}

// warnIfWorldReadable logs a warning if all users can read a private key file.
func (id *Identity) warnIfWorldReadable(file string) {
	if info, err := os.Stat(file); err == nil && osfile.HasPermission(info, 0o004) {
		id.log.Warn("a cluster private key is world-readable; use mode 0600", "file", file)
	}
}

// stampOf returns a string that changes when the size or modification time of a file
// does.
func stampOf(files []string) string {
	var b strings.Builder
	for _, file := range files {
		info, err := os.Stat(file)
		if err != nil {
			b.WriteString("missing\n")
			continue
		}
		fmt.Fprintln(&b, info.ModTime().UnixNano(), info.Size())
	}
	return b.String()
}
