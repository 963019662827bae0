package httpx

import (
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"github.com/sluicemedia/sluice/internal/base/reach"
)

// RemoteAddr returns the IP address in r.RemoteAddr, or the zero Addr if there is none.
func RemoteAddr(r *http.Request) netip.Addr {
	remote, _ := netip.ParseAddrPort(r.RemoteAddr)
	return remote.Addr()
}

// IsLoopback reports whether host is "localhost" or a loopback address. It does not
// resolve names.
func IsLoopback(host string) bool {
	if strings.EqualFold(host, "localhost") {
		return true
	}
	a, err := netip.ParseAddr(host)
	return err == nil && a.Unmap().IsLoopback()
}

// BracketHost returns host as it is written in a URI: an IPv6 address in brackets.
func BracketHost(host string) string {
	if strings.Contains(host, ":") {
		return "[" + host + "]"
	}
	return host
}

// Proxies is the set of trusted reverse proxies.
type Proxies []netip.Prefix

// Contains reports whether a is the address of a trusted proxy.
func (p Proxies) Contains(a netip.Addr) bool {
	a = a.Unmap().WithZone("")
	return slices.ContainsFunc(p, func(prefix netip.Prefix) bool { return prefix.Contains(a) })
}

// Handler replaces a trusted proxy's address in RemoteAddr with its client's, so
// that per-address limits do not lock out all clients behind the proxy. It logs once
// if a peer looks like a proxy but is not trusted.
func (p Proxies) Handler(next http.Handler, log *slog.Logger) http.Handler {
	var warn sync.Once
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if client, ok := p.client(r); ok {
			r = new(*r)
			r.RemoteAddr = netip.AddrPortFrom(client, 0).String()
		} else if peer := RemoteAddr(r); p.Contains(peer) && reach.IsLocalHost(r.Host) {
			r = reach.With(r, reach.Route{}) // the proxy may have replaced Host without adding a header
		} else if r.Header.Get("X-Forwarded-For") != "" && isInternal(peer) && !p.Contains(peer) {
			warn.Do(func() {
				log.Warn("X-Forwarded-For was ignored, so all clients of this peer share its limits: if it is your proxy, add it to --trusted-proxies", "peer", peer)
			})
		}
		next.ServeHTTP(w, r)
	})
}

// client returns the last address in X-Forwarded-For that is not a trusted proxy.
// Each proxy appends its peer's address, so the client controls all earlier ones.
func (p Proxies) client(r *http.Request) (client netip.Addr, ok bool) {
	if !p.Contains(RemoteAddr(r)) {
		return client, false
	}
	hops := strings.Split(strings.Join(r.Header.Values("X-Forwarded-For"), ","), ",")
	for _, text := range slices.Backward(hops) {
		hop, err := parseHop(strings.TrimSpace(text))
		if err != nil {
			break
		}
		client, ok = hop, true
		if !p.Contains(hop) {
			break
		}
	}
	return client, ok
}

// parseHop parses an address with or without a port.
func parseHop(text string) (netip.Addr, error) {
	if host, _, err := net.SplitHostPort(text); err == nil {
		text = host
	}
	return netip.ParseAddr(strings.Trim(text, "[]"))
}

// isInternal reports whether an address is of a kind that the operator's own proxy would have.
func isInternal(a netip.Addr) bool {
	shared := netip.MustParsePrefix("100.64.0.0/10") // RFC 6598; cloud networks use it for pods
	return a.IsPrivate() || a.IsLoopback() || a.IsLinkLocalUnicast() || shared.Contains(a.Unmap())
}
