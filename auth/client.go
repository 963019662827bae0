package auth

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"time"
)

// checkURL parses the URL of a service that decides whether tokens are valid. It
// requires TLS except on loopback, because an on-path attacker could otherwise forge
// responses.
func checkURL(raw string) (*url.URL, error) {
	u, err := url.Parse(raw)
	switch {
	case err != nil:
		return nil, errors.New("auth: this is not a URL") // the parser's error quotes the URL, which may contain a secret
	case u.Scheme != "https" && (u.Scheme != "http" || !isLoopback(u.Hostname())):
		return nil, errors.New("auth: the URL must begin with https://, or with http:// and a loopback address")
	case u.Hostname() == "" || u.Fragment != "":
		return nil, errors.New("auth: the URL must have a host and no fragment")
	case u.User != nil:
		return nil, errors.New("auth: the URL must not contain a user or password: they would not stay secret")
	}
	return u, nil
}

func isLoopback(host string) bool {
	ip, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && ip.Unmap().IsLoopback()
}

// newClient returns a client that does not follow redirects. If transport is nil, it
// creates one that ignores proxy settings.
func newClient(transport http.RoundTripper, limit time.Duration) *http.Client {
	if transport == nil {
		transport = &http.Transport{
			DialContext:            (&net.Dialer{Timeout: limit}).DialContext,
			TLSClientConfig:        &tls.Config{MinVersion: tls.VersionTLS12},
			TLSHandshakeTimeout:    limit,
			MaxResponseHeaderBytes: 16 << 10,
			MaxIdleConnsPerHost:    4,
			IdleConnTimeout:        time.Minute,
			ForceAttemptHTTP2:      true,
		}
	}
	return &http.Client{
		Transport:     transport,
		Timeout:       limit,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

var errTooLarge = errors.New("the response is too large")

// readBody reads a response body and returns errTooLarge if it exceeds limit bytes.
func readBody(resp *http.Response, limit int64) ([]byte, error) {
	body, err := io.ReadAll(io.LimitReader(resp.Body, limit+1))
	if err == nil && int64(len(body)) > limit {
		err = errTooLarge
	}
	return body, err
}

// withoutURL strips the URL from an http.Client error, because its query may be secret.
func withoutURL(err error) error {
	if e, ok := errors.AsType[*url.Error](err); ok {
		return e.Err
	}
	return err
}
