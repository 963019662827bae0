//go:build linux

package gatewaytest

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httputil"
	"sync"
	"testing"
	"time"
)

// Balancer is a typical HTTP load balancer. It probes each node's /readyz every 100 ms,
// distributes requests round-robin among the ready nodes, streams responses without
// buffering, and tries the next node if a dial fails. Media does not pass through it.
type Balancer struct {
	URL string

	ns      *Namespace
	server  *http.Server
	probing sync.WaitGroup
	ctx     context.Context // ends with the test
	probes  *http.Client

	mu    sync.Mutex // guards the fields below
	nodes []*backend
	next  int
}

// backend is a node behind the balancer.
type backend struct {
	member    *Member
	transport *http.Transport
	up        bool
}

const (
	probeInterval = 100 * time.Millisecond
	probeTimeout  = 500 * time.Millisecond
)

var errNoNode = errors.New("no node is ready")

// startBalancer runs a balancer until the test ends.
func startBalancer(t testing.TB, ns *Namespace, address string) *Balancer {
	t.Helper()
	listener, err := listenIn(ns, address)
	if err != nil {
		t.Fatalf("balancer: %v", err)
	}
	ctx, stop := context.WithCancel(context.WithoutCancel(t.Context()))
	b := &Balancer{URL: "http://" + address, ns: ns, ctx: ctx}
	b.probes = &http.Client{Timeout: probeTimeout, Transport: b.newTransport()}
	b.server = &http.Server{Handler: &httputil.ReverseProxy{
		Transport:     b,
		FlushInterval: -1,
		ErrorLog:      slog.NewLogLogger(slog.DiscardHandler, slog.LevelDebug), // responses are cut off when a node exits
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetXForwarded()
			r.Out.URL.Scheme, r.Out.URL.Host = "http", r.In.Host // RoundTrip chooses the node
			r.Out.Host = r.In.Host
		},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) },
	}}
	var serving sync.WaitGroup
	serving.Go(func() { _ = b.server.Serve(listener) }) // returns on Close
	t.Cleanup(func() {
		stop()
		b.server.Close()
		serving.Wait()
		b.probing.Wait()
		for _, n := range b.nodes {
			n.transport.CloseIdleConnections()
		}
		b.probes.CloseIdleConnections()
	})
	return b
}

func (b *Balancer) newTransport() *http.Transport {
	dial := (&net.Dialer{Timeout: time.Second}).DialContext
	if b.ns != nil {
		dial = b.ns.Dial
	}
	return &http.Transport{DialContext: dial, MaxIdleConnsPerHost: 64, IdleConnTimeout: 10 * time.Second}
}

// add adds a backend and starts probing it.
func (b *Balancer) add(m *Member) {
	n := &backend{member: m, transport: b.newTransport()}
	b.mu.Lock()
	b.nodes = append(b.nodes, n)
	b.mu.Unlock()
	b.probing.Go(func() {
		tick := time.NewTicker(probeInterval)
		defer tick.Stop()
		for {
			up := b.probe(m.URL + "/readyz")
			b.mu.Lock()
			n.up = up
			b.mu.Unlock()
			select {
			case <-tick.C:
			case <-b.ctx.Done():
				return
			}
		}
	})
}

func (b *Balancer) probe(url string) bool {
	req, err := http.NewRequestWithContext(b.ctx, http.MethodGet, url, http.NoBody)
	if err != nil {
		return false
	}
	resp, err := b.probes.Do(req)
	if err != nil {
		return false
	}
	defer resp.Body.Close()
	_, err = io.Copy(io.Discard, resp.Body)
	return err == nil && resp.StatusCode == http.StatusOK
}

// waitUp waits until the balancer has seen that a node is ready.
func (b *Balancer) waitUp(m *Member) {
	for b.ctx.Err() == nil {
		b.mu.Lock()
		for _, n := range b.nodes {
			if n.member == m && n.up {
				b.mu.Unlock()
				return
			}
		}
		b.mu.Unlock()
		time.Sleep(probeInterval / 10)
	}
}

// choose returns the next ready backend that has not been tried, or nil.
func (b *Balancer) choose(tried map[*backend]bool) *backend {
	b.mu.Lock()
	defer b.mu.Unlock()
	for range b.nodes {
		n := b.nodes[b.next%len(b.nodes)]
		b.next++
		if n.up && !tried[n] {
			return n
		}
	}
	return nil
}

// RoundTrip sends a request to a ready node. After a failed dial it tries the next
// node, which is safe because nothing was sent.
func (b *Balancer) RoundTrip(r *http.Request) (*http.Response, error) {
	// The server closes the request body when the response begins. A transport that was still reading it
	// would abort that response.
	var body []byte
	if r.Body != nil {
		defer r.Body.Close()
		var err error
		if body, err = io.ReadAll(r.Body); err != nil {
			return nil, err
		}
	}
	tried := map[*backend]bool{}
	err := errNoNode
	for {
		n := b.choose(tried)
		if n == nil {
			return nil, err
		}
		tried[n] = true
		out := r.Clone(r.Context())
		out.URL.Host = n.member.host + ":8080"
		if body != nil {
			out.Body = io.NopCloser(bytes.NewReader(body))
		}
		var resp *http.Response
		resp, err = n.transport.RoundTrip(out)
		var failed *net.OpError
		if err == nil || !errors.As(err, &failed) || failed.Op != "dial" {
			return resp, err
		}
	}
}
