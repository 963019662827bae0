package noderpc

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
)

// HTTP/2 has no Upgrade, so a WebSocket travels between nodes in the request and
// response bodies of a POST below tunnelPath.
const (
	tunnelPath     = "/tunnel"
	headerUpgraded = "Sluice-Upgraded" // stands for status 101
)

// connectionHeaders are not allowed in HTTP/2 (RFC 9113 section 8.2.2).
var connectionHeaders = []string{"Connection", "Upgrade", "Keep-Alive", "Proxy-Connection", "Transfer-Encoding"}

// tunnel lets another node serve a WebSocket upgrade, and copies data in both
// directions until either side closes.
func (p *Proxy) tunnel(w http.ResponseWriter, r *http.Request, node string) error {
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	body, toNode := io.Pipe()
	defer func() { _ = toNode.Close() }()
	out := r.Clone(ctx)
	out.Method, out.Body, out.ContentLength, out.RequestURI = http.MethodPost, body, -1, ""
	out.URL = &url.URL{Scheme: "http", Host: node, Path: tunnelPath + r.URL.Path, RawQuery: r.URL.RawQuery}
	for _, name := range connectionHeaders {
		out.Header.Del(name)
	}
	setHopHeaders(out.Header, w, r)
	resp, err := p.Transport.RoundTrip(out)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrUnreachable, err)
	}
	defer resp.Body.Close()
	if err := httpx.ChargeBody(w, bufferedBytes(r, resp)); err != nil {
		return err
	}
	upgraded := resp.Header.Get(headerUpgraded) != ""
	resp.Header.Del(headerUpgraded)
	p.rewriteHeaders(resp.Header, w.Header())
	maps.Copy(w.Header(), resp.Header)
	if !upgraded {
		w.WriteHeader(resp.StatusCode)
		_, _ = io.Copy(w, resp.Body) // too late to report an error to the client
		return nil
	}
	w.Header().Set("Connection", "Upgrade")
	w.Header().Set("Upgrade", "websocket")
	w.Header().Del("Date") // net/http adds one
	w.WriteHeader(http.StatusSwitchingProtocols)
	conn, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return fmt.Errorf("noderpc: tunnel a WebSocket: %w", err)
	}
	// From here on, an error only means that one side has closed the tunnel.
	_ = conn.SetReadDeadline(time.Time{})
	var wg sync.WaitGroup
	wg.Go(func() {
		_, err := io.Copy(toNode, buffered)
		_ = toNode.CloseWithError(err)
	})
	_, _ = io.Copy(deadlineConn{conn}, resp.Body)
	_ = conn.Close()
	cancel()
	_ = body.Close()
	wg.Wait()
	return nil
}

// deadlineConn sets a deadline before each write, so a stalled client cannot block the tunnel.
type deadlineConn struct{ net.Conn }

func (c deadlineConn) Write(b []byte) (int, error) {
	_ = c.SetWriteDeadline(time.Now().Add(httpx.StreamTimeout)) // Write fails too if this does
	return c.Conn.Write(b)
}

// acceptTunnel turns a request from tunnel back into a WebSocket upgrade and passes
// it to proxied.
func acceptTunnel(proxied http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		in := new(*r)
		in.Method, in.Proto, in.ProtoMajor, in.ProtoMinor = http.MethodGet, "HTTP/1.1", 1, 1
		in.Header = r.Header.Clone()
		in.Header.Set("Connection", "Upgrade")
		in.Header.Set("Upgrade", "websocket")
		in.Body, in.ContentLength = http.NoBody, 0
		in.URL = &url.URL{Path: publicPath + strings.TrimPrefix(r.URL.Path, tunnelPath), RawQuery: r.URL.RawQuery}
		t := &tunnelWriter{ResponseWriter: w, body: r.Body}
		defer t.close()
		proxied.ServeHTTP(t, in)
	})
}

// tunnelWriter is an HTTP/2 response that can be hijacked. The hijacked connection
// reads the request body and writes the response body.
type tunnelWriter struct {
	http.ResponseWriter
	body    io.Reader
	conn    net.Conn // the other end of the hijacked connection; nil before Hijack
	copiers sync.WaitGroup
}

func (t *tunnelWriter) WriteHeader(status int) {
	if status == http.StatusSwitchingProtocols {
		t.Header().Set(headerUpgraded, "1")
		for _, name := range connectionHeaders {
			t.Header().Del(name)
		}
		status = http.StatusOK
	}
	t.ResponseWriter.WriteHeader(status)
}

// Hijack implements http.Hijacker.
func (t *tunnelWriter) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	if t.conn != nil {
		return nil, nil, http.ErrHijacked
	}
	control := http.NewResponseController(t.ResponseWriter)
	_ = control.SetReadDeadline(time.Time{}) // fails only if the writer has no deadlines
	if err := control.Flush(); err != nil {
		return nil, nil, err
	}
	local, hijacked := net.Pipe()
	t.conn = local
	t.copiers.Go(func() {
		_, _ = io.Copy(local, t.body)
		_ = local.Close()
	})
	t.copiers.Go(func() { _, _ = io.Copy(flushWriter{t.ResponseWriter, control}, local) })
	return hijacked, bufio.NewReadWriter(bufio.NewReader(hijacked), bufio.NewWriter(hijacked)), nil
}

// close stops the goroutines that Hijack started and waits for them.
func (t *tunnelWriter) close() {
	if t.conn == nil {
		return
	}
	_ = t.conn.Close()
	control := http.NewResponseController(t.ResponseWriter)
	_ = control.SetReadDeadline(time.Unix(1, 0))                  // interrupts the read of the body
	_ = control.SetWriteDeadline(time.Now().Add(2 * time.Second)) // and a write to a stalled node
	t.copiers.Wait()
}

// flushWriter flushes after each write.
type flushWriter struct {
	io.Writer
	control *http.ResponseController
}

func (f flushWriter) Write(b []byte) (int, error) {
	n, err := f.Writer.Write(b)
	return n, errors.Join(err, f.control.Flush())
}
