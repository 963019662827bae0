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

	"github.com/sluicemedia/sluice/internal/node/kubernetes"
	"github.com/sluicemedia/sluice/session"
)

// lookupTimeout limits the resolution of the names in --advertise, so that startup
// fails visibly instead of hanging.
const lookupTimeout = 15 * time.Second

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

// advertisedAddrs returns the media addresses to advertise to clients: the resolved
// entries of --advertise or, if media is a wildcard, the addresses of the selected
// interfaces. A nil result means that media itself is advertised, and port 0 the media port.
func (c *Config) advertisedAddrs(ctx context.Context, media netip.Addr) (all []netip.AddrPort, err error) {
	if len(c.Advertise) == 0 {
		if !media.IsUnspecified() {
			return nil, nil
		}
		addrs, err := c.interfaceAddrs()
		for _, a := range addrs {
			all = append(all, netip.AddrPortFrom(a, 0))
		}
		return all, err
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	for _, entry := range c.Advertise {
		text, port, _ := splitAdvertised(entry) // Check has validated it
		found, err := resolveAdvertised(ctx, text, media)
		if err != nil {
			return nil, fmt.Errorf("advertise: %w", err)
		}
		found = slices.DeleteFunc(found, isUnreachable)
		if len(found) == 0 {
			return nil, fmt.Errorf("advertise: %s has no address that clients can reach", text)
		}
		for _, a := range found {
			if candidate := netip.AddrPortFrom(a.Unmap(), port); !slices.Contains(all, candidate) {
				all = append(all, candidate)
			}
		}
	}
	return all, nil
}

// isUnreachable reports whether no client can send media to an address.
func isUnreachable(a netip.Addr) bool {
	return a.Unmap().IsUnspecified() || a.IsMulticast() || a.Zone() != ""
}

// resolveAdvertised returns the addresses of an entry of --advertise.
func resolveAdvertised(ctx context.Context, text string, media netip.Addr) ([]netip.Addr, error) {
	if a, err := netip.ParseAddr(text); err == nil {
		return []netip.Addr{a}, nil
	}
	if node, ok := strings.CutPrefix(text, kubernetesPrefix); ok {
		found, err := externalIPs(ctx, node, media)
		if err != nil {
			return nil, fmt.Errorf("look up the Kubernetes node %s: %w", node, err)
		}
		return found, nil
	}
	found, err := net.DefaultResolver.LookupNetIP(ctx, "ip", text)
	if err != nil {
		return nil, fmt.Errorf("look up %s: %w; use IP addresses if this machine cannot resolve the name", text, err)
	}
	return found, nil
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
	addrs, err := session.InterfaceAddresses(func(name string) bool {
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
