package auth

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// Timing of key set fetches.
const (
	jwksTimeout            = 5 * time.Second
	jwksMaxAge             = 24 * time.Hour   // how long keys stay in use while fetches fail
	jwksUnknownKIDInterval = 30 * time.Second // minimum time between fetches caused by an unknown kid
	jwksRefresh            = 10 * time.Minute // unless Cache-Control says otherwise
	jwksRefreshMin         = time.Minute
	jwksRefreshMax         = time.Hour
	jwksRetryMin           = time.Second
	jwksRetryMax           = time.Minute
)

// JWKSConfig configures a JWKS.
type JWKSConfig struct {
	URL       string // https, or http to a loopback address
	Policy    Policy
	Transport http.RoundTripper // nil connects directly and trusts the system's CAs
	Log       *slog.Logger      // nil discards the log
	OnChange  func()            // unless nil, it is called after a fetch has changed the keys
}

// JWKS verifies JWTs with the keys of a JSON Web Key Set at a URL. It fetches the keys
// at startup, refreshes them periodically, and fetches them again when a token names an
// unknown key, but at most once in 30 s. It keeps using them for a day while the URL is
// unreachable.
type JWKS struct {
	cfg           JWKSConfig
	url           *url.URL
	client        *http.Client
	log           *slog.Logger
	stop          context.CancelFunc
	done          chan struct{} // closed when run has returned
	fetchRequests chan struct{} // holds a request for a fetch that has not started

	// mu guards the remaining fields.
	mu         sync.Mutex
	keys       []jwk
	keysExpire time.Time     // when keys expire
	lastFetch  time.Time     // when the last fetch started
	pending    chan struct{} // closed when the running or requested fetch ends; nil if there is none
	closed     bool

	fetches, failures uint64
}

// NewJWKS starts fetching the keys in the background, until Close is called or ctx is
// done.
func NewJWKS(ctx context.Context, cfg JWKSConfig) (*JWKS, error) {
	u, err := checkURL(cfg.URL)
	if err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(ctx)
	j := &JWKS{
		cfg: cfg, url: u, client: newClient(cfg.Transport, jwksTimeout), log: loggerOrDiscard(cfg.Log), stop: stop,
		done: make(chan struct{}), fetchRequests: make(chan struct{}, 1), pending: make(chan struct{}),
	}
	go j.run(ctx)
	return j, nil
}

func loggerOrDiscard(log *slog.Logger) *slog.Logger {
	if log == nil {
		return slog.New(slog.DiscardHandler)
	}
	return log
}

// Close stops fetching and waits for a running fetch. The cached keys stay in use.
func (j *JWKS) Close() error {
	j.stop()
	<-j.done
	j.client.CloseIdleConnections()
	return nil
}

// Verify returns the grants of a JWT signed by one of the keys. If the key is unknown,
// it waits for a fetch that may bring it.
func (j *JWKS) Verify(ctx context.Context, token string) (Grants, error) {
	grants, err := verifyJWT(token, &j.cfg.Policy, func(kid, alg string) ([]key, error) {
		if alg == hs256 {
			return nil, ErrInvalid // a public key set holds no secrets
		}
		return j.find(ctx, kid, alg)
	})
	grants.Signer.OfSet = err == nil
	return grants, err
}

// Await waits for a fetch if the signer's key is from the set but unknown here, as Verify does for
// an unknown kid. Another node may have fetched a newer set. A nil JWKS does nothing.
func (j *JWKS) Await(ctx context.Context, s Signer) {
	if j == nil || !s.OfSet || j.Trusts(s) {
		return
	}
	j.mu.Lock()
	pending := j.requestFetch()
	j.mu.Unlock()
	if pending == nil {
		return
	}
	select {
	case <-pending:
	case <-ctx.Done():
	}
}

func (j *JWKS) find(ctx context.Context, kid, alg string) ([]key, error) {
	keys, pending, err := j.lookup(kid, alg)
	if pending == nil {
		return keys, err
	}
	select {
	case <-pending:
		keys, _, err = j.lookup(kid, alg)
		return keys, err
	case <-ctx.Done():
		return nil, fmt.Errorf("%w: %w", ErrUnavailable, ctx.Err())
	}
}

// lookup returns the keys that match kid and alg. If kid is unknown and a fetch is
// running or can be requested, it also returns a channel that is closed when that fetch
// ends.
func (j *JWKS) lookup(kid, alg string) (matching []key, pending <-chan struct{}, err error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	kidKnown := false
	j.dropExpired()
	for _, k := range j.keys {
		if k.kid != kid && kid != "" { // a token without a kid matches any key
			continue
		}
		kidKnown = true
		if k.alg == alg {
			matching = append(matching, k.key)
		}
	}
	if kidKnown {
		return matching, nil, nil
	}
	pending = j.requestFetch()
	if len(j.keys) == 0 {
		return nil, pending, ErrUnavailable
	}
	return nil, pending, ErrInvalid
}

// requestFetch returns a channel that is closed when the running or requested fetch ends. It is nil
// if the last fetch was too recent for another. j.mu must be held.
func (j *JWKS) requestFetch() <-chan struct{} {
	isDue := !j.closed && time.Since(j.lastFetch) >= jwksUnknownKIDInterval
	if j.pending == nil && isDue {
		j.pending = make(chan struct{})
		j.fetchRequests <- struct{}{} // never blocks: beginFetch has drained the channel
	}
	return j.pending
}

// dropExpired discards the keys if they have expired. j.mu must be held.
func (j *JWKS) dropExpired() {
	if !time.Now().Before(j.keysExpire) {
		j.keys = nil
	}
}

func (j *JWKS) run(ctx context.Context) {
	defer close(j.done)
	defer j.endFetch(true)
	for failures := 0; ; {
		j.beginFetch()
		keys, wait, err := j.fetch(ctx)
		switch {
		case ctx.Err() != nil:
			return
		case err != nil:
			wait = min(jwksRetryMin<<min(failures, 10), jwksRetryMax)
			failures++
			j.countFailure()
			j.log.Warn("failed to fetch the key set", "host", j.url.Host, "again_in", wait.String(), "err", err)
		default:
			failures = 0
			j.install(keys)
		}
		j.endFetch(false)
		timer := time.NewTimer(wait)
		select {
		case <-timer.C:
		case <-j.fetchRequests:
		case <-ctx.Done():
		}
		timer.Stop()
	}
}

// beginFetch marks a fetch as running, so that lookup requests no other.
func (j *JWKS) beginFetch() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.lastFetch = time.Now()
	j.fetches++
	if j.pending == nil {
		j.pending = make(chan struct{})
	}
	select {
	case <-j.fetchRequests: // requested while the timer fired
	default:
	}
}

func (j *JWKS) endFetch(closed bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.pending != nil {
		close(j.pending)
	}
	j.pending, j.closed = nil, closed
}

func (j *JWKS) countFailure() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.failures++
}

func (j *JWKS) install(keys []jwk) {
	j.mu.Lock()
	first := len(j.keys) == 0
	changed := !slices.EqualFunc(j.keys, keys, func(a, b jwk) bool { return a.fingerprint == b.fingerprint })
	j.keys, j.keysExpire = keys, time.Now().Add(jwksMaxAge)
	j.mu.Unlock()
	if first {
		j.log.Info("keys fetched", "host", j.url.Host, "keys", len(keys))
	}
	if changed && j.cfg.OnChange != nil {
		j.cfg.OnChange()
	}
}

// fetch returns the keys and the time until the next refresh.
func (j *JWKS) fetch(ctx context.Context) ([]jwk, time.Duration, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, j.url.String(), http.NoBody)
	if err != nil {
		return nil, 0, withoutURL(err)
	}
	req.Header.Set("Accept", "application/jwk-set+json, application/json")
	req.Header.Set("User-Agent", "sluice")
	resp, err := j.client.Do(req)
	if err != nil {
		return nil, 0, withoutURL(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, 0, fmt.Errorf("unexpected status %d", resp.StatusCode)
	}
	body, err := readBody(resp, maxJWKSet)
	if err != nil {
		return nil, 0, err
	}
	keys, err := parseJWKSet(body)
	return keys, freshFor(resp.Header), err
}

// freshFor returns the freshness lifetime of a response (RFC 9111 section 5.2.2),
// clamped so that the key set is refreshed neither constantly nor never.
func freshFor(h http.Header) time.Duration {
	for directive := range strings.SplitSeq(strings.ToLower(strings.Join(h.Values("Cache-Control"), ",")), ",") {
		name, value, _ := strings.Cut(strings.TrimSpace(directive), "=")
		switch name {
		case "no-store", "no-cache":
			return jwksRefreshMin
		case "max-age":
			seconds, err := strconv.ParseUint(strings.Trim(value, `"`), 10, 31)
			if err != nil {
				return jwksRefreshMin
			}
			return min(max(time.Duration(seconds)*time.Second, jwksRefreshMin), jwksRefreshMax)
		}
	}
	return jwksRefresh
}
