package gateway

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/addresses"
	"github.com/sluicemedia/sluice/gateway/internal/node/kubernetes"
	"github.com/sluicemedia/sluice/internal/rtc/mux"
)

// The intervals at which a node reads its addresses again.
const (
	interfacesInterval = 2 * time.Second
	nameInterval       = 10 * time.Second
	kubernetesInterval = time.Minute // all pods ask one API server
)

// kubernetesPrefix begins an entry of --advertise that names a Kubernetes node.
const kubernetesPrefix = "kubernetes:"

var hostName = regexp.MustCompile(`^[A-Za-z0-9_]([A-Za-z0-9_.-]{0,252}[A-Za-z0-9_.])?$`)

// checkAddresses validates --advertise and --interfaces.
func (c *Config) checkAddresses() error {
	var errs []error
	bindAddr := c.mediaBindAddr()
	for _, entry := range c.Advertise {
		text, _, isPortValid := splitAdvertised(entry)
		a, err := netip.ParseAddr(text)
		node, isNode := strings.CutPrefix(text, kubernetesPrefix)
		switch {
		case !isPortValid:
			errs = append(errs, fmt.Errorf("advertise: the port in %q is not a number from 1 to 65535", entry))
		case isNode && hostName.MatchString(node):
		case err != nil && (!hostName.MatchString(text) || !strings.ContainsFunc(text, isLetter)):
			errs = append(errs, fmt.Errorf("advertise: %q is neither an IP address nor a host name, with an optional port", entry))
		case err != nil: // a host name
		case isUnreachable(a):
			errs = append(errs, fmt.Errorf("advertise: %s cannot be reached by clients", a))
		case bindAddr.IsValid() && bindAddr.Is4() != a.Unmap().Is4():
			errs = append(errs, fmt.Errorf("advertise: %s is unreachable, because media listens only on %s: --media [::]:%d accepts IPv4 and IPv6", a, bindAddr, defaultMediaPort))
		}
	}
	for _, pattern := range c.Interfaces {
		if _, err := path.Match(strings.TrimPrefix(pattern, "!"), ""); err != nil || strings.TrimPrefix(pattern, "!") == "" {
			errs = append(errs, fmt.Errorf("interfaces: %q is not an interface pattern such as eth0, eth* or !docker0", pattern))
		}
	}
	return errors.Join(errs...)
}

// splitAdvertised returns the host and the port of an entry of --advertise. The port is 0 if it has none.
func splitAdvertised(entry string) (host string, port uint16, isPortValid bool) {
	rest, isNode := strings.CutPrefix(entry, kubernetesPrefix)
	host, portText, err := net.SplitHostPort(rest)
	if err != nil || strings.Contains(portText, "/") { // it has no port, or is a URL
		return entry, 0, true
	}
	if isNode {
		host = kubernetesPrefix + host
	}
	number, err := strconv.ParseUint(portText, 10, 16)
	return host, uint16(number), err == nil && number != 0
}

// addrsOf returns the distinct addresses of candidates.
func addrsOf(candidates []netip.AddrPort) (addrs []netip.Addr) {
	for _, c := range candidates {
		if !slices.Contains(addrs, c.Addr()) {
			addrs = append(addrs, c.Addr())
		}
	}
	return addrs
}

func isLetter(r rune) bool { return r|0x20 >= 'a' && r|0x20 <= 'z' }

// mediaBindAddr returns the IP address that the media port binds to. It returns the
// zero Addr for a wildcard or a host name.
func (c *Config) mediaBindAddr() netip.Addr {
	address := c.Media
	if host, _, err := splitAddress(c.Media); err != nil || host == "" {
		address = c.HTTP
	}
	host, _, err := splitAddress(address)
	if err != nil {
		return netip.Addr{}
	}
	ip, err := netip.ParseAddr(host)
	if err != nil || ip.IsUnspecified() {
		return netip.Addr{}
	}
	return ip.Unmap()
}

// readAddresses finds the media addresses to advertise to clients: the resolved entries of
// --advertise or, if media is a wildcard, the addresses of the selected interfaces. If the
// result has none, media itself is advertised.
func (c *Config) readAddresses(ctx context.Context, media netip.Addr) (*addresses.Follower, error) {
	var sources []addresses.Source
	for _, entry := range c.Advertise {
		sources = append(sources, c.advertisedSource(entry, media))
	}
	if len(sources) == 0 && media.IsUnspecified() {
		sources = append(sources, c.interfacesSource())
	}
	return addresses.New(ctx, sources)
}

// advertisedSource returns the source for an entry of --advertise.
func (c *Config) advertisedSource(entry string, media netip.Addr) addresses.Source {
	text, port, _ := splitAdvertised(entry) // Check has validated it
	resolve, interval := c.resolverOf(text, media)
	read := func(ctx context.Context, last []netip.Addr) ([]netip.Addr, error) {
		found, err := resolve(ctx, last)
		if err != nil {
			return nil, fmt.Errorf("advertise: %w", err)
		}
		found = slices.DeleteFunc(found, isUnreachable)
		if len(found) == 0 {
			return nil, fmt.Errorf("advertise: %s has no address that clients can reach", text)
		}
		return found, nil
	}
	return addresses.Source{Name: text, Port: port, Interval: interval, Read: read}
}

// interfacesSource returns the source for --interfaces.
func (c *Config) interfacesSource() addresses.Source {
	read := func(_ context.Context, last []netip.Addr) ([]netip.Addr, error) {
		if last == nil {
			return c.interfaceAddrs()
		}
		// A pattern without a match is a mistake only at the start. Later, its interface has gone.
		return mux.InterfaceAddresses(func(name string) bool { return matchesInterface(c.Interfaces, name) })
	}
	s := addresses.Source{Name: "interfaces", Interval: interfacesInterval, Read: addresses.OnInterfaceChange(read)}
	switch {
	case c.Env != nil && c.Env.Interfaces != nil:
		s.Read = func(context.Context, []netip.Addr) ([]netip.Addr, error) { return c.Env.Interfaces(), nil }
	case c.Env.IsSimulated(): // the real machine's changes do not concern it
		s.Interval = 0
	}
	return s
}

// isUnreachable reports whether no client can send media to an address.
func isUnreachable(a netip.Addr) bool {
	return a.Unmap().IsUnspecified() || a.IsMulticast() || a.Zone() != ""
}

// resolverOf returns the function that resolves the host of an entry of --advertise, and how often to call it.
func (c *Config) resolverOf(text string, media netip.Addr) (addresses.ReadFunc, time.Duration) {
	if a, err := netip.ParseAddr(text); err == nil {
		return func(context.Context, []netip.Addr) ([]netip.Addr, error) { return []netip.Addr{a.Unmap()}, nil }, 0
	}
	if node, ok := strings.CutPrefix(text, kubernetesPrefix); ok {
		return func(ctx context.Context, _ []netip.Addr) ([]netip.Addr, error) {
			found, err := externalIPs(ctx, node, media)
			if err != nil {
				return nil, fmt.Errorf("look up the Kubernetes node %s: %w", node, err)
			}
			return found, nil
		}, kubernetesInterval
	}
	lookUp := addresses.OfName(c.Env, text)
	return func(ctx context.Context, last []netip.Addr) ([]netip.Addr, error) {
		found, err := lookUp(ctx, last)
		if err != nil {
			return nil, fmt.Errorf("look up %s: %w; use IP addresses if this machine cannot resolve the name", text, err)
		}
		return found, nil
	}, nameInterval
}

// externalIPs returns the public addresses of a Kubernetes node at which media can be reached.
func externalIPs(ctx context.Context, node string, media netip.Addr) ([]netip.Addr, error) {
	client, err := kubernetes.InPod()
	if err != nil {
		return nil, err
	}
	found, err := client.ExternalIPs(ctx, node)
	if err != nil || media.IsUnspecified() {
		return found, err
	}
	found = slices.DeleteFunc(found, func(a netip.Addr) bool { return a.Is4() != media.Unmap().Is4() })
	if len(found) == 0 {
		return nil, fmt.Errorf("it has no ExternalIP in the address family of %s, on which media listens", media)
	}
	return found, nil
}

// interfaceAddrs returns the addresses of the interfaces that --interfaces selects.
func (c *Config) interfaceAddrs() ([]netip.Addr, error) {
	var available []string
	matched := false
	addrs, err := mux.InterfaceAddresses(func(name string) bool {
		available = append(available, name)
		if !matchesInterface(c.Interfaces, name) {
			return false
		}
		matched = true
		return true
	})
	switch {
	case err != nil:
		return nil, err
	case !matched && hasPositivePattern(c.Interfaces):
		return nil, fmt.Errorf("interfaces: %s not found; available: %s", strings.Join(c.Interfaces, ","), strings.Join(available, ", "))
	default:
		return addrs, nil
	}
}

// matchesInterface reports whether patterns select the named interface: no "!" pattern
// matches it, and either a positive pattern matches it or there is no positive pattern.
func matchesInterface(patterns []string, name string) bool {
	included := !hasPositivePattern(patterns)
	for _, p := range patterns {
		glob, negated := strings.CutPrefix(p, "!")
		if match, err := path.Match(glob, name); err != nil || !match {
			continue // Check reports malformed patterns
		}
		if negated {
			return false
		}
		included = true
	}
	return included
}

// hasPositivePattern reports whether any pattern lacks the "!" prefix.
func hasPositivePattern(patterns []string) bool {
	return slices.ContainsFunc(patterns, func(p string) bool { return !strings.HasPrefix(p, "!") })
}
