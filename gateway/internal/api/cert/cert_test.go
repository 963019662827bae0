package cert_test

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"math/big"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/sluicemedia/sluice/gateway/internal/api/cert"
	"github.com/sluicemedia/sluice/internal/test/testlog"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// memStore is an in-memory Store that several Keepers can share.
type memStore struct {
	mu      sync.Mutex // guards the fields below
	entries map[string]entry
	keepers []*cert.Keeper // notified of changes
	failing error
}

type entry struct {
	value []byte
	until time.Time
}

func newMemStore() *memStore { return &memStore{entries: map[string]entry{}} }

func (s *memStore) Get(name string) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	t := s.entries[name]
	if !t.until.IsZero() && time.Now().After(t.until) {
		return nil
	}
	return t.value
}

func (s *memStore) Put(_ context.Context, name string, value []byte, until time.Time) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.failing != nil {
		return s.failing
	}
	s.entries[name] = entry{value, until}
	for _, k := range s.keepers {
		k.Changed()
	}
	return nil
}

func (s *memStore) Add(ctx context.Context, name string, value []byte, until time.Time) (bool, error) {
	if s.Get(name) != nil {
		return false, nil
	}
	return true, s.Put(ctx, name, value, until)
}

func (s *memStore) Remove(_ context.Context, name string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.entries, name)
	return nil
}

// find returns an entry whose name has the given prefix.
func (s *memStore) find(name string) (entry, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for n, t := range s.entries {
		if strings.HasPrefix(n, name) {
			return t, true
		}
	}
	return entry{}, false
}

// removePrefix removes the entries whose names have the given prefix.
func (s *memStore) removePrefix(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.entries, func(n string, _ entry) bool { return strings.HasPrefix(n, name) })
}

func eventually(t *testing.T, what string, cond func() bool) {
	t.Helper()
	testwait.Within(t, 20*time.Second, what, cond)
}

// run runs a keeper until the test ends, or stop is called.
func run(t *testing.T, cfg cert.Config) (k *cert.Keeper, stop func()) {
	t.Helper()
	k = cert.New(cfg)
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		k.Run(ctx)
	}()
	stop = func() {
		cancel()
		<-done
	}
	t.Cleanup(stop)
	return k, stop
}

// newRefusingCA starts a CA that creates accounts and refuses all orders.
func newRefusingCA(t *testing.T, status int, kind string, retryAfter string) (directory string, roots *x509.CertPool, orders func() int) {
	t.Helper()
	var mu sync.Mutex
	count := 0
	var srv *httptest.Server
	srv = httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Replay-Nonce", fmt.Sprint(time.Now().UnixNano()))
		switch r.URL.Path {
		case "/":
			fmt.Fprintf(w, `{"newNonce":"%[1]s/nonce","newAccount":"%[1]s/account","newOrder":"%[1]s/order"}`, srv.URL)
		case "/nonce":
		case "/account":
			w.Header().Set("Location", srv.URL+"/me")
			w.WriteHeader(http.StatusCreated)
			_, _ = io.WriteString(w, `{"status":"valid"}`)
		case "/order":
			mu.Lock()
			count++
			mu.Unlock()
			if retryAfter != "" {
				w.Header().Set("Retry-After", retryAfter)
			}
			w.Header().Set("Content-Type", "application/problem+json")
			w.WriteHeader(status)
			fmt.Fprintf(w, `{"type":"urn:ietf:params:acme:error:%s","detail":"no"}`, kind)
		}
	}))
	t.Cleanup(srv.Close)
	roots = x509.NewCertPool()
	roots.AddCert(srv.Certificate())
	return srv.URL + "/", roots, func() int {
		mu.Lock()
		defer mu.Unlock()
		return count
	}
}

func TestRefusedOrderLogsRemedyAndBacksOff(t *testing.T) {
	for _, c := range []struct {
		kind, retryAfter string
		status           int
		remedy           string
		wait             time.Duration
	}{
		{"rateLimited", "7200", 429, "too many orders", 2 * time.Hour},
		{"rateLimited", "", 429, "too many orders", time.Minute},
		{"dns", "", 400, "create an A or AAAA record that points media.example.org to this node", time.Minute},
		{"connection", "", 400, "port 443 of media.example.org must reach --http", time.Minute},
		{"caa", "", 403, "a CAA record of media.example.org forbids this authority", time.Minute},
		{"rejectedIdentifier", "", 400, "use another name", time.Minute},
		{"externalAccountRequired", "", 403, "external account binding", time.Minute},
		{"invalidContact", "", 400, "correct --acme-email", time.Minute},
		{"malformed", "", 400, "see the error", time.Minute},
	} {
		t.Run(c.kind+c.retryAfter, func(t *testing.T) {
			t.Parallel()
			directory, roots, orders := newRefusingCA(t, c.status, c.kind, c.retryAfter)
			store, log := newMemStore(), &testlog.Buffer{}
			cfg := cert.Config{
				Domains: []string{"media.example.org"}, Directory: directory, Roots: roots, Node: "one", Store: store,
				Log: slog.New(slog.NewTextHandler(log, nil)),
			}
			begin := time.Now()
			first, stop := run(t, cfg)
			eventually(t, "a line with "+c.remedy, func() bool { return log.Contains(c.remedy) })
			lock, ok := store.find("turn ")
			if wait := lock.until.Sub(begin); !ok || wait < c.wait || wait > c.wait+20*time.Second {
				t.Errorf("the next try is after %s, want %s", wait, c.wait)
			}
			// Neither another node nor a store change triggers an order during the
			// backoff.
			cfg.Node = "two"
			_, stopSecond := run(t, cfg)
			first.Changed()
			stopSecond()
			if got := orders(); got != 1 {
				t.Errorf("%d orders, want 1", got)
			}
			// Retry ends the backoff, and so does a restart.
			first.Retry()
			eventually(t, "another order", func() bool { return orders() == 2 })
			stop()
			if _, backoffMarker := store.find("turn "); backoffMarker && c.status != http.StatusTooManyRequests { // a rate limit outlives the node
				t.Error("the order lock is still held after the node stopped")
			}
		})
	}
}

func TestUnreachableCAAndFailingStore(t *testing.T) {
	t.Parallel()
	store, log := newMemStore(), &testlog.Buffer{}
	cfg := cert.Config{
		Domains: []string{"media.example.org"}, Directory: "https://127.0.0.1:1/", Node: "one", Store: store, Log: slog.New(slog.NewTextHandler(log, nil)),
	}
	run(t, cfg)
	eventually(t, "a line that names the authority", func() bool { return log.Contains("the node must reach https://127.0.0.1:1/") })
	store = newMemStore()
	store.failing = errors.New("the disk is full")
	cfg.Store = store
	run(t, cfg)
	eventually(t, "a line about the disk", func() bool { return log.Contains("the disk is full") })
}

// selfSigned returns a key and a certificate in the store's format.
func selfSigned(t *testing.T, name string, until time.Time) []byte {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(time.Now().UnixNano()), NotBefore: time.Now().Add(-time.Hour), NotAfter: until, DNSNames: []string{name}}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	keyDER, err := x509.MarshalECPrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	return append(pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: keyDER}), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
}

// TestStoredCertificates checks that a certificate stored by another node is served
// without an order, and that an unusable one is ignored.
func TestStoredCertificates(t *testing.T) {
	t.Parallel()
	directory, roots, orders := newRefusingCA(t, 400, "dns", "")
	store := newMemStore()
	cfg := cert.Config{
		Domains: []string{"a.example.org", "b.example.org"}, Directory: directory, Roots: roots, Node: "one", Store: store, Log: slog.New(slog.DiscardHandler),
	}
	k, _ := run(t, cfg)
	store.mu.Lock()
	store.keepers = append(store.keepers, k)
	store.mu.Unlock()
	eventually(t, "orders", func() bool { return orders() == 2 })
	prefix := ""
	store.mu.Lock()
	for name := range store.entries {
		if rest, ok := strings.CutPrefix(name, "turn "); ok && strings.HasSuffix(name, "a.example.org") {
			prefix = strings.TrimSuffix(rest, "a.example.org") // the directory ID
		}
	}
	store.mu.Unlock()
	handshake := func(name string, protocols ...string) (*tls.Certificate, error) {
		return k.Certificate(&tls.ClientHelloInfo{ServerName: name, SupportedProtos: protocols})
	}
	put := func(domain string, value []byte) {
		if err := store.Put(t.Context(), "certificate "+prefix+domain, value, time.Time{}); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := handshake("a.example.org"); !errors.Is(err, cert.ErrNone) {
		t.Errorf("got %v, want %v", err, cert.ErrNone)
	}
	put("b.example.org", selfSigned(t, "other.example.org", time.Now().Add(90*24*time.Hour)))
	put("a.example.org", selfSigned(t, "a.example.org", time.Now().Add(90*24*time.Hour)))
	eventually(t, "the certificate of another node", func() bool {
		c, err := handshake("A.example.org.")
		return err == nil && c.Leaf.VerifyHostname("a.example.org") == nil
	})
	if c, err := handshake(""); err != nil || c.Leaf.DNSNames[0] != "a.example.org" {
		t.Errorf("without a server name: got %v, want the first domain's certificate", err)
	}
	if _, err := handshake("b.example.org"); !errors.Is(err, cert.ErrNone) {
		t.Errorf("got %v for a certificate with the wrong name, want ErrNone", err)
	}
	if _, err := handshake("c.example.org"); !errors.Is(err, cert.ErrNone) {
		t.Errorf("got %v for a foreign name, want %v", err, cert.ErrNone)
	}
	for name, want := range map[string]bool{"a.example.org": true, "b.example.org": false} {
		if until := k.Expiry()[name]; until.IsZero() == want {
			t.Errorf("%s: unexpected expiry %s", name, until)
		}
	}
	// An invalid entry does not replace the current certificate.
	put("a.example.org", []byte("-----BEGIN NONSENSE-----"))
	if _, err := handshake("a.example.org"); err != nil {
		t.Error(err)
	}
	// A challenge is answered only for a configured domain, and only while it is
	// pending.
	for _, name := range []string{"a.example.org", "c.example.org"} {
		if _, err := handshake(name, cert.ALPN); err == nil {
			t.Errorf("got a challenge certificate for %s, want none without a pending challenge", name)
		}
	}
	if err := store.Put(t.Context(), "token "+prefix+"a.example.org", []byte("a-token"), time.Time{}); err != nil {
		t.Fatal(err)
	}
	challenge, err := handshake("a.example.org", cert.ALPN)
	if err != nil {
		t.Fatal(err)
	}
	if leaf, err := x509.ParseCertificate(challenge.Certificate[0]); err != nil || leaf.VerifyHostname("a.example.org") != nil || len(leaf.UnhandledCriticalExtensions) != 1 {
		t.Errorf("got %v, want a certificate for the name with the acmeIdentifier extension", err)
	}
}

// TestHTTPChallenges checks that only GET requests with a well-formed token are
// answered.
func TestHTTPChallenges(t *testing.T) {
	t.Parallel()
	directory, roots, orders := newRefusingCA(t, 400, "dns", "")
	k, _ := run(t, cert.Config{
		Domains: []string{"a.example.org"}, Directory: directory, Roots: roots, Node: "one", Store: newMemStore(), Log: slog.New(slog.DiscardHandler),
	})
	eventually(t, "an account", func() bool { return orders() == 1 })
	h := k.Handler(http.NotFoundHandler())
	for _, c := range []struct {
		method, path string
		answered     bool
	}{
		{"GET", "/.well-known/acme-challenge/evaGxfADs6pSRb2LAv9IZf17Dt3juxGJ-PCt92wr-oA", true},
		{"POST", "/.well-known/acme-challenge/evaGxfADs6pSRb2LAv9IZf17Dt3juxGJ", false},
		{"GET", "/.well-known/acme-challenge/", false},
		{"GET", "/.well-known/acme-challenge/%3Cscript%3E", false},
		{"GET", "/.well-known/acme-challenge/" + strings.Repeat("a", 129), false},
		{"GET", "/healthz", false},
	} {
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), c.method, c.path, http.NoBody))
		token := strings.TrimPrefix(c.path, "/.well-known/acme-challenge/")
		if answered := w.Code == http.StatusOK && strings.HasPrefix(w.Body.String(), token+"."); answered != c.answered {
			t.Errorf("%s %s: got %d %q", c.method, c.path, w.Code, w.Body)
		}
	}
}

func TestCheck(t *testing.T) {
	for domain, want := range map[string]string{
		"media.example.org": "", "localhost": "", "xn--bcher-kva.example": "",
		"192.0.2.1": "is an address", "2001:db8::1": "is an address", "*.example.org": "wildcard", "": "host names", "Media.example.org": "lower case",
		"media_1.example.org": "not a host name", "-a.example.org": "not a host name", "a..b": "not a host name", "https://a.example.org": "not a host name",
		strings.Repeat("a", 64) + ".org": "not a host name", strings.Repeat("a.", 120) + "org": "host names",
	} {
		err := (&cert.Config{Domains: []string{domain}}).Check()
		if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%q: got %v, want %q", domain, err, want)
		}
	}
	if err := (&cert.Config{Directory: "http://ca.example.org/", Email: "invalid"}).Check(); err == nil || !strings.Contains(err.Error(), "https URL") || !strings.Contains(err.Error(), "mail") {
		t.Errorf("got %v, want both errors", err)
	}
}
