package mutant

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"
)

// Proxy is a reverse proxy that injects one fault.
type Proxy struct {
	URL string // without a trailing slash

	backend   *url.URL
	fault     behaviour
	server    *http.Server
	transport *http.Transport
	relay     *relay // for media
	turn      *relay // for the backend's TURN server
	served    sync.WaitGroup
	ctx       context.Context //nolint:containedctx // done on Close; cancels faults that wait
	end       context.CancelFunc

	mu       sync.Mutex          // guards the fields below
	sessions map[string]*session // by path at the backend
	aliases  map[string]string   // paths invented by a fault, mapped to backend paths
}

// Start starts a proxy on a free port of 127.0.0.1 in front of the server with the base
// URL backend. An empty fault selects a transparent proxy. The caller must call Close.
func Start(ctx context.Context, backend, fault string) (*Proxy, error) {
	b, ok := behaviours()[fault]
	if !ok && fault != "" {
		return nil, fmt.Errorf("mutant: unknown fault %q", fault)
	}
	base, err := url.Parse(backend)
	if err != nil {
		return nil, fmt.Errorf("mutant: parse backend URL: %w", err)
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, fmt.Errorf("mutant: listen: %w", err)
	}
	p := &Proxy{
		URL:       "http://" + listener.Addr().String(),
		backend:   base,
		fault:     b,
		transport: &http.Transport{DisableCompression: true, MaxIdleConnsPerHost: 16},
		sessions:  map[string]*session{},
		aliases:   map[string]string{},
	}
	p.relay, err = startRelay(p, (*leg).pass)
	if err != nil {
		_ = listener.Close() // the first error is returned
		return nil, err
	}
	p.turn, err = startRelay(p, (*leg).passTURN)
	if err != nil {
		_ = listener.Close() // as above
		p.relay.close()
		return nil, err
	}
	p.ctx, p.end = context.WithCancel(context.WithoutCancel(ctx))
	protocols := &http.Protocols{}
	protocols.SetHTTP1(true)
	protocols.SetUnencryptedHTTP2(true)
	p.server = &http.Server{Handler: p, Protocols: protocols, ReadHeaderTimeout: 10 * time.Second}
	p.served.Go(func() { _ = p.server.Serve(listener) }) // ends with ErrServerClosed
	return p, nil
}

// Close stops the proxy and closes its connections.
func (p *Proxy) Close() {
	p.end()
	_ = p.server.Close() // connections are cut on purpose
	p.served.Wait()
	p.relay.close()
	p.turn.close()
	p.transport.CloseIdleConnections()
}

// ServeHTTP proxies one request and applies the fault.
func (p *Proxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	x := p.newExchange(w, r)
	if p.fault.before != nil {
		p.fault.before(x)
	}
	if x.status == 0 && !x.quit {
		resp, err := p.forward(x)
		if err != nil {
			abort()
		}
		defer resp.Body.Close()
		x.status, x.reply = resp.StatusCode, resp.Header.Clone()
		if x.status == http.StatusRequestTimeout {
			// Otherwise net/http waits for the rest of the body before it responds.
			w.Header().Set("Connection", "close")
		}
		if strings.HasPrefix(x.reply.Get("Content-Type"), "text/event-stream") {
			p.stream(x, resp.Body)
			return
		}
		x.text, err = io.ReadAll(resp.Body)
		if err != nil {
			abort()
		}
	}
	p.record(x)
	if p.fault.after != nil {
		p.fault.after(x)
	}
	if x.quit {
		abort()
	}
	p.respond(x)
}

// abort closes the connection without a response by panicking with
// http.ErrAbortHandler.
func abort() { panic(http.ErrAbortHandler) } //nolint:forbidigo // see above

// newExchange classifies a request and looks up its session.
func (p *Proxy) newExchange(w http.ResponseWriter, r *http.Request) *exchange {
	x := &exchange{
		proxy: p, writer: w, request: r, method: r.Method, header: r.Header.Clone(), reply: http.Header{},
		url: &url.URL{Scheme: p.backend.Scheme, Host: p.backend.Host, Path: r.URL.Path, RawPath: r.URL.RawPath, RawQuery: r.URL.RawQuery},
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if path, ok := p.aliases[r.URL.Path]; ok {
		x.url.Path, x.url.RawPath = path, ""
	}
	switch first, rest, _ := strings.Cut(strings.TrimPrefix(x.url.Path, "/"), "/"); first {
	case "whip":
		x.protocol, x.urlKind = "WHIP", endpoint
	case "whep":
		x.protocol, x.urlKind = "WHEP", endpoint
	case "s":
		x.urlKind = resource
		id, _, deeper := strings.Cut(rest, "/")
		if deeper {
			x.urlKind = subresource
		}
		x.session = p.sessions["/s/"+id]
		if x.session != nil {
			x.protocol = x.session.protocol
		}
	}
	return x
}

// forward sends the request to the backend.
func (p *Proxy) forward(x *exchange) (*http.Response, error) {
	body, length := x.outgoing()
	req, err := http.NewRequestWithContext(x.request.Context(), x.method, x.url.String(), body) //nolint:gosec // only the path is the client's
	if err != nil {
		return nil, fmt.Errorf("mutant: create request: %w", err)
	}
	req.ContentLength = length
	req.Header = x.header.Clone()
	for _, h := range []string{"Connection", "Keep-Alive", "Transfer-Encoding", "Upgrade", "Content-Length", "Te"} {
		req.Header.Del(h)
	}
	if req.Header.Get("User-Agent") == "" {
		req.Header.Set("User-Agent", "") // or net/http adds its own
	}
	if x.request.Host != p.URL[len("http://"):] {
		req.Host = x.request.Host // pass a forged Host on to the backend
	}
	x.translate(req.Header)
	resp, err := p.transport.RoundTrip(req)
	if err != nil {
		return nil, fmt.Errorf("mutant: forward: %w", err)
	}
	return resp, nil
}

// translate replaces the ETag that the client knows with the backend's in If-Match.
func (x *exchange) translate(h http.Header) {
	if x.session == nil {
		return
	}
	if s := x.session.snapshot(); s.shown != "" && s.shown != s.etag && h.Get("If-Match") != "" {
		h.Set("If-Match", strings.ReplaceAll(h.Get("If-Match"), s.shown, s.etag))
	}
}

// stream forwards an event stream line by line.
func (p *Proxy) stream(x *exchange, from io.Reader) {
	if p.fault.after != nil {
		p.fault.after(x)
	}
	x.reply.Del("Content-Length")
	p.header(x)
	out := http.NewResponseController(x.writer)
	_ = out.Flush() // fails when the client has gone, as does the next write
	lines := bufio.NewReader(from)
	for {
		line, err := lines.ReadString('\n')
		if x.line != nil && line != "" {
			line = x.line(line)
		}
		if _, werr := io.WriteString(x.writer, line); err != nil || werr != nil || out.Flush() != nil {
			return
		}
	}
}

// header sends the response's status and headers.
func (p *Proxy) header(x *exchange) {
	to := x.writer.Header()
	for name, values := range x.reply {
		if name != "Connection" && name != "Transfer-Encoding" {
			to[name] = values
		}
	}
	x.writer.WriteHeader(x.status)
}

// respond sends the response.
func (p *Proxy) respond(x *exchange) {
	switch {
	case x.request.Method == http.MethodHead:
	case x.status == http.StatusNoContent:
		x.reply.Del("Content-Length")
	default:
		x.reply.Set("Content-Length", fmt.Sprint(len(x.text)))
	}
	p.header(x)
	if x.request.Method != http.MethodHead && x.status != http.StatusNoContent {
		x.writer.Write(x.text) //nolint:gosec // a test proxy forwards the backend's body
	}
}

// wait sleeps for d. It returns an error if the proxy is closed first.
func (p *Proxy) wait(d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-p.ctx.Done():
		return errors.New("mutant: the proxy was closed")
	}
}
