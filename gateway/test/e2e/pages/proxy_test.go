//go:build e2e && linux

package pages_test

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

// faultyProxy passes a browser's requests to a node by HTTP/1.1, notes them, and lets a test intercept some.
type faultyProxy struct {
	URL    string
	node   http.Handler
	target atomic.Pointer[url.URL]

	mu       sync.Mutex // guards the fields below
	requests []string   // "METHOD path"
	once     []interception
	always   func()
}

type interception struct {
	method, part string // of the path
	handle       http.HandlerFunc
}

func startProxy(t *testing.T, node string) *faultyProxy {
	t.Helper()
	transport := &http.Transport{DisableCompression: true}
	p := &faultyProxy{}
	p.forwardTo(t, node)
	p.node = &httputil.ReverseProxy{
		Transport: transport, FlushInterval: -1,
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) },
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(p.target.Load())
			r.Out.Host = r.In.Host
		},
	}
	server := httptest.NewServer(p)
	t.Cleanup(func() {
		server.CloseClientConnections()
		server.Close()
		transport.CloseIdleConnections()
	})
	p.URL = server.URL
	return p
}

func (p *faultyProxy) forwardTo(t *testing.T, node string) {
	t.Helper()
	target, err := url.Parse(node)
	if err != nil {
		t.Fatal(err)
	}
	p.target.Store(target)
}

// intercept handles the next request that has a method and a part of a path.
func (p *faultyProxy) intercept(method, part string, handle http.HandlerFunc) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.once = append(p.once, interception{method, part, handle})
}

// beforeEach sets a function that precedes every request.
func (p *faultyProxy) beforeEach(f func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.always = f
}

// take returns the requests since its last call.
func (p *faultyProxy) take() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	requests := p.requests
	p.requests = nil
	return requests
}

func (p *faultyProxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	handler := p.node
	p.mu.Lock()
	p.requests = append(p.requests, r.Method+" "+r.URL.Path)
	for i, x := range p.once {
		if x.method == r.Method && strings.Contains(r.URL.Path, x.part) {
			handler = x.handle
			p.once = append(p.once[:i], p.once[i+1:]...)
			break
		}
	}
	before := p.always
	p.mu.Unlock()
	if before != nil {
		before()
	}
	handler.ServeHTTP(w, r)
}

func badGateway(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) }

// stallBody applies a request, and sends only the head of its response.
func (p *faultyProxy) stallBody(w http.ResponseWriter, r *http.Request) {
	response := httptest.NewRecorder()
	p.node.ServeHTTP(response, r)
	w.Header().Set("Content-Type", response.Header().Get("Content-Type"))
	w.WriteHeader(response.Code)
	_ = http.NewResponseController(w).Flush() // the page shows the result
	<-r.Context().Done()
}
