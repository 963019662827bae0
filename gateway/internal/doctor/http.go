package doctor

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/sluicemedia/sluice/internal/base/linkheader"
)

const (
	maxResponseSize = 64 << 10 // bytes of a response that are read
	requestTimeout  = 8 * time.Second
)

// newClient returns a client with its own connections, which the caller must close. A
// nil config accepts any certificate, because certificates have their own check.
func newClient(config *tls.Config) *http.Client {
	if config == nil {
		config = &tls.Config{InsecureSkipVerify: true} //nolint:gosec // the certificate has its own check
	}
	return &http.Client{Transport: &http.Transport{
		Proxy: http.ProxyFromEnvironment, TLSClientConfig: config, ForceAttemptHTTP2: true,
	}}
}

// response is an HTTP response whose body has been read.
type response struct {
	status int
	header http.Header
	from   *url.URL // final URL, after redirects
	body   []byte
	took   time.Duration

	certificate *x509.Certificate // the server's; nil without TLS
}

func fetch(ctx context.Context, client *http.Client, method, to string, header http.Header, body []byte) (*response, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, method, to, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	if header != nil {
		r.Header = header.Clone()
	}
	began := time.Now()
	resp, err := client.Do(r)
	if err != nil {
		return nil, err
	}
	text, err := io.ReadAll(io.LimitReader(resp.Body, maxResponseSize))
	if err := errors.Join(err, resp.Body.Close()); err != nil {
		return nil, err
	}
	got := &response{status: resp.StatusCode, header: resp.Header, from: resp.Request.URL, body: text, took: time.Since(began)}
	if resp.TLS != nil && len(resp.TLS.PeerCertificates) > 0 {
		got.certificate = resp.TLS.PeerCertificates[0]
	}
	return got, nil
}

// hostOf returns the host of a URL without the port, or "" if it has none.
func hostOf(address string) string {
	u, err := url.Parse(address)
	if err != nil {
		return ""
	}
	return u.Hostname()
}

// serversOf returns the ICE servers in a response's Link headers (RFC 9725 section 4.6).
func serversOf(h http.Header) (list []Server) {
	links := linkheader.Find(h, "ice-server")
	for _, l := range links[:min(len(links), maxServers)] {
		list = append(list, Server{URI: l.Target, Username: l.Params["username"], Credential: l.Params["credential"]})
	}
	return list
}
