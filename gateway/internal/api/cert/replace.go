package cert

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strings"

	"github.com/go-jose/go-jose/v4"
	"golang.org/x/crypto/acme"
)

// newOrder creates an order. If the authority supports it, the order names the
// certificate that it replaces (RFC 9773 section 5), which can exempt it from rate limits.
func (k *Keeper) newOrder(ctx context.Context, domain string) (*acme.Order, error) {
	if c := (*k.certs.Load())[domain]; c != nil && certID(c.Leaf) != "" {
		dir, err := k.fetchDirectory(ctx)
		if err == nil && dir.RenewalInfo != "" {
			var order *acme.Order
			if order, err = k.replacementOrder(ctx, dir, domain, certID(c.Leaf)); err == nil {
				return order, nil
			}
		}
		if _, mustWait := requestedWait(err); mustWait {
			return nil, err
		}
		// The certificate may have been replaced already, by an order that was not finished.
		if err != nil {
			k.cfg.Log.Info("ordering without naming the replaced certificate", "domain", domain, "err", err)
		}
	}
	return k.client.AuthorizeOrder(ctx, acme.DomainIDs(domain))
}

// replacementOrder sends the request itself, because the acme package cannot set
// "replaces". The result has only URI and AuthzURLs.
func (k *Keeper) replacementOrder(ctx context.Context, dir directory, domain, replaces string) (*acme.Order, error) {
	payload, err := json.Marshal(map[string]any{"identifiers": []map[string]string{{"type": "dns", "value": domain}}, "replaces": replaces})
	if err != nil {
		return nil, err
	}
	header, err := k.request(ctx, http.MethodHead, dir.NewNonce, "", nil)
	if err != nil {
		return nil, err
	}
	for retries := 0; ; retries++ {
		jws, err := k.sign(dir.NewOrder, header.Get("Replay-Nonce"), payload)
		if err != nil {
			return nil, err
		}
		var order struct{ Authorizations []string }
		if header, err = k.request(ctx, http.MethodPost, dir.NewOrder, jws, &order); err == nil {
			return &acme.Order{URI: header.Get("Location"), AuthzURLs: order.Authorizations}, nil
		}
		// A badNonce response carries the nonce for the retry (RFC 8555 section 6.5).
		if problem, ok := errors.AsType[*acme.Error](err); !ok || !strings.HasSuffix(problem.ProblemType, ":badNonce") || retries == maxRetries {
			return nil, err
		}
	}
}

// sign returns a request body that is signed with the account key (RFC 8555 section 6.2).
func (k *Keeper) sign(url, nonce string, payload []byte) (string, error) {
	options := (&jose.SignerOptions{}).WithHeader("kid", k.client.KID).WithHeader("url", url).WithHeader("nonce", nonce)
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: k.client.Key}, options)
	if err != nil {
		return "", err
	}
	jws, err := signer.Sign(payload)
	if err != nil {
		return "", err
	}
	return jws.FullSerialize(), nil
}
