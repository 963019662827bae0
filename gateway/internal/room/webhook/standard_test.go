package webhook_test

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	standardwebhooks "github.com/standard-webhooks/standard-webhooks/libraries/go"

	"github.com/sluicemedia/sluice/gateway/internal/room/webhook"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

type delivery struct {
	header http.Header
	body   []byte
}

// capture returns the URL of an endpoint and a function that waits for its next request.
func capture(t *testing.T) (url string, next func() delivery) {
	t.Helper()
	requests := make(chan delivery, 8)
	srv := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // a short body fails the test's checks
		requests <- delivery{r.Header, body}
	}))
	t.Cleanup(srv.Close)
	return srv.URL, func() delivery {
		t.Helper()
		select {
		case r := <-requests:
			return r
		case <-time.After(testwait.HangGuard):
			t.Fatal("no request")
			return delivery{}
		}
	}
}

func (r delivery) signedOnlyBy(t *testing.T, secret string) {
	t.Helper()
	verifier, err := standardwebhooks.NewWebhook(secret)
	if err == nil {
		err = verifier.Verify(r.body, r.header)
	}
	if signatures := strings.Fields(r.header.Get("Webhook-Signature")); err != nil || len(signatures) != 1 {
		t.Errorf("got %d signatures and %v, want one valid signature", len(signatures), err)
	}
}

func TestBodyHasTimestamp(t *testing.T) {
	t.Parallel()
	url, next := capture(t)
	o := open(t, fastConfig(t, url))
	o.Put(event("garden", 1))
	if _, err := o.Ping(t.Context()); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		r := next()
		r.signedOnlyBy(t, secretOne)
		var body struct{ Time, Timestamp string }
		if err := json.Unmarshal(r.body, &body); err != nil || body.Time == "" || body.Timestamp != body.Time {
			t.Errorf("got %s, %v, want timestamp equal to time", r.body, err)
		}
	}
}

func TestSecretsPerEndpoint(t *testing.T) {
	t.Parallel()
	shared, nextShared := capture(t)
	own, nextOwn := capture(t)
	cfg := fastConfig(t, shared, own)
	cfg.EndpointSecrets = map[string][]webhook.Secret{own: {secret(t, secretTwo)}}
	o := open(t, cfg)
	o.Put(event("garden", 1))
	nextShared().signedOnlyBy(t, secretOne)
	nextOwn().signedOnlyBy(t, secretTwo)

	o.SetSecrets([]webhook.Secret{secret(t, secretTwo)})
	o.SetEndpointSecrets(map[string][]webhook.Secret{own: {secret(t, secretOne)}})
	o.Put(event("garden", 2))
	nextShared().signedOnlyBy(t, secretTwo)
	nextOwn().signedOnlyBy(t, secretOne)

	cfg.Secrets = nil
	if cfg.Validate() == nil {
		t.Error("an endpoint without a secret is accepted")
	}
}

// TestEmptySecret checks a secret that ParseSecrets rejects, but that a Go program can set.
func TestEmptySecret(t *testing.T) {
	t.Parallel()
	url, next := capture(t)
	cfg := fastConfig(t, url)
	cfg.Secrets = []webhook.Secret{{}}
	open(t, cfg).Put(event("garden", 1))
	next().signedOnlyBy(t, "whsec_AAAA") // HMAC pads a key with zeros
}
