package cert

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"golang.org/x/crypto/acme"
)

const (
	userAgent   = "sluice"
	maxResponse = 64 << 10 // bytes
	maxRetries  = 3        // of one request
	// maxRequestWait is the longest Retry-After that is waited out within an order.
	maxRequestWait = 10 * time.Second
)

// newClient returns an ACME client. A Retry-After above maxRequestWait fails the order,
// so that the wait is stored.
func (k *Keeper) newClient() *acme.Client {
	return &acme.Client{
		DirectoryURL: k.cfg.Directory, UserAgent: userAgent, HTTPClient: k.httpClient(),
		RetryBackoff: func(n int, _ *http.Request, resp *http.Response) time.Duration {
			wait := retryAfter(resp.Header)
			if n > maxRetries || resp.StatusCode == http.StatusTooManyRequests || wait > maxRequestWait {
				return 0
			}
			return max(wait, time.Duration(n)*time.Second)
		},
	}
}

func (k *Keeper) httpClient() *http.Client {
	return &http.Client{Timeout: 30 * time.Second, Transport: &http.Transport{
		Proxy: http.ProxyFromEnvironment, TLSClientConfig: &tls.Config{RootCAs: k.cfg.Roots, MinVersion: tls.VersionTLS12},
		TLSHandshakeTimeout: 10 * time.Second, DisableKeepAlives: true, // requests are hours apart
	}}
}

// directory is the part of an ACME directory that RFC 9773 needs. The acme package
// does not implement that extension.
type directory struct {
	NewNonce    string `json:"newNonce"`
	NewOrder    string `json:"newOrder"`
	RenewalInfo string `json:"renewalInfo"`
}

func (k *Keeper) fetchDirectory(ctx context.Context) (dir directory, err error) {
	_, err = k.request(ctx, http.MethodGet, k.cfg.Directory, "", &dir)
	return dir, err
}

// request sends a request with an optional JWS and decodes the response into result,
// unless that is nil. A status other than 2xx is an *acme.Error.
func (k *Keeper) request(ctx context.Context, method, url, jws string, result any) (http.Header, error) {
	req, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(jws))
	if err != nil {
		return nil, err
	}
	req.Header.Set("User-Agent", userAgent)
	if jws != "" {
		req.Header.Set("Content-Type", "application/jose+json")
	}
	resp, err := k.httpClient().Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	body := json.NewDecoder(io.LimitReader(resp.Body, maxResponse))
	if resp.StatusCode/100 != 2 {
		var problem struct{ Type, Detail string }
		_ = body.Decode(&problem) // a proxy's error page has only its status
		return resp.Header, &acme.Error{StatusCode: resp.StatusCode, ProblemType: problem.Type, Detail: problem.Detail, Header: resp.Header}
	}
	if result != nil {
		if err := body.Decode(result); err != nil {
			return resp.Header, fmt.Errorf("read the response of %s: %w", url, err)
		}
	}
	return resp.Header, nil
}
