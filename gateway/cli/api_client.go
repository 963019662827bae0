package cli

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/base/printable"
)

// apiClient calls the control API. Any node of the cluster can serve its requests.
type apiClient struct {
	URL         string `name:"url" default:"http://127.0.0.1:8080" placeholder:"URL" env:"SLUICE_API_URL" help:"Base URL of the node, or of any node in the cluster."`
	credentials `embed:""`
	Insecure    bool `env:"-" help:"Accept any TLS certificate."`
	JSON        bool `name:"json" env:"-" help:"Print machine-readable JSON."`

	// The first request sets these. The token is read once, because its file may be a pipe.
	client       *http.Client
	base, bearer string
}

const (
	requestTimeout  = 15 * time.Second // a change may wait 3 s for a new leader, on each of two nodes
	maxResponseSize = 16 << 20
	maxRedirects    = 10
)

// prepare validates the flags and creates the HTTP client, unless it exists.
func (a *apiClient) prepare() error {
	if a.client != nil {
		return nil
	}
	base, err := parseBaseURL(a.URL)
	if err != nil {
		return &statusError{statusNotRun, fmt.Errorf("--url: %w", err)}
	}
	a.bearer, err = a.token()
	if err != nil {
		return err
	}
	a.base = strings.TrimSuffix(base.String(), "/")
	a.client = &http.Client{CheckRedirect: checkRedirect}
	if a.Insecure {
		config := &tls.Config{InsecureSkipVerify: true} //nolint:gosec // the user asked for it
		a.client.Transport = &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: config, DisableKeepAlives: true}
	}
	return nil
}

// checkRedirect refuses a redirect that turns a change into a GET, whose success would
// be mistaken for that of the change. It also refuses to send a token or a body, which
// may hold a password, to another domain or from HTTPS to HTTP.
func checkRedirect(next *http.Request, via []*http.Request) error {
	first := via[0]
	hasSecret := first.Header.Get("Authorization") != "" || first.ContentLength > 0
	sameDomain := strings.HasSuffix(strings.ToLower("."+next.URL.Hostname()), strings.ToLower("."+first.URL.Hostname()))
	downgraded := via[len(via)-1].URL.Scheme == "https" && next.URL.Scheme != "https"
	if next.Method != first.Method || len(via) >= maxRedirects || hasSecret && (!sameDomain || downgraded) {
		return fmt.Errorf("the server redirects to %s://%s: if that is the node, pass it as --url", next.URL.Scheme, next.URL.Host)
	}
	return nil
}

// call sends a request with an optional JSON body and returns the response body.
func (a *apiClient) call(ctx context.Context, method, path string, body any) ([]byte, error) {
	text, _, err := a.exchange(ctx, method, path, body)
	return text, err
}

// exchange is like call, but also returns the header of the response.
func (a *apiClient) exchange(ctx context.Context, method, path string, body any) ([]byte, http.Header, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	res, err := a.send(ctx, method, path, body)
	if err != nil {
		return nil, nil, err
	}
	defer func() { _ = res.Body.Close() }() // read-only
	text, err := io.ReadAll(io.LimitReader(res.Body, maxResponseSize+1))
	if len(text) > maxResponseSize {
		err = fmt.Errorf("it is larger than %d MiB", maxResponseSize>>20)
	}
	if err != nil {
		return nil, nil, &statusError{statusNotRun, fmt.Errorf("read the node's response: %w", err)}
	}
	if res.StatusCode >= http.StatusMultipleChoices {
		return nil, nil, a.responseError(res, text)
	}
	return text, res.Header, nil
}

// send sends a request and returns the response, whose body the caller closes.
func (a *apiClient) send(ctx context.Context, method, path string, body any) (*http.Response, error) {
	r, err := a.newRequest(ctx, method, path, body)
	if err != nil {
		return nil, err
	}
	res, err := a.client.Do(r)
	if err != nil {
		err = fmt.Errorf("contact the node (--url): %w", err)
		if failed, ok := errors.AsType[*net.OpError](err); ok && failed.Op == "dial" {
			err = fmt.Errorf("%w\nStart a node, or pass the address of a running one with --url or SLUICE_API_URL", err)
		}
		return nil, &statusError{statusNotRun, err}
	}
	return res, nil
}

func (a *apiClient) newRequest(ctx context.Context, method, path string, body any) (*http.Request, error) {
	if err := a.prepare(); err != nil {
		return nil, err
	}
	// Servers and proxies remove such segments, so the request would reach another resource.
	segments, _, _ := strings.Cut(path[1:], "?")
	if slices.ContainsFunc(strings.Split(segments, "/"), func(s string) bool { return s == "" || s == "." || s == ".." }) {
		return nil, &statusError{statusNotRun, errors.New(`a name or ID must not be empty, "." or ".."`)}
	}
	var content io.Reader
	if body != nil {
		text, err := json.Marshal(body)
		if err != nil {
			return nil, err
		}
		content = bytes.NewReader(text)
	}
	r, err := http.NewRequestWithContext(ctx, method, a.base+path, content)
	if err != nil {
		return nil, &statusError{statusNotRun, fmt.Errorf("--url: %w", err)}
	}
	if body != nil {
		r.Header.Set("Content-Type", "application/json")
	}
	if a.bearer != "" {
		r.Header.Set("Authorization", "Bearer "+a.bearer)
	}
	return r, nil
}

// decodeResponse parses the body of a successful response.
func decodeResponse(text []byte, into any) error {
	if err := json.Unmarshal(text, into); err != nil {
		return &statusError{statusNotRun, fmt.Errorf("read the response: %w; is --url a sluice node?", err)}
	}
	return nil
}

// commandRemedies replaces the usual remedies of problem types that name an HTTP request.
var commandRemedies = map[string]string{
	"room-exists":    `Change it with "sluice rooms update" and the same flags, or choose another name.`,
	"room-not-found": `See "sluice rooms list", or make it with "sluice rooms create".`,
}

// responseError converts an error response to a statusError with the problem's title
// and detail.
func (a *apiClient) responseError(res *http.Response, text []byte) error {
	var doc struct{ Type, Title, Detail string }
	if err := json.Unmarshal(text, &doc); err != nil || doc.Title == "" {
		return &statusError{statusNotRun, fmt.Errorf("%s returned %s: is it a sluice node?", res.Request.URL.Redacted(), res.Status)}
	}
	status := statusFailed
	switch res.StatusCode {
	case http.StatusUnauthorized: // the node's detail is written for encoders and players
		status, doc.Detail = statusNotRun, a.tokenHint(a.bearer)
	case http.StatusForbidden:
		status, doc.Detail = statusNotRun, doc.Detail+" "+a.tokenHint(a.bearer)
	}
	if t, _ := problem.Lookup(strings.TrimPrefix(doc.Type, "/problems/")); doc.Detail == t.Remedy {
		doc.Detail = cmp.Or(commandRemedies[t.Name], doc.Detail)
	}
	return &statusError{status, &refusalError{res.StatusCode, printable.String(strings.TrimSpace(doc.Title + " " + doc.Detail))}}
}

// refusalError is a problem with which the node has responded.
type refusalError struct {
	code int // the HTTP status
	text string
}

func (e *refusalError) Error() string { return e.text }

// printStatus prints a message, unless --json is set: scripts use the exit status.
func (a *apiClient) printStatus(stdout io.Writer, format string, args ...any) error {
	if a.JSON {
		return nil
	}
	_, err := fmt.Fprintf(stdout, format+"\n", args...)
	return err
}

// parseBaseURL parses the URL of a node. A bare HOST:PORT means http on loopback, and
// otherwise https, so that a token is not sent unencrypted by accident.
func parseBaseURL(text string) (*url.URL, error) {
	full := text
	if !strings.Contains(text, "://") {
		full = "https://" + text
	}
	u, err := url.Parse(full)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.RawQuery != "" || u.Fragment != "" {
		return nil, errors.New("want the URL of a node without a query, such as https://media.example.org")
	}
	if ip, err := netip.ParseAddr(u.Hostname()); full != text && (u.Hostname() == "localhost" || err == nil && ip.IsLoopback()) {
		u.Scheme = "http"
	}
	return u, nil
}
