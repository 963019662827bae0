package gateway_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"html"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/getkin/kin-openapi/openapi3filter"
	"github.com/getkin/kin-openapi/routers"
	"github.com/getkin/kin-openapi/routers/gorillamux"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/inspect"
	"github.com/sluicemedia/sluice/session"
)

// loadOpenAPI loads and validates openapi.yaml.
func loadOpenAPI(t *testing.T) *openapi3.T {
	t.Helper()
	loader := openapi3.NewLoader()
	doc, err := loader.LoadFromData(gatewaytest.OpenAPI(t))
	if err != nil {
		t.Fatal(err)
	}
	if err := doc.Validate(t.Context()); err != nil {
		t.Fatal(err)
	}
	return doc
}

// sharedRoutes caches the router, which takes most of a second to build under the race
// detector.
var sharedRoutes struct {
	sync.Mutex
	router routers.Router
}

func documentedRoutes(t *testing.T) routers.Router {
	t.Helper()
	sharedRoutes.Lock()
	defer sharedRoutes.Unlock()
	if sharedRoutes.router == nil {
		router, err := gorillamux.NewRouter(loadOpenAPI(t))
		if err != nil {
			t.Fatal(err)
		}
		sharedRoutes.router = router
	}
	return sharedRoutes.router
}

// TestRoutesAreDocumented compares the router with openapi.yaml, both ways.
func TestRoutesAreDocumented(t *testing.T) {
	t.Parallel()
	var documented []string
	for path, item := range loadOpenAPI(t).Paths.Map() {
		for method := range item.Operations() {
			documented = append(documented, method+" "+path)
		}
	}
	var served []string
	for _, r := range start(t).Routes() {
		served = append(served, regexp.MustCompile(`[:*](\w+)`).ReplaceAllString(r, "{$1}"))
	}
	for _, r := range served {
		if !slices.Contains(documented, r) {
			t.Errorf("%s is served and not in openapi.yaml", r)
		}
	}
	for _, r := range documented {
		if !slices.Contains(served, r) {
			t.Errorf("%s is in openapi.yaml and not served", r)
		}
	}
	if len(served) < 40 {
		t.Errorf("only %d routes were compared", len(served))
	}
}

// TestCausesAreDocumented compares the session causes with the enum in openapi.yaml.
func TestCausesAreDocumented(t *testing.T) {
	t.Parallel()
	var documented, known []string
	for _, v := range loadOpenAPI(t).Components.Schemas["session"].Value.Properties["cause"].Value.Enum {
		if name, ok := v.(string); ok {
			documented = append(documented, name)
		}
	}
	for _, a := range session.Advices() {
		known = append(known, string(a.Cause))
	}
	if !slices.Equal(documented, known) {
		t.Errorf("openapi.yaml has the causes %v, want %v", documented, known)
	}
}

// TestProblemPages checks that every problem type and cause has a page.
func TestProblemPages(t *testing.T) {
	t.Parallel()
	n := start(t)
	for _, name := range problemNames() {
		resp := n.do(t, "GET", "/problems/"+name, nil, "")
		body := resp.Body
		if resp.StatusCode != http.StatusOK || !strings.Contains(body, name) {
			t.Errorf("%s: got %d %q", name, resp.StatusCode, body)
		}
	}
	for _, a := range session.Advices() {
		resp := n.do(t, "GET", "/problems/"+string(a.Cause), nil, "")
		for _, want := range []string{string(a.Cause), a.Publisher, a.Viewer} {
			if !strings.Contains(html.UnescapeString(resp.Body), want) {
				t.Errorf("%s: got %d %q, want %q in it", a.Cause, resp.StatusCode, resp.Body, want)
			}
		}
	}
	if resp := n.do(t, "GET", "/problems/nothing", nil, ""); resp.StatusCode != http.StatusNotFound {
		t.Errorf("an unknown problem: got %d, want 404", resp.StatusCode)
	}
}

// node is a test node. When created by start, it validates every response against
// openapi.yaml.
type node struct {
	*gatewaytest.Node
	*inspect.Probe
}

// asNode adds the test helpers to a running node. Its responses are not validated.
func asNode(n *gatewaytest.Node) node { return node{n, inspect.Of(n.Gateway)} }

func start(t *testing.T, options ...func(*gateway.Config)) node {
	t.Helper()
	n := asNode(gatewaytest.Start(t, options...))
	router := documentedRoutes(t)
	n.Client.Transport = &validatingTransport{t: t, router: router, next: n.Client.Transport}
	n.Client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return n
}

// response is an HTTP response with its body read.
type response struct {
	StatusCode int
	Header     http.Header
	Body       string
}

// do sends a request; headers are pairs of name and value.
func (n node) do(t *testing.T, method, path string, headers []string, body string) response {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, n.LocalURL()+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; i+1 < len(headers); i += 2 {
		req.Header.Add(headers[i], headers[i+1])
	}
	resp, err := n.Client.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	text, err := io.ReadAll(resp.Body)
	_ = resp.Body.Close() // it was read, or failed
	if err != nil {
		t.Fatal(err)
	}
	checkPlaylist(t, resp, text)
	return response{resp.StatusCode, resp.Header, string(text)}
}

// validatingTransport validates all responses and all accepted requests against
// openapi.yaml.
type validatingTransport struct {
	t      *testing.T
	router routers.Router
	next   http.RoundTripper
}

func (c *validatingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	var sent []byte
	if r.Body != nil {
		var err error
		if sent, err = io.ReadAll(r.Body); err != nil {
			return nil, err
		}
		r.Body = io.NopCloser(bytes.NewReader(sent))
	}
	resp, err := c.next.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	body, err := io.ReadAll(resp.Body)
	_ = resp.Body.Close() // it was read, or failed
	if err != nil {
		return nil, err
	}
	resp.Body = io.NopCloser(bytes.NewReader(body))
	c.check(context.WithoutCancel(r.Context()), r, sent, resp, body)
	return resp, nil
}

func (c *validatingTransport) check(ctx context.Context, r *http.Request, sent []byte, resp *http.Response, body []byte) {
	c.t.Helper()
	// A 406 carries a counter-offer and is not an error.
	if resp.StatusCode >= 400 && resp.StatusCode != http.StatusNotAcceptable {
		checkProblem(c.t, r, resp, body)
	}
	for name, want := range map[string]string{
		"Access-Control-Allow-Origin": "*", "Access-Control-Max-Age": "86400", "X-Content-Type-Options": "nosniff",
	} {
		// HLS responses are too frequent to repeat what only a preflight needs.
		optional := name == "Access-Control-Max-Age" && strings.HasPrefix(r.URL.Path, "/hls/") && r.Method != http.MethodOptions
		if got := resp.Header.Get(name); got != want && !optional {
			c.t.Errorf("%s %s: %s is %q, want %q", r.Method, r.URL.Path, name, got, want)
		}
	}
	checkCacheControl(c.t, r, resp)
	again := r.Clone(ctx)
	again.URL.Scheme, again.URL.Host, again.Host = "", "", ""
	if strings.HasSuffix(again.URL.EscapedPath(), "/") && again.URL.Path != "/" { // as the document's introduction says
		again.URL.Path, again.URL.RawPath = strings.TrimSuffix(again.URL.Path, "/"), strings.TrimSuffix(again.URL.RawPath, "/")
	}
	again.Body = io.NopCloser(bytes.NewReader(sent))
	route, params, err := c.router.FindRoute(again)
	if err != nil {
		// A preflight succeeds for any name of a room's playlist, so that a page can read the hint in the 404.
		isHLSPreflight := r.Method == http.MethodOptions && strings.HasPrefix(r.URL.Path, "/hls/")
		if resp.StatusCode < 400 && !isHLSPreflight {
			c.t.Errorf("%s %s: %d, and not in openapi.yaml: %v", r.Method, r.URL.Path, resp.StatusCode, err)
		}
		return
	}
	// An operation's default response covers only errors.
	if resp.StatusCode < 400 && route.Operation.Responses.Status(resp.StatusCode) == nil {
		c.t.Errorf("%s %s: openapi.yaml has no response %d", r.Method, r.URL.Path, resp.StatusCode)
	}
	if query := again.URL.Query(); strings.HasPrefix(route.Path, "/whep/") && !query.Has("budget") { // as the operation's description says
		for _, name := range []string{"priority", "audio", "video", "maxWidth", "maxHeight", "follow"} {
			query.Del(name)
		}
		again.URL.RawQuery = query.Encode()
	}
	input := &openapi3filter.RequestValidationInput{
		Request: again, PathParams: params, Route: route,
		Options: &openapi3filter.Options{
			AuthenticationFunc: openapi3filter.NoopAuthenticationFunc, IncludeResponseStatus: true, MultiError: true,
			// The tests check non-JSON bodies themselves.
			ExcludeRequestBody:  !strings.Contains(r.Header.Get("Content-Type"), "json"),
			ExcludeResponseBody: !strings.Contains(resp.Header.Get("Content-Type"), "json") || r.Method == http.MethodHead,
		},
	}
	// A preflight succeeds for any node name, so that a page can read the real request's error.
	if resp.StatusCode < 300 && (r.Method != http.MethodOptions || params["node"] == "") {
		if err := openapi3filter.ValidateRequest(ctx, input); err != nil {
			c.t.Errorf("%s %s was accepted but violates openapi.yaml: %v", r.Method, r.URL.Path, err)
		}
	}
	key := responseKey(route, resp, body)
	if _, ok := validResponses.Load(key); ok {
		return
	}
	output := &openapi3filter.ResponseValidationInput{
		RequestValidationInput: input, Status: resp.StatusCode, Header: resp.Header, Options: input.Options,
	}
	output.SetBodyBytes(body)
	if err := openapi3filter.ValidateResponse(ctx, output); err != nil {
		c.t.Errorf("%s %s: the response %d violates openapi.yaml: %v", r.Method, r.URL.Path, resp.StatusCode, err)
		return
	}
	validResponses.Store(key, true)
}

// validResponses holds the keys of responses that passed validation, which costs
// more than serving them.
var validResponses sync.Map

// responseKey is equal for responses that differ only in date and request ID.
func responseKey(route *routers.Route, resp *http.Response, body []byte) [sha256.Size]byte {
	text := fmt.Sprintln(route.Method, route.Path, resp.StatusCode, resp.Header, string(body))
	for _, name := range []string{"Date", "X-Request-Id"} {
		if value := resp.Header.Get(name); value != "" {
			text = strings.ReplaceAll(text, value, name)
		}
	}
	return sha256.Sum256([]byte(text))
}
