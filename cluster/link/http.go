package link

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/base/eventstream"
)

// HTTP/2 pings detect an unreachable node, both during and between requests.
const (
	pingAfter   = 500 * time.Millisecond
	pingTimeout = deadPeerTimeout - pingAfter

	idleTimeout = 90 * time.Second // before an unused connection is closed
)

// The unread responses of a connection must not fill its flow control window, which is 1 GiB in
// net/http. That would stall all other requests to the node.
const (
	maxStreams     = 1000 // each proxied viewer event stream is a long-lived request
	responseWindow = 1 << 20
)

// These headers identify the nodes where there are no certificates. They are removed
// before a handler runs.
const (
	headerFrom = "Sluice-Node-From"
	headerTo   = "Sluice-Node-To"
)

type fromKey struct{}

// From returns the name of the node that sent r. With TLS the name comes from its
// certificate; in plaintext it is not verified. It returns "" if r did not arrive
// through a [Port].
func From(r *http.Request) string {
	name, _ := r.Context().Value(fromKey{}).(string)
	return name
}

// Handle sets the handler for requests from other nodes, replacing any earlier one.
// Requests wait until the first call.
func (p *Port) Handle(h http.Handler) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.handler = h
	if p.serving || p.closed {
		return
	}
	p.serving = true
	p.wg.Go(func() {
		if err := p.server.Serve(p.http); p.ctx.Err() == nil {
			p.log.Error("the cluster HTTP server stopped", "err", err)
		}
	})
}

func (p *Port) newServer() *http.Server {
	s := &http.Server{
		Handler:           http.HandlerFunc(p.serve),
		Protocols:         new(http.Protocols),
		ReadHeaderTimeout: handshakeTimeout,
		IdleTimeout:       2 * idleTimeout, // the client closes first, so no request races with a close
		ErrorLog:          slog.NewLogLogger(p.log.Handler(), slog.LevelDebug),
		ConnState:         p.trackServerConn,
		HTTP2: &http.HTTP2Config{
			MaxConcurrentStreams: maxStreams,
			SendPingTimeout:      pingAfter,
			PingTimeout:          pingTimeout,
			// A slowly read upload must not use up the connection's flow control
			// window.
			MaxReceiveBufferPerConnection: 4<<20 - 1,
			MaxReceiveBufferPerStream:     256 << 10,
			// The sender keeps a buffer of this size for each open request body, such as a WebSocket's.
			MaxReadFrameSize: 16 << 10,
		},
	}
	s.Protocols.SetHTTP2(!p.id.plain())
	s.Protocols.SetUnencryptedHTTP2(p.id.plain())
	return s
}

// trackServerConn makes Close wait for the HTTP server's connections.
func (p *Port) trackServerConn(c net.Conn, state http.ConnState) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch state {
	case http.StateNew: // runs inside Serve, which wg already counts
		p.served[c] = struct{}{}
		p.wg.Add(1)
	case http.StateClosed:
		if _, ok := p.served[c]; ok {
			delete(p.served, c)
			p.wg.Done()
		}
	default:
	}
}

// serve passes a request to the handler and makes Close wait for it.
func (p *Port) serve(w http.ResponseWriter, r *http.Request) {
	if !p.addPending() {
		return // its connection is closed
	}
	defer p.wg.Done()
	from, to := r.Header.Get(headerFrom), r.Header.Get(headerTo)
	r.Header.Del(headerFrom)
	r.Header.Del(headerTo)
	if to != "" && p.id.node != "" && to != p.id.node {
		w.Header().Set(headerTo, p.id.node)
		http.Error(w, fmt.Sprintf("this is node %s, not %s", p.id.node, to), http.StatusMisdirectedRequest)
		return
	}
	p.mu.Lock()
	h := p.handler
	p.mu.Unlock()
	if r.TLS != nil {
		_, from, _ = namesOf(r.TLS.PeerCertificates[0]) // verified in the handshake
	}
	if !isValidName(from) {
		from = ""
	}
	h.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), fromKey{}, from)))
}

// Transport returns a RoundTripper that sends requests for http://NODE/path to that
// node over HTTP/2. It calls address for the node's HOST:PORT on every dial. Requests
// and responses are neither buffered nor modified, except for HTTP/2's window of up to
// 1 MiB. It is 64 KiB for a request that accepts text/event-stream.
func (p *Port) Transport(address func(node string) (string, error)) http.RoundTripper {
	return &transport{port: p, http: p.newTransport(address, responseWindow), streams: p.newTransport(address, eventstream.ProxyWindow)}
}

// newTransport returns a transport that receives at most window bytes of a response that is not read.
func (p *Port) newTransport(address func(node string) (string, error), window int) *http.Transport {
	t := &http.Transport{
		Protocols:          new(http.Protocols),
		DisableCompression: true,
		IdleConnTimeout:    idleTimeout,
		HTTP2:              &http.HTTP2Config{SendPingTimeout: pingAfter, PingTimeout: pingTimeout, MaxReceiveBufferPerStream: window},
		DialContext: func(ctx context.Context, _, host string) (net.Conn, error) {
			node, _, _ := net.SplitHostPort(host) // net/http always passes HOST:PORT
			return p.dialHTTP(ctx, node, address)
		},
	}
	// dialHTTP sets up TLS, so net/http treats the connection as unencrypted.
	t.Protocols.SetUnencryptedHTTP2(true)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.transports = append(p.transports, t)
	return t
}

func (p *Port) dialHTTP(ctx context.Context, node string, address func(string) (string, error)) (net.Conn, error) {
	at, err := address(node)
	if err != nil {
		return nil, err
	}
	c, err := p.connect(ctx, at, node, func(ctx context.Context, c net.Conn) (*conn, error) {
		if p.id.plain() {
			return &conn{Conn: c, node: node}, nil
		}
		return p.id.secure(ctx, c, node, alpnHTTP)
	})
	if err != nil {
		return nil, err // avoid a non-nil interface holding a nil *conn
	}
	return c, nil
}

type transport struct {
	port    *Port
	http    *http.Transport
	streams *http.Transport // for event streams, of which a node may forward thousands
}

func (t *transport) RoundTrip(r *http.Request) (*http.Response, error) {
	node := r.URL.Hostname()
	if !isValidName(node) || r.URL.Port() != "" {
		if r.Body != nil {
			_ = r.Body.Close() // a RoundTripper closes it in any case
		}
		return nil, fmt.Errorf("invalid node name %q", r.URL.Host)
	}
	r = r.Clone(r.Context())
	// Set the header even if the name is empty, to overwrite a value from an external
	// client.
	r.Header.Set(headerFrom, t.port.id.node)
	r.Header.Set(headerTo, node)
	next := t.http
	if slices.Contains(r.Header.Values("Accept"), eventstream.MediaType) {
		next = t.streams
	}
	res, err := next.RoundTrip(r)
	if err != nil {
		return nil, fmt.Errorf("request to node %s: %w", node, err)
	}
	if res.StatusCode == http.StatusMisdirectedRequest && res.Header.Get(headerTo) != "" {
		_ = res.Body.Close() // the body is not needed
		return nil, fmt.Errorf("request to node %s: %w", node, ErrWrongNode)
	}
	return res, nil
}

// CloseIdleConnections supports [http.Client.CloseIdleConnections].
func (t *transport) CloseIdleConnections() {
	t.http.CloseIdleConnections()
	t.streams.CloseIdleConnections()
}
