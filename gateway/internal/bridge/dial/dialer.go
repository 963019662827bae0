// Package dial connects to the servers of sources and destinations. Their URLs come from
// callers of the API, so it keeps them from reaching into the node's own network.
//
// A name is resolved for each connection, and the checked address is the one that is dialed.
// No proxy is used.
package dial

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/base/env"
)

const (
	// maxAddresses is how many addresses of a name are considered.
	maxAddresses = 32
	// fallbackTimeout limits a connection attempt if the name has another address.
	fallbackTimeout = 2 * time.Second
)

// Config states which addresses a Dialer reaches.
type Config struct {
	Allow Allow
	// OnlyAllowed also refuses public addresses that are not in Allow.
	OnlyAllowed bool
	// Forbidden, if not nil, returns the HOST:PORT of listeners that are refused despite Allow.
	// HOST may be a name. An empty or unspecified one means every address of this machine.
	Forbidden func() []string
	Env       *env.Env
}

// Dialer implements bridge.Dialer. It is safe for concurrent use. Resolving, connecting and
// the TLS handshake take at most bridge.SilenceTimeout together.
type Dialer struct {
	cfg            Config
	allow          atomic.Pointer[Allow] // replaces that of cfg
	lookup         func(ctx context.Context, network, host string) ([]netip.Addr, error)
	connect        func(ctx context.Context, network, address string) (net.Conn, error)
	interfaceAddrs func() ([]net.Addr, error)
	roots          *x509.CertPool // nil for those of the system
}

var _ bridge.Dialer = (*Dialer)(nil)

// New returns a Dialer.
func New(cfg Config) *Dialer {
	d := &Dialer{cfg: cfg, lookup: net.DefaultResolver.LookupNetIP, connect: cfg.Env.Dialer(&net.Dialer{}), interfaceAddrs: net.InterfaceAddrs}
	d.SetAllow(cfg.Allow)
	if cfg.Env.IsSimulated() { // such a network has no names
		d.lookup = func(context.Context, string, string) ([]netip.Addr, error) { return nil, nil }
	}
	return d
}

// SetAllow replaces Config.Allow for later connections.
func (d *Dialer) SetAllow(a Allow) { d.allow.Store(&a) }

// Env returns the environment in which a protocol opens its own sockets.
func (d *Dialer) Env() *env.Env { return d.cfg.Env }

// Resolve returns an allowed address of HOST:PORT. It prefers IPv4, as net.ResolveUDPAddr does.
func (d *Dialer) Resolve(ctx context.Context, address string) (netip.AddrPort, error) {
	ctx, cancel := context.WithTimeout(ctx, bridge.SilenceTimeout)
	defer cancel()
	allowed, err := d.resolve(ctx, address)
	if err != nil {
		return netip.AddrPort{}, err
	}
	return allowed[max(0, slices.IndexFunc(allowed, func(a netip.AddrPort) bool { return a.Addr().Is4() }))], nil
}

// resolve returns the allowed addresses of HOST:PORT, or an error if there are none.
func (d *Dialer) resolve(ctx context.Context, address string) (allowed []netip.AddrPort, err error) {
	host, service, splitErr := net.SplitHostPort(address)
	port, err := strconv.ParseUint(service, 10, 16)
	if splitErr != nil || err != nil || host == "" {
		return nil, fmt.Errorf("%w: want HOST:PORT", bridge.ErrAddress)
	}
	ips, err := d.addresses(ctx, host)
	for _, ip := range ips[:min(len(ips), maxAddresses)] {
		if err = d.check(ctx, ip.Unmap(), uint16(port)); err == nil {
			allowed = append(allowed, netip.AddrPortFrom(ip.Unmap(), uint16(port)))
		}
	}
	if len(allowed) == 0 {
		return nil, err
	}
	return allowed, nil
}

// addresses returns at least one address of a name or an IP literal, or an error.
func (d *Dialer) addresses(ctx context.Context, host string) ([]netip.Addr, error) {
	if ip, err := netip.ParseAddr(host); err == nil {
		return []netip.Addr{ip}, nil
	}
	ips, err := d.lookup(ctx, "ip", host)
	if err != nil || len(ips) == 0 {
		// The resolver's error repeats the name, which after a redirect is a peer's text.
		return nil, fmt.Errorf("resolve the host: %w", cmp.Or(ctx.Err(), errNoAddress))
	}
	return ips, nil
}

var errNoAddress = errors.New("DNS gave no address")

// DialContext connects to the first allowed address of HOST:PORT that accepts.
func (d *Dialer) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, bridge.SilenceTimeout)
	defer cancel()
	allowed, err := d.resolve(ctx, address)
	if err != nil {
		return nil, err
	}
	// If one IP version is broken, its addresses must not use up the time (RFC 8305 section 4).
	if i := slices.IndexFunc(allowed, func(a netip.AddrPort) bool { return a.Addr().Is4() != allowed[0].Addr().Is4() }); i > 1 {
		allowed[1], allowed[i] = allowed[i], allowed[1]
	}
	for ; len(allowed) > 1; allowed = allowed[1:] {
		attempt, cancel := context.WithTimeout(ctx, fallbackTimeout)
		c, err := d.connect(attempt, network, allowed[0].String())
		cancel()
		if err == nil {
			return c, nil
		}
	}
	return d.connect(ctx, network, allowed[0].String())
}
