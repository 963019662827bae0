package dial

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
)

// ErrNotListed is the bridge.ErrAddress that an entry of Allow would remove.
var ErrNotListed = fmt.Errorf("%w: it is not in --dial-allow", bridge.ErrAddress)

// check returns bridge.ErrAddress unless the node may reach an unmapped address. The error
// omits the address, so that callers of the API cannot query the node's private DNS.
func (d *Dialer) check(ctx context.Context, ip netip.Addr, port uint16) error {
	final, allow := destination(ip), d.allow.Load()
	isListed := allow.contains(final, port)
	switch {
	case port == 0 || ip.Zone() != "" || neverAllowed.contains(final):
		return fmt.Errorf("%w: it is link-local, multicast, unspecified or reserved", bridge.ErrAddress)
	case d.cfg.OnlyAllowed && !isListed:
		return fmt.Errorf("%w, which a node without authentication needs for all", ErrNotListed)
	case !isPublic(final) && !isListed, !isPublic(ip) && !allow.contains(ip, port):
		return fmt.Errorf("%w, and not public", ErrNotListed)
	case d.cfg.Forbidden != nil && slices.ContainsFunc(d.cfg.Forbidden(), func(l string) bool { return d.mayListenAt(ctx, l, final, port) }):
		return fmt.Errorf("%w: it is the admin or cluster port of a node", bridge.ErrAddress)
	}
	return nil
}

// mayListenAt reports whether a listener on HOST:PORT accepts connections to an address. If the
// port is the same and the listener's addresses cannot be determined, it reports true.
func (d *Dialer) mayListenAt(ctx context.Context, listener string, ip netip.Addr, port uint16) bool {
	host, service, err := net.SplitHostPort(listener)
	if err != nil {
		return false // it is turned off
	}
	number, err := strconv.Atoi(service)
	if err != nil {
		number, err = net.DefaultResolver.LookupPort(ctx, "tcp", service)
	}
	if err != nil || number != int(port) {
		return false
	}
	if host == "" {
		return d.mayBeLocal(ip)
	}
	bound, err := d.addresses(ctx, host)
	return err != nil || slices.ContainsFunc(bound, func(b netip.Addr) bool {
		b = destination(b)
		return b == ip || b.IsUnspecified() && d.mayBeLocal(ip)
	})
}

// mayBeLocal reports whether ip is an address of this machine, or those cannot be listed.
func (d *Dialer) mayBeLocal(ip netip.Addr) bool {
	local, err := d.interfaceAddrs()
	return ip.IsLoopback() || err != nil || slices.ContainsFunc(local, func(a net.Addr) bool {
		prefix, err := netip.ParsePrefix(a.String())
		return err == nil && destination(prefix.Addr()) == ip
	})
}
