package addresses

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"reflect"
	"slices"

	"github.com/sluicemedia/sluice/internal/base/env"
)

// OfName returns a ReadFunc that resolves a host name.
func OfName(e *env.Env, name string) ReadFunc {
	return func(ctx context.Context, last []netip.Addr) ([]netip.Addr, error) {
		found, err := lookUp(ctx, e, "ip", name)
		if err != nil {
			return nil, err
		}
		// The resolver reports success if only one of its two queries fails, so a missing family needs its own.
		for _, family := range []struct {
			network  string
			contains func(netip.Addr) bool
		}{{"ip4", netip.Addr.Is4}, {"ip6", netip.Addr.Is6}} {
			if slices.ContainsFunc(found, family.contains) || !slices.ContainsFunc(last, family.contains) {
				continue
			}
			more, err := lookUp(ctx, e, family.network, name)
			if failure, ok := errors.AsType[*net.DNSError](err); ok && !failure.IsNotFound {
				more = slices.DeleteFunc(slices.Clone(last), func(a netip.Addr) bool { return !family.contains(a) })
			}
			found = append(found, more...)
		}
		return found, nil
	}
}

func lookUp(ctx context.Context, e *env.Env, network, name string) ([]netip.Addr, error) {
	found, err := e.LookupNetIP(ctx, network, name)
	for i, a := range found {
		found[i] = a.Unmap()
	}
	return found, err
}

// OnInterfaceChange returns a ReadFunc that calls read only if the machine's interfaces or addresses have
// changed. That takes three requests to the system, whereas the addresses by interface take one for each
// interface, and a host of containers has hundreds.
func OnInterfaceChange(read ReadFunc) ReadFunc {
	var before []any
	return func(ctx context.Context, last []netip.Addr) ([]netip.Addr, error) {
		interfaces, interfacesErr := net.Interfaces()
		addrs, addrsErr := net.InterfaceAddrs()
		now := []any{interfaces, addrs}
		if interfacesErr == nil && addrsErr == nil && reflect.DeepEqual(now, before) {
			return last, nil
		}
		found, err := read(ctx, last)
		if err == nil {
			before = now
		}
		return found, err
	}
}
