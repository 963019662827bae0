//go:build e2e

package access_test

import (
	"crypto/ed25519"
	"encoding/base64"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/golang-jwt/jwt/v5"
	standardwebhooks "github.com/standard-webhooks/standard-webhooks/libraries/go"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// keyServer serves a JWKS with one public key, which can be rotated.
type keyServer struct {
	*httptest.Server
	mu      sync.Mutex
	kid     string
	private ed25519.PrivateKey
	fetched int
}

func newKeyServer(t *testing.T) *keyServer {
	t.Helper()
	s := &keyServer{}
	s.rotate(t, "one")
	s.Server = sim.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.fetched++
		public, _ := s.private.Public().(ed25519.PublicKey)
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(map[string]any{"keys": []any{map[string]string{ // the node may be gone
			"kty": "OKP", "crv": "Ed25519", "alg": "EdDSA", "use": "sig", "kid": s.kid, "x": base64.RawURLEncoding.EncodeToString(public),
		}}})
	}))
	t.Cleanup(s.Close)
	return s
}

func (s *keyServer) rotate(t *testing.T, kid string) {
	t.Helper()
	_, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.kid, s.private = kid, private
}

func (s *keyServer) sign(t *testing.T, claims jwt.MapClaims) string {
	t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, ok := claims["iss"]; !ok {
		claims["iss"] = keyIssuer
	}
	token := jwt.NewWithClaims(jwt.SigningMethodEdDSA, claims)
	token.Header["kid"] = s.kid
	text, err := token.SignedString(s.private)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// keyIssuer is the iss of the tokens that a keyServer signs.
const keyIssuer = "https://idp.example/"

// TestJWKS checks that a node verifies JWTs with keys from a URL.
func TestJWKS(t *testing.T) {
	t.Parallel()
	keys := newKeyServer(t)
	n := fixture.Start(t, func(c *gateway.Config) {
		c.AuthJWKS, c.AuthIssuer, c.AuthAudience = keys.URL+"/keys", keyIssuer, "sluice"
	})
	status := func(token string) fixture.Response { return n.Do(t, "GET", "/v1/rooms", fixture.BearerOf(token), "") }
	good := keys.sign(t, fixture.ClaimsFor("admin", "aud", "sluice"))
	if resp := status(good); resp.StatusCode != http.StatusOK {
		t.Errorf("got %d %s, want 200", resp.StatusCode, resp.Body)
	}
	for name, token := range map[string]string{
		"another audience":  keys.sign(t, fixture.ClaimsFor("admin", "aud", "another-app")),
		"another issuer":    keys.sign(t, fixture.ClaimsFor("admin", "aud", "sluice", "iss", "https://other.example/")),
		"no audience":       keys.sign(t, fixture.ClaimsFor("admin")),
		"a shared secret":   fixture.Sign(t, fixture.ClaimsFor("admin", "aud", "sluice")),
		"another signature": good[:len(good)-8] + "AAAAAAAA",
	} {
		if resp := status(token); resp.StatusCode != http.StatusUnauthorized {
			t.Errorf("%s: got %d %s, want 401", name, resp.StatusCode, resp.Body)
		}
	}
	// Tokens with unknown key IDs must not trigger a fetch each.
	for range 50 {
		forged := keys.sign(t, fixture.ClaimsFor("admin", "aud", "sluice"))
		head := base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"EdDSA","kid":"` + forged[len(forged)-10:] + `"}`))
		_, rest, _ := strings.Cut(forged, ".")
		if resp := status(head + "." + rest); resp.StatusCode != http.StatusUnauthorized && resp.StatusCode != http.StatusServiceUnavailable {
			t.Fatalf("an unknown kid: got %d %s", resp.StatusCode, resp.Body)
		}
	}
	n.WantMetrics(t, "sluice_auth_jwks_failures_total 0", "sluice_auth_jwks_keys 1")
	n.WantNoMetric(t, "sluice_auth_webhook_")
	keys.mu.Lock()
	defer keys.mu.Unlock()
	if keys.fetched > 2 {
		t.Errorf("the keys were fetched %d times, want once at startup and at most once for unknown IDs", keys.fetched)
	}
}

// authService is an authorization webhook that verifies request signatures and accepts
// tokens that start with "known-".
type authService struct {
	*httptest.Server
	mu       sync.Mutex
	secret   string
	requests int
}

func newAuthService(t *testing.T) *authService {
	t.Helper()
	s := &authService{secret: fixture.HookSecret}
	s.Server = sim.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			return
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		s.requests++
		verifier, err := standardwebhooks.NewWebhook(s.secret)
		if err == nil {
			err = verifier.Verify(body, r.Header)
		}
		switch {
		case err != nil:
			w.WriteHeader(http.StatusInternalServerError) // the node sees this as an outage
		case strings.Contains(string(body), `"token":"known-`):
			_, _ = w.Write([]byte(`{"identity":"ann","rooms":["demo"],"can":["admin"]}`)) // the node may be gone
		default:
			w.WriteHeader(http.StatusForbidden)
		}
	}))
	t.Cleanup(s.Close)
	return s
}

// TestAuthWebhook verifies tokens through a webhook whose secret is rotated while the
// node runs.
func TestAuthWebhook(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		service := newAuthService(t)
		file := filepath.Join(t.TempDir(), "secrets")
		write := func(text string) {
			t.Helper()
			if err := os.WriteFile(file, []byte(text+"\n"), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		write(fixture.HookSecret)
		cfg := fixture.LoopbackConfig(t)
		cfg.AuthWebhook, cfg.AuthWebhookSecretFile = service.URL, file
		running, log, hangup, _ := fixture.StartReloadable(t, cfg)
		n := fixture.AsNode(running)
		want := func(name, token string, status int) {
			t.Helper()
			if resp := n.Do(t, "GET", "/v1/rooms", fixture.BearerOf(token), ""); resp.StatusCode != status {
				t.Errorf("%s: got %d %s, want %d", name, resp.StatusCode, resp.Body, status)
			}
		}
		for range 5 {
			want("a known token", "known-1", http.StatusOK)
		}
		want("an unknown one", "unknown-1", http.StatusUnauthorized)
		want("none", "", http.StatusUnauthorized)
		service.mu.Lock()
		requests := service.requests
		service.mu.Unlock()
		if requests != 2 {
			t.Errorf("got %d webhook requests for two tokens, want 2", requests)
		}
		write("too short")
		hangup <- syscall.SIGHUP
		testwait.Eventually(t, "the invalid file is refused", func() bool { return log.Count("configuration not reloaded") == 1 })
		want("with the old secret", "known-2", http.StatusOK)
		write(fixture.OtherSecret + "\n" + fixture.HookSecret)
		hangup <- syscall.SIGHUP
		testwait.Eventually(t, "the secrets are reloaded", func() bool { return log.Count("configuration reloaded") >= 1 })
		service.mu.Lock()
		service.secret = fixture.OtherSecret
		service.mu.Unlock()
		want("with the new secret", "known-3", http.StatusOK)
		service.Close()
		resp := n.Do(t, "GET", "/v1/rooms", fixture.BearerOf("known-4"), "")
		if resp.StatusCode != http.StatusServiceUnavailable || resp.Header.Get("Retry-After") == "" || !strings.Contains(resp.Body, "/problems/auth-unavailable") {
			t.Errorf("webhook down: got %d %s, want 503", resp.StatusCode, resp.Body)
		}
		want("a cached token", "known-1", http.StatusOK)
		n.WantMetrics(t, "sluice_auth_webhook_questions_total 5", "sluice_auth_webhook_failures_total 1", "sluice_auth_webhook_out 0")
		n.WantNoMetric(t, "sluice_auth_jwks_")
	})
}

func TestRoomRevocationCoversWebhookTokensWithoutTimes(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "secrets")
		fixture.WriteFile(t, file, fixture.HookSecret)
		service := newAuthService(t)
		b := fixture.StartRoom(t, func(c *gateway.Config) {
			c.AuthWebhook = service.URL
			c.AuthWebhookSecretFile = file
		})
		b.Call("", "GET", "/v1/rooms/demo", "known-1", "")
		b.Node.Revoke(t, "all-admin-key", `{"room":"demo"}`)
		b.Call("token-revoked", "GET", "/v1/rooms/demo", "known-1", "")
		b.Call("", "GET", "/v1/rooms/demo", "admin-key-1", "")
	})
}
