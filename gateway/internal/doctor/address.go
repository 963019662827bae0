package doctor

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/internal/base/advice"
)

// sharedSpace is the address range for carrier-grade NAT (RFC 6598).
var sharedSpace = netip.MustParsePrefix("100.64.0.0/10")

// isPublic reports whether an address appears to be reachable from the Internet.
func isPublic(a netip.Addr) bool {
	a = a.Unmap()
	return a.IsGlobalUnicast() && !a.IsPrivate() && !sharedSpace.Contains(a)
}

func anyPublic(list []netip.Addr) bool {
	return slices.ContainsFunc(list, isPublic)
}

// firefoxHint is reported when every candidate is loopback, to which Firefox sends no checks.
const firefoxHint = "Firefox needs --media 0.0.0.0:%v, which opens the media port to the network"

func mediaPort(n *Node) string {
	for _, p := range n.Ports {
		if _, port, err := net.SplitHostPort(p.Address); err == nil && p.Setting == "media" && port != "0" {
			return port
		}
	}
	return "8189"
}

// checkAddresses compares the advertised media addresses with the node's public
// address.
func checkAddresses(ctx context.Context, n *Node) []Result {
	advertised := joinAddrs(n.Addresses)
	switch {
	case !n.Exposed:
		return []Result{pass("media is received at %s, from this machine only. "+firefoxHint, advertised, mediaPort(n))}
	case len(n.Addresses) > 0 && allLoopback(n.Addresses):
		return []Result{fault("use --media 0.0.0.0:"+mediaPort(n)+", even behind a proxy on this machine: media does not pass through the proxy", "clients are told to send media to %s, which is their own loopback address", advertised)}
	case len(n.Addresses) == 0:
		return []Result{fault("set --advertise; "+advice.Local.ListAddresses()+" lists the addresses of this machine", "there is no address to advertise to clients")}
	}
	began := time.Now()
	if seen, server, err := n.reflexiveAddr(ctx); err == nil {
		for _, a := range n.Addresses {
			if a.Unmap() == seen {
				return []Result{pass("%s sees this machine as %s, which is advertised to clients", server, seen).withDuration(began)}
			}
		}
		return []Result{warning("--advertise "+seen.String()+", if UDP is forwarded from that address to this machine",
			"the node advertises %s, but %s sees this machine as %s", advertised, server, seen).withDuration(began)}
	}
	switch {
	case anyPublic(n.Addresses):
		return []Result{pass("the node advertises %s", advertised)}
	case resolvesToPublic(ctx, n.URL):
		return []Result{fault("set --advertise to the address that "+n.URL+" resolves to, if UDP is forwarded from there too",
			"the service is public, but clients are told to send media to %s", advertised)}
	case inContainer():
		return []Result{warning("set --advertise to the address of the host and publish the port (docker run -p 8189:8189/udp -p 8189:8189/tcp), or use --network host",
			"the node advertises %s, which is reachable only inside the container's network", advertised)}
	default:
		return []Result{pass("the node advertises %s, which clients on this network can reach. For other clients, set --advertise to the public address", advertised)}
	}
}

func joinAddrs(list []netip.Addr) string {
	texts := make([]string, 0, len(list))
	for _, a := range list {
		texts = append(texts, a.String())
	}
	return strings.Join(texts, ", ")
}

// reflexiveAddr returns this machine's address as seen by the first configured STUN or
// TURN server that responds over UDP, and that server's URI.
func (n *Node) reflexiveAddr(ctx context.Context) (seen netip.Addr, server string, err error) {
	err = errNoResponse
	for _, s := range n.Servers {
		at, parseErr := parseServer(s.URI)
		if parseErr != nil || at.transport != "udp" {
			continue
		}
		var mapped netip.AddrPort
		if mapped, err = at.bind(ctx, defaultTimeout); err == nil {
			return mapped.Addr().Unmap(), s.URI, nil
		}
	}
	return seen, "", err
}

// inContainer reports whether the process runs in a container.
func inContainer() bool {
	for _, sign := range []string{"/.dockerenv", "/run/.containerenv", "/var/run/secrets/kubernetes.io"} {
		if _, err := os.Stat(sign); err == nil {
			return true
		}
	}
	return false
}

// resolvesToPublic reports whether the host of a URL resolves to a public address.
func resolvesToPublic(ctx context.Context, base string) bool {
	host := hostOf(base)
	if host == "" {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	list, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	return err == nil && anyPublic(list)
}

// minMTU is the minimum MTU of IPv6 (RFC 8200 section 5). Media packets fit into it.
const minMTU = 1280

// checkMTU reports the media interfaces whose MTU is too small.
func checkMTU(_ context.Context, n *Node) []Result {
	all, err := net.Interfaces()
	if err != nil {
		return []Result{unjudged("list them with "+advice.Local.ListInterfaces(), "interfaces cannot be listed: %v", err)}
	}
	var faults []Result
	least := 0
	for _, i := range all {
		if i.Flags&net.FlagUp == 0 || !carriesMedia(i, n.Addresses) {
			continue
		}
		if least == 0 || i.MTU < least {
			least = i.MTU
		}
		if i.MTU < minMTU {
			faults = append(faults, fault(fmt.Sprintf("%s (at least %d)", advice.Local.SetMTU(i.Name, 1500), minMTU),
				"packets over %d bytes do not fit: clients connect but receive no media", i.MTU).withTarget(i.Name))
		}
	}
	if len(faults) > 0 {
		return faults
	}
	if least == 0 {
		return []Result{unjudged("list the addresses with "+advice.Local.ListAddresses(), "no interface of this machine has an advertised address")}
	}
	return []Result{pass("packets of %d bytes fit", least)}
}

// carriesMedia reports whether an interface has an advertised address. Behind a NAT no
// interface has one, and then every interface but loopback counts.
func carriesMedia(i net.Interface, advertised []netip.Addr) bool {
	addrs, err := i.Addrs()
	if err != nil || len(addrs) == 0 {
		return false
	}
	local := map[netip.Addr]bool{}
	if all, err := net.InterfaceAddrs(); err == nil {
		for _, a := range all {
			local[addressOf(a)] = true
		}
	}
	anyLocal := false
	for _, a := range advertised {
		anyLocal = anyLocal || local[a.Unmap()]
	}
	if !anyLocal {
		return i.Flags&net.FlagLoopback == 0
	}
	for _, a := range addrs {
		for _, t := range advertised {
			if addressOf(a) == t.Unmap() {
				return true
			}
		}
	}
	return false
}

func addressOf(a net.Addr) netip.Addr {
	p, err := netip.ParsePrefix(a.String())
	if err != nil {
		return netip.Addr{}
	}
	return p.Addr().Unmap().WithZone("")
}
