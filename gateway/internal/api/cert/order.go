package cert

import (
	"bytes"
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/crypto/acme"
)

// order obtains and stores a certificate for a domain, unless the order lock is held.
func (k *Keeper) order(ctx context.Context, domain string) error {
	if k.get(kindLock, domain) != nil { // saves a write to the store in each round of a long wait
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, orderTimeout)
	defer cancel()
	acquired, err := k.cfg.Store.Add(ctx, k.storeKey(kindLock, domain), []byte(k.cfg.Node), time.Now().Add(orderTimeout))
	if err != nil || !acquired {
		return err
	}
	k.cfg.Log.Info("certificate ordered", "domain", domain, "directory", k.cfg.Directory)
	text, until, err := k.obtain(ctx, domain)
	if err != nil {
		return err
	}
	if err := k.cfg.Store.Put(ctx, k.storeKey(kindCertificate, domain), text, until); err != nil {
		return fmt.Errorf("store the certificate: %w", err)
	}
	k.cfg.Log.Info("certificate received", "domain", domain, "valid_until", until)
	return errors.Join(k.cfg.Store.Remove(ctx, k.storeKey(kindFailures, domain)), k.cfg.Store.Remove(ctx, k.storeKey(kindLock, domain)))
}

// obtain runs an order (RFC 8555 section 7.1): it authorizes the domain, sends the CSR
// and fetches the certificate. It returns the key and the chain in PEM, and their
// expiry.
func (k *Keeper) obtain(ctx context.Context, domain string) (text []byte, until time.Time, err error) {
	if err := k.register(ctx); err != nil {
		return nil, until, err
	}
	order, err := k.newOrder(ctx, domain)
	if err != nil {
		return nil, until, err
	}
	for _, u := range order.AuthzURLs {
		if err := k.authorize(ctx, u, domain); err != nil {
			return nil, until, err
		}
	}
	ready, err := k.client.WaitOrder(ctx, order.URI)
	if err != nil {
		return nil, until, err
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, until, err
	}
	request, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{DNSNames: []string{domain}}, key)
	if err != nil {
		return nil, until, err
	}
	chain, err := k.finalize(ctx, ready.FinalizeURL, order.URI, request)
	if err != nil {
		return nil, until, err
	}
	leaf, err := x509.ParseCertificate(chain[0])
	if err != nil {
		return nil, until, err
	}
	var out bytes.Buffer
	keyPEM, err := encodeKey(key)
	if err != nil {
		return nil, until, err
	}
	out.Write(keyPEM)
	for _, der := range chain {
		_ = pem.Encode(&out, &pem.Block{Type: "CERTIFICATE", Bytes: der}) // writing to a Buffer cannot fail
	}
	return out.Bytes(), leaf.NotAfter, nil
}

// finalize sends the CSR and fetches the certificate chain. Package acme waits for a
// slow CA only if the response repeats the order URL, which is optional, so finalize
// polls the order itself after an error.
func (k *Keeper) finalize(ctx context.Context, finalizeURL, orderURL string, csr []byte) ([][]byte, error) {
	chain, _, err := k.client.CreateOrderCert(ctx, finalizeURL, csr, true)
	if _, mustWait := requestedWait(err); err == nil || mustWait {
		return chain, err
	}
	final, waitErr := k.client.WaitOrder(ctx, orderURL)
	if waitErr != nil || final.Status != acme.StatusValid {
		return nil, errors.Join(err, waitErr)
	}
	return k.client.FetchCert(ctx, final.CertURL, true)
}

// register creates or looks up the ACME account, which all nodes share.
func (k *Keeper) register(ctx context.Context) error {
	if k.client != nil {
		return nil
	}
	key := k.accountKey()
	if key == nil {
		newKey, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		if err != nil {
			return err
		}
		text, err := encodeKey(newKey)
		if err != nil {
			return err
		}
		if _, err := k.cfg.Store.Add(ctx, k.storeKey(kindAccount, ""), text, time.Time{}); err != nil {
			return fmt.Errorf("store the account key: %w", err)
		}
		key = k.accountKey()
		if key == nil {
			return errors.New("the account key is not in the store yet")
		}
	}
	client := k.newClient()
	client.Key = key
	account := &acme.Account{}
	if k.cfg.Email != "" {
		account.Contact = []string{"mailto:" + k.cfg.Email}
	}
	if _, err := client.Register(ctx, account, acme.AcceptTOS); err != nil && !errors.Is(err, acme.ErrAccountAlreadyExists) {
		return err
	}
	k.client = client
	return nil
}

// authorize answers one challenge for a domain. Consecutive attempts alternate between
// the challenge types, because the network may let only one of them through.
func (k *Keeper) authorize(ctx context.Context, authorization, domain string) error {
	z, err := k.client.GetAuthorization(ctx, authorization)
	if err != nil || z.Status == acme.StatusValid {
		return err
	}
	kinds := []string{"tls-alpn-01"}
	if k.cfg.Plain {
		kinds = append(kinds, "http-01")
	}
	kind := kinds[k.failureCount(domain)%len(kinds)]
	i := slices.IndexFunc(z.Challenges, func(c *acme.Challenge) bool { return c.Type == kind })
	if i < 0 {
		return fmt.Errorf("the authority offers no %s challenge", kind)
	}
	challenge := z.Challenges[i]
	if kind == "tls-alpn-01" {
		if err := k.cfg.Store.Put(ctx, k.storeKey(kindToken, domain), []byte(challenge.Token), time.Now().Add(orderTimeout)); err != nil {
			return fmt.Errorf("store the challenge token: %w", err)
		}
		defer func() { _ = k.cfg.Store.Remove(ctx, k.storeKey(kindToken, domain)) }() // it also expires
	}
	if _, err := k.client.Accept(ctx, challenge); err != nil {
		return err
	}
	_, err = k.client.WaitAuthorization(ctx, authorization)
	return err
}

// accountKey returns the account key, or nil if the store has no usable one.
func (k *Keeper) accountKey() crypto.Signer {
	block, _ := pem.Decode(k.get(kindAccount, ""))
	if block == nil {
		return nil
	}
	key, err := x509.ParseECPrivateKey(block.Bytes)
	if err != nil {
		k.cfg.Log.Error("the key of the ACME account cannot be read", "err", err)
		return nil
	}
	return key
}

func encodeKey(key *ecdsa.PrivateKey) ([]byte, error) {
	der, err := x509.MarshalECPrivateKey(key)
	return pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: der}), err
}
