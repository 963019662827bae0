package inflight

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"net/netip"

	"github.com/sluicemedia/sluice/gateway/internal/node/ratelimit"
)

// connSize estimates the bytes of a connection: two goroutines, and the buffers of HTTP and TLS.
const connSize = 48 << 10

// conn is a client's connection. While it has requests it is charged with the oldest of them,
// not to its own address: that of a proxy would be the largest, for all of its clients.
type conn struct {
	net  net.Conn
	idle hold

	// Budget.mu guards these.
	requests  int     // including evicted ones
	failures  int     // evicted requests that have ended since the last one that was served
	charged   []*hold // the others, oldest first
	hijacked  bool    // the server no longer reports its state, so it ends with its request
	forgotten bool
}

type connKey struct{}

// ConnContext is an [http.Server.ConnContext] hook. The server also needs ConnState.
func (b *Budget) ConnContext(ctx context.Context, nc net.Conn) context.Context {
	remote, _ := netip.ParseAddrPort(nc.RemoteAddr().String()) // zero unless it is TCP
	c := &conn{net: nc}
	c.idle = hold{key: key{ratelimit.Subnet(remote.Addr()), idle}, size: connSize, conn: c}
	b.mu.Lock()
	b.conns[nc] = c
	b.used += connSize
	evictions := b.admit(&c.idle)
	b.unlock()
	run(evictions)
	return context.WithValue(ctx, connKey{}, c)
}

// ConnState is an [http.Server.ConnState] hook.
func (b *Budget) ConnState(nc net.Conn, state http.ConnState) {
	if state != http.StateClosed && state != http.StateHijacked {
		return
	}
	b.mu.Lock()
	defer b.unlock()
	switch c := b.conns[nc]; {
	case c == nil:
	case state == http.StateHijacked && c.requests > 0:
		c.hijacked = true
	default:
		b.forget(c)
	}
}

// chargeIdle charges a connection, which may be nil, to its own address if none of its requests
// is charged. Otherwise other callers would give way for its bytes. b.mu is held.
func (b *Budget) chargeIdle(c *conn) {
	if c != nil && !c.forgotten && len(c.charged) == 0 && c.idle.element == nil {
		b.charge(&c.idle)
	}
}

// forget stops counting a connection. b.mu is held.
func (b *Budget) forget(c *conn) {
	if !c.forgotten {
		c.forgotten = true
		b.discharge(&c.idle)
		b.used -= connSize
		delete(b.conns, c.net)
	}
}

// close does not send TLS's close_notify, which could block.
func (c *conn) close() {
	nc := c.net
	if secure, ok := nc.(*tls.Conn); ok {
		nc = secure.NetConn()
	}
	_ = nc.Close() // fails only if it is closed already
}
