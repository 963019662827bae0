package conformance

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	typeSDP      = "application/sdp"
	typeFragment = "application/trickle-ice-sdpfrag"
	typeProblem  = "application/problem+json"
	maxResponse  = 1 << 20 // maximum bytes read from a response body
)

// Request is one HTTP request of a check.
type Request struct {
	Method, URL string
	Type        string // Content-Type; omitted if empty
	Body        string
	Header      http.Header // additional header fields
	// Reader, if not nil, replaces Body and is sent with chunked encoding.
	Reader io.Reader
	// Anonymous omits the Authorization header, which otherwise carries the target's
	// token.
	Anonymous bool
}

// With returns a copy of r with a header field added.
func (r Request) With(name, value string) Request {
	h := r.Header.Clone()
	if h == nil {
		h = http.Header{}
	}
	h.Add(name, value)
	r.Header = h
	return r
}

// Response is an HTTP response with its body and the request that caused it.
type Response struct {
	Request Request
	Status  int
	Header  http.Header
	Body    string
	Proto   string // "HTTP/1.1", "HTTP/2.0"
	Took    time.Duration
}

// Location returns the Location header resolved against the request URL, or "" if there
// is none.
func (r *Response) Location() string {
	base, err := url.Parse(r.Request.URL)
	if err != nil {
		return ""
	}
	at := r.Header.Get("Location")
	if at == "" {
		return ""
	}
	u, err := base.Parse(at)
	if err != nil {
		return ""
	}
	return u.String()
}

func (r *Response) String() string {
	text := fmt.Sprintf("%d to %s %s", r.Status, r.Request.Method, r.Request.Type)
	if r.Status >= 400 && len(r.Body) < 300 {
		text += " (" + strings.TrimSpace(r.Body) + ")"
	}
	return text
}

// Try sends a request without following redirects. If the server rate-limits the
// client's address and the check is not about that limit, Try retries after the
// Retry-After delay.
func (t *T) Try(r Request) (*Response, error) {
	for try := 0; ; try++ {
		ctx, cancel := context.WithTimeout(t.ctx, 15*time.Second)
		resp, err := send(ctx, t.client, r, t.Token())
		cancel()
		if err != nil || try == maxTries || !t.isRateLimited(resp) {
			return resp, err
		}
		t.Sleep(resp.retryAfter())
	}
}

const (
	maxTries = 3
	maxWait  = 5 * time.Second // longest Retry-After that Try honours
)

// isRateLimited reports whether r is a per-address 429 that Try should retry.
func (t *T) isRateLimited(r *Response) bool {
	return r.Status == http.StatusTooManyRequests && t.check.Stage != Last &&
		r.Request.Method != http.MethodPatch && // a per-session limit, which some checks test
		r.Request.Reader == nil && r.retryAfter() > 0
}

// retryAfter returns the Retry-After delay, or 0 if it is absent or above maxWait.
func (r *Response) retryAfter() time.Duration {
	seconds, err := strconv.Atoi(r.Header.Get("Retry-After"))
	if d := time.Duration(seconds) * time.Second; err == nil && d <= maxWait {
		return d
	}
	return 0
}

// maxRedirects limits the number of redirects that are followed.
const maxRedirects = 5

// sendFollowing is like send but follows 307 and 308 redirects.
func sendFollowing(ctx context.Context, client *http.Client, r Request, token string) (resp *Response, err error) {
	for range maxRedirects {
		if resp, err = send(ctx, client, r, token); err != nil || !isRedirect(resp.Status) || resp.Location() == "" {
			break
		}
		r.URL = resp.Location()
	}
	return resp, err
}

func send(ctx context.Context, client *http.Client, r Request, token string) (*Response, error) {
	body := r.Reader
	if body == nil && r.Body != "" {
		body = strings.NewReader(r.Body)
	}
	req, err := http.NewRequestWithContext(ctx, r.Method, r.URL, body)
	if err != nil {
		return nil, fmt.Errorf("conformance: create request: %w", err)
	}
	maps.Copy(req.Header, r.Header)
	if host := req.Header.Get("Host"); host != "" { // net/http sends req.Host instead of the header
		req.Host = host
		req.Header.Del("Host")
	}
	if r.Type != "" {
		req.Header.Set("Content-Type", r.Type)
	}
	if token != "" && !r.Anonymous && req.Header.Get("Authorization") == "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	start := time.Now()
	resp, err := client.Do(req)
	if err != nil {
		if errors.Is(err, io.EOF) || strings.Contains(err.Error(), "connection reset") {
			err = errNoResponse
		}
		return nil, err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(io.LimitReader(resp.Body, maxResponse))
	if err != nil {
		return nil, fmt.Errorf("conformance: read response: %w", err)
	}
	return &Response{
		Request: r, Status: resp.StatusCode, Header: resp.Header, Body: string(text),
		Proto: resp.Proto, Took: time.Since(start),
	}, nil
}

// Do is like Try but ends the check with a failure if there is no response.
func (t *T) Do(r Request) *Response {
	resp, err := t.Try(r)
	if err != nil {
		t.Fatalf("%s %s: expected a response, got none: %v", r.Method, r.URL, err)
	}
	return resp
}

// Codes is a set of statuses.
type Codes func(status int) bool

// Is returns the set that contains the given status codes.
func Is(codes ...int) Codes {
	return func(status int) bool { return slices.Contains(codes, status) }
}

// Sets of statuses.
var (
	Success     Codes = func(s int) bool { return s >= 200 && s < 300 }
	ClientError Codes = func(s int) bool { return s >= 400 && s < 500 }
)

// Want reports whether the status of r is in the set, and fails the check if it is not.
// expected describes the set in the failure message.
func (t *T) Want(r *Response, expected string, in Codes) bool {
	if in(r.Status) {
		return true
	}
	t.Errorf("expected %s, got %v", expected, r)
	return false
}

// wantChoice is like Want for cases where the standard allows several statuses. A
// strict check requires ours; otherwise any status in the set passes. class describes
// the set, optionally followed by " to " and a description of the request.
func (t *T) wantChoice(r *Response, ours int, class string, in Codes) bool {
	if t.Strict() {
		expected := fmt.Sprint(ours)
		if _, what, ok := strings.Cut(class, " to "); ok {
			expected += " to " + what
		}
		return t.Want(r, expected, Is(ours))
	}
	return t.Want(r, class, in)
}

// isRedirect matches the redirects that preserve the method and the body.
var isRedirect = Is(http.StatusTemporaryRedirect, http.StatusPermanentRedirect)

// follow sends a POST and follows 307 and 308 as clients do.
func (t *T) follow(r Request) *Response {
	for range maxRedirects {
		resp := t.Do(r)
		if !isRedirect(resp.Status) {
			return resp
		}
		r.URL = resp.Location()
	}
	t.Fatalf("expected at most 5 redirects of POST %s, got more", r.URL)
	return nil
}
