package ports

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"net"
	"slices"

	"github.com/pires/go-proxyproto"
)

// maxHeaderV1 is the longest header of version 1, in bytes. The library limits
// version 2 to 4 KiB.
const maxHeaderV1 = 107

// Proxied describes a connection that began with a PROXY protocol header.
type Proxied struct {
	TLS    bool     // the proxy reports that the client connected to it over TLS
	client net.Addr // nil: the header has none, as in a health check
}

// ProxiedOf returns the PROXY protocol information of an accepted connection, or nil if
// it had no header.
func ProxiedOf(c net.Conn) *Proxied {
	if c := unwrap(c); c != nil {
		return c.proxied
	}
	return nil
}

var errProxyHeader = errors.New("invalid PROXY protocol header")

// readProxyHeader consumes the header and keeps the bytes that follow it.
func (c *conn) readProxyHeader() error {
	r := bufio.NewReaderSize(c.Conn, 2*maxHeaderV1)
	if _, err := r.Peek(1); err != nil { // a TCP health check sends nothing
		return err
	}
	bufferHeaderV1(r)
	header, err := proxyproto.Read(r)
	if err != nil {
		return fmt.Errorf("%w: %w", errProxyHeader, err)
	}
	c.proxied = &Proxied{TLS: clientUsedTLS(header)}
	if client, _, ok := header.TCPAddrs(); ok && header.Command.IsProxy() {
		c.proxied.client = client
	}
	rest, err := r.Peek(r.Buffered())
	c.peeked = rest
	return err
}

// bufferHeaderV1 waits for the whole line of a version 1 header, because the
// library refuses one that arrives in several segments.
func bufferHeaderV1(r *bufio.Reader) {
	for n := 1; n <= maxHeaderV1; n++ {
		line, err := r.Peek(n)
		if err != nil || line[n-1] == '\n' || !bytes.HasPrefix(proxyproto.SIGV1, line[:min(n, len(proxyproto.SIGV1))]) {
			return
		}
	}
}

func clientUsedTLS(header *proxyproto.Header) bool {
	const clientSSL = 0x01   // PP2_CLIENT_SSL, section 2.2.6 of the specification
	tlvs, _ := header.TLVs() // malformed extensions report nothing
	return slices.ContainsFunc(tlvs, func(tlv proxyproto.TLV) bool {
		return tlv.Type == proxyproto.PP2_TYPE_SSL && len(tlv.Value) > 0 && tlv.Value[0]&clientSSL != 0
	})
}

// isProxy reports whether the peer of a new connection must send a header.
func (p *port) isProxy(c net.Conn) bool {
	peer, ok := c.RemoteAddr().(*net.TCPAddr)
	return ok && p.cfg.Proxies != nil && p.cfg.Proxies.Contains(peer.AddrPort().Addr().Unmap())
}

// warnOfInvalidHeader logs once per port if err shows a misconfigured proxy.
func (p *port) warnOfInvalidHeader(c *conn, err error) {
	if errors.Is(err, errProxyHeader) {
		p.warnInvalid.Do(func() {
			p.cfg.Log.Warn("a trusted proxy sent no valid PROXY protocol header: enable it at the proxy, or remove --proxy-protocol",
				"addr", p.addr, "peer", c.RemoteAddr().String(), "err", err)
		})
	}
}

// warnOfUnexpectedHeader logs once per port if the first bytes are a header
// that the peer may not send. Such a connection fails as any malformed one does.
func (p *port) warnOfUnexpectedHeader(c *conn) {
	if c.proxied == nil && (bytes.HasPrefix(c.peeked, []byte("PROXY ")) || bytes.HasPrefix(c.peeked, proxyproto.SIGV2[:sniffLen])) {
		p.warnUnexpected.Do(func() {
			p.cfg.Log.Warn("a PROXY protocol header was refused: if the peer is your proxy, set --proxy-protocol and add it to --trusted-proxies",
				"addr", p.addr, "peer", c.RemoteAddr().String())
		})
	}
}
