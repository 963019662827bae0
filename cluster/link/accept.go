package link

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/sluicemedia/sluice/internal/base/pending"
	"github.com/sluicemedia/sluice/internal/base/retry"
)

// tlsHandshakeRecord is the content type of a TLS handshake record, and thus the first
// byte of a TLS connection.
const tlsHandshakeRecord = 22

// accept accepts connections until the port is closed.
func (p *Port) accept() {
	for {
		c, err := p.listener.Accept()
		if p.ctx.Err() != nil {
			if err == nil {
				_ = c.Close() // the port is closed
			}
			return
		}
		if err != nil {
			// Most likely out of file descriptors, which is temporary.
			p.log.Error("failed to accept a cluster connection", "err", err)
			_ = retry.Sleep(p.ctx, 100*time.Millisecond) // Accept fails once the port is closed
			continue
		}
		t, err := p.track(c)
		if err != nil {
			return // the port was closed meanwhile
		}
		counted := p.handshakes.Track(t, func(reason error) { p.logRefusal(c, reason) })
		p.wg.Go(func() { p.serveConn(counted) })
	}
}

// serveConn performs the handshake on an accepted connection and hands it to the
// listener for its protocol.
func (p *Port) serveConn(raw net.Conn) {
	ctx, cancel := context.WithTimeout(p.ctx, handshakeTimeout)
	defer cancel()
	if err := p.receive(ctx, &conn{Conn: raw}); err != nil {
		_ = raw.Close() // the first error is the relevant one
		if p.ctx.Err() == nil && !errors.Is(err, io.EOF) && !errors.Is(err, net.ErrClosed) {
			p.logRefusal(raw, err)
		}
	}
}

func (p *Port) receive(ctx context.Context, c *conn) error {
	if err := c.SetDeadline(time.Now().Add(handshakeTimeout)); err != nil {
		return err
	}
	first, err := c.peek()
	switch {
	case err != nil:
		return err
	case !p.id.plain() && first == tlsHandshakeRecord:
		return p.receiveTLS(ctx, c)
	case !p.id.plain():
		_, err := c.Write([]byte{byte(ackTLSRequired)})
		return errors.Join(errors.New("the peer uses plain text: give it the --cluster-ca of this cluster"), err)
	case first == tlsHandshakeRecord:
		return errors.New("the peer uses TLS, but this node has no certificate: give this node the --cluster-ca too")
	case first >= 'A' && first <= 'Z': // an HTTP method, or the PRI of HTTP/2
		return p.deliverHTTP(ctx, c)
	}
	h, err := readHello(c)
	if err != nil {
		return err
	}
	c.node = h.from
	if h.to != "" && p.id.node != "" && h.to != p.id.node {
		_, err := c.Write([]byte{byte(ackWrongNode)})
		return errors.Join(fmt.Errorf("the peer dialed node %s: %w", h.to, ErrWrongNode), err)
	}
	return p.deliver(ctx, h.proto, c)
}

func (p *Port) receiveTLS(ctx context.Context, raw *conn) error {
	c := tls.Server(raw, p.id.serverTLS())
	if err := c.HandshakeContext(ctx); err != nil {
		return err
	}
	state := c.ConnectionState()
	switch state.NegotiatedProtocol {
	case alpnHTTP:
		return p.deliverHTTP(ctx, c) // http.Server needs the *tls.Conn itself
	case alpnJoin:
		return errors.Join(p.id.serveJoin(c), c.Close())
	}
	_, node, err := namesOf(state.PeerCertificates[0])
	if err != nil {
		return err
	}
	for _, proto := range []Protocol{Raft, Media} {
		if proto.alpn() == state.NegotiatedProtocol {
			return p.deliver(ctx, proto, &conn{Conn: c, node: node})
		}
	}
	return fmt.Errorf("unsupported protocol %q", state.NegotiatedProtocol)
}

func (p *Port) deliverHTTP(ctx context.Context, c net.Conn) error {
	if err := c.SetDeadline(time.Time{}); err != nil {
		return err
	}
	pending.Of(c).Admit()
	if !p.http.put(c, ctx.Done()) {
		return ErrRefused
	}
	return nil
}

// deliver acknowledges a connection and hands it to the listener for its protocol.
func (p *Port) deliver(ctx context.Context, proto Protocol, c *conn) error {
	l := p.listenerFor(proto)
	if l == nil {
		// The protocol's listener is not open yet or was closed. io.EOF keeps this out
		// of the log.
		_, err := c.Write([]byte{byte(ackNoListener)})
		return errors.Join(err, io.EOF)
	}
	if _, err := c.Write([]byte{byte(ackAccepted)}); err != nil {
		return err
	}
	if err := c.SetDeadline(time.Time{}); err != nil {
		return err
	}
	pending.Of(c).Admit()
	if !l.put(c, ctx.Done()) {
		return ErrRefused
	}
	return nil
}
