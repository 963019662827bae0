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
	"regexp"
	"strings"
	"time"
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

// Patterns for a link in a Link header (RFC 8288) and for its parameters. They cover
// the forms that servers use for ICE servers.
var (
	linkValue = regexp.MustCompile(`<([^>]*)>((?:\s*;\s*[\w-]+\s*(?:=\s*(?:"(?:[^"\\]|\\.)*"|[^\s;,"]*))?)*)`)
	linkParam = regexp.MustCompile(`;\s*([\w-]+)\s*=\s*(?:"((?:[^"\\]|\\.)*)"|([^\s;,"]*))`)
)

// serversOf returns the ICE servers in a response's Link headers (RFC 9725 section
// 4.6).
func serversOf(h http.Header) []Server {
	var list []Server
	for _, line := range h.Values("Link") {
		for _, link := range linkValue.FindAllStringSubmatch(line, -1) {
			s, ice := Server{URI: link[1]}, false
			for _, p := range linkParam.FindAllStringSubmatch(link[2], -1) {
				value := p[3] + unquote(p[2])
				switch strings.ToLower(p[1]) {
				case "rel":
					ice = ice || strings.Contains(" "+strings.ToLower(value)+" ", " ice-server ")
				case "username":
					s.Username = value
				case "credential":
					s.Credential = value
				}
			}
			if ice && len(list) < maxServers {
				list = append(list, s)
			}
		}
	}
	return list
}

// unquote removes the backslash escapes from the content of a quoted string.
func unquote(text string) string {
	var b strings.Builder
	for i := 0; i < len(text); i++ {
		if text[i] == '\\' && i+1 < len(text) {
			i++
		}
		b.WriteByte(text[i])
	}
	return b.String()
}
