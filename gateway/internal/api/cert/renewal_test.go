package cert_test

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"log/slog"
	"math/big"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/api/cert"
)

const day = 24 * time.Hour

// reply is a response of the scripted authority.
type reply struct {
	status           int
	retryAfter, body string
}

func problem(status int, kind, retryAfter string) reply {
	return reply{status, retryAfter, `{"type":"urn:ietf:params:acme:error:` + kind + `"}`}
}

func window(start, end time.Duration, retryAfter string) reply {
	at := func(d time.Duration) string { return time.Now().Add(d).Format(time.RFC3339) }
	return reply{http.StatusOK, retryAfter, `{"suggestedWindow":{"start":"` + at(start) + `","end":"` + at(end) + `"}}`}
}

// scriptedKeeper is a keeper whose authority gives the responses that pebble cannot.
type scriptedKeeper struct {
	*cert.Keeper
	t     *testing.T
	store *memStore

	mu       sync.Mutex // guards the fields below
	polled   []string   // certificate IDs
	replaces []string   // of each order
}

// newScripted serves info as renewal information, or none if it is zero. It refuses
// orders with the given replies, and then as malformed.
func newScripted(t *testing.T, info reply, refusals ...reply) *scriptedKeeper {
	t.Helper()
	s := &scriptedKeeper{t: t, store: newMemStore()}
	srv := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.mu.Lock()
		defer s.mu.Unlock()
		base, out := "https://"+r.Host, reply{status: http.StatusOK, body: "{}"}
		switch id, polled := strings.CutPrefix(r.URL.Path, "/info/"); {
		case polled:
			out, s.polled = info, append(s.polled, id)
		case r.URL.Path == "/":
			out.body = fmt.Sprintf(`{"newNonce":"%[1]s/nonce","newAccount":"%[1]s/account","newOrder":"%[1]s/order"}`, base)
			if info.status != 0 {
				out.body = `{"renewalInfo":"` + base + `/info/",` + out.body[1:]
			}
		case r.URL.Path == "/order":
			out = problem(http.StatusBadRequest, "malformed", "")
			if len(s.replaces) < len(refusals) {
				out = refusals[len(s.replaces)]
			}
			s.replaces = append(s.replaces, replacesOf(t, r))
		}
		w.Header().Set("Replay-Nonce", rand.Text())
		w.Header().Set("Location", base+"/me")
		w.Header().Set("Retry-After", out.retryAfter)
		w.WriteHeader(out.status)
		fmt.Fprint(w, out.body)
	}))
	t.Cleanup(srv.Close)
	roots := x509.NewCertPool()
	roots.AddCert(srv.Certificate())
	s.Keeper = cert.New(cert.Config{Domains: []string{domain}, Directory: srv.URL + "/", Roots: roots, Node: "one", Store: s.store, Log: slog.New(slog.DiscardHandler)})
	return s
}

func replacesOf(t *testing.T, r *http.Request) string {
	t.Helper()
	var jws struct{ Payload string }
	var order struct{ Replaces string }
	err := json.NewDecoder(r.Body).Decode(&jws)
	if err == nil {
		err = json.NewDecoder(base64.NewDecoder(base64.RawURLEncoding, strings.NewReader(jws.Payload))).Decode(&order)
	}
	if err != nil {
		t.Errorf("read an order: %v", err)
	}
	return order.Replaces
}

// firstID identifies the certificate with serial 0x80, whose DER form has a leading zero.
const firstID = "AQID.AIA"

// install stores a certificate that was issued age ago, and returns that time.
func (s *scriptedKeeper) install(serial int64, age, life time.Duration) time.Time {
	s.t.Helper()
	public, private, _ := ed25519.GenerateKey(nil) // never fails
	issued := time.Now().Add(-age).Truncate(time.Second)
	template := &x509.Certificate{
		SerialNumber: big.NewInt(serial), AuthorityKeyId: []byte{1, 2, 3}, NotBefore: issued, NotAfter: issued.Add(life), DNSNames: []string{domain},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	key, keyErr := x509.MarshalPKCS8PrivateKey(private)
	if err != nil || keyErr != nil {
		s.t.Fatal(err, keyErr)
	}
	text := append(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
	if err := s.store.Put(s.t.Context(), s.StoreName(domain), text, time.Time{}); err != nil {
		s.t.Fatal(err)
	}
	return issued
}

func (s *scriptedKeeper) want(polled []string, replaces ...string) {
	s.t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.Equal(s.polled, polled) || !slices.Equal(s.replaces, replaces) {
		s.t.Errorf("got polls %q and orders that replace %q, want %q and %q", s.polled, s.replaces, polled, replaces)
	}
}

func TestRenewalSchedule(t *testing.T) {
	t.Parallel()
	for life, want := range map[time.Duration]time.Duration{day: day / 2, 160 * time.Hour: 80 * time.Hour, 10 * day: 160 * time.Hour, 90 * day: 60 * day} {
		s := newScripted(t, reply{})
		issued := s.install(0x80, 0, life)
		s.Round(t.Context())
		if got := s.Due(domain).Sub(issued); got != want {
			t.Errorf("lifetime %v: got renewal after %v, want %v", life, got, want)
		}
		s.want(nil)
	}
}

func TestRenewalInfo(t *testing.T) {
	for name, tc := range map[string]struct {
		info           reply
		from, to, poll time.Duration
	}{
		"usual window":  {window(59*day, 61*day, "21600"), 60 * day, 60 * day, 6 * time.Hour},
		"late window":   {window(80*day, 81*day, ""), 60 * day, 60 * day, 6 * time.Hour},
		"early window":  {window(2*day, 3*day, "1"), 2 * day, 3 * day, time.Minute},
		"empty window":  {window(-day, -2*day, ""), 60 * day, 60 * day, time.Hour},
		"no window":     {reply{200, "", `{}`}, 60 * day, 60 * day, time.Hour},
		"not JSON":      {reply{200, "", `<html>`}, 60 * day, 60 * day, time.Hour},
		"busy":          {problem(503, "serverInternal", "7200"), 60 * day, 60 * day, 2 * time.Hour},
		"busy for ever": {problem(503, "serverInternal", "99999999"), 60 * day, 60 * day, day},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newScripted(t, tc.info)
			began := s.install(0x80, 0, 90*day)
			s.Round(t.Context())
			s.Round(t.Context())
			s.want([]string{firstID})
			if due := s.Due(domain).Sub(began); due < tc.from-time.Hour || due > tc.to {
				t.Errorf("got renewal after %v, want %v to %v", due, tc.from, tc.to)
			}
			if next := s.NextPoll(domain); next.Before(began.Add(tc.poll)) || next.After(time.Now().Add(tc.poll)) {
				t.Errorf("got the next poll after %v, want %v", next.Sub(began), tc.poll)
			}
		})
	}
}

func TestOrderNamesTheReplacedCertificate(t *testing.T) {
	past := window(-2*time.Hour, -time.Hour, "")
	for name, tc := range map[string]struct {
		refusals []reply
		replaces []string
		wait     time.Duration
	}{
		"already replaced": {[]reply{problem(409, "alreadyReplaced", "")}, []string{firstID, ""}, time.Minute},
		"bad nonce":        {[]reply{problem(400, "badNonce", "")}, []string{firstID, firstID, ""}, time.Minute},
		"busy":             {[]reply{problem(503, "serverInternal", "7200")}, []string{firstID}, 2 * time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newScripted(t, past, tc.refusals...)
			s.install(0x80, 0, 90*day)
			wantWait(t, s.Keeper, s.store, tc.wait)
			s.Round(t.Context())
			s.want([]string{firstID}, tc.replaces...)
		})
	}
}

// TestBackoffEndsBeforeExpiry also covers an authority without renewal information.
func TestBackoffEndsBeforeExpiry(t *testing.T) {
	t.Parallel()
	s := newScripted(t, reply{})
	s.install(0x80, 21*time.Hour, day)
	for _, want := range []time.Duration{time.Minute, 5 * time.Minute, 20 * time.Minute, time.Hour, time.Hour} {
		s.Retry()
		wantWait(t, s.Keeper, s.store, want)
	}
	s.want(nil, "", "", "", "", "")
}

func TestEndlessEarlyRenewalIsSlowed(t *testing.T) {
	t.Parallel()
	s := newScripted(t, window(-2*time.Hour, -time.Hour, ""))
	s.install(0x80, 0, 90*day)
	s.Round(t.Context())
	for i, want := range []time.Duration{time.Minute, 5 * time.Minute, 20 * time.Minute} {
		began := s.install(int64(i+1), 0, 90*day)
		s.Round(t.Context())
		if due := s.Due(domain); due.Before(began.Add(want)) || due.After(time.Now().Add(want)) {
			t.Errorf("replacement %d: got renewal after %v, want %v", i+1, due.Sub(began), want)
		}
	}
}
