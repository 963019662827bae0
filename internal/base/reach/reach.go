// Package reach tells how an HTTP client has reached this node, so that the response can name
// addresses that work for that client. All of it comes from the client, and may shape or refuse only
// the response to the same request.
package reach

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"regexp"
	"slices"
	"strings"
)

// Route describes how a client has reached this node. Its fields are zero if they are unknown.
type Route struct {
	// Near lists addresses of the client, or that it has reached. The first says most about its network.
	Near []netip.Addr
	// Origin is the scheme, host and port that it asked for, such as http://192.0.2.1:8080.
	Origin string
}

type routeKey struct{}

// With returns a shallow copy of r for which Of returns route.
func With(r *http.Request, route Route) *http.Request {
	return r.WithContext(context.WithValue(r.Context(), routeKey{}, route))
}

// Of returns the Route of a request. A proxy may have replaced Host, so that counts only without one.
func Of(r *http.Request) Route {
	if route, ok := r.Context().Value(routeKey{}).(Route); ok {
		return route
	}
	peer, _ := netip.ParseAddrPort(r.RemoteAddr) // zero if unknown
	source := peer.Addr().Unmap().WithZone("")
	if isProxied(r) {
		if !isForwardedFor(r, source) || !IsPublic(source) {
			return Route{}
		}
		return Route{Near: []netip.Addr{source}}
	}
	scheme := "http://"
	if r.TLS != nil {
		scheme = "https://"
	}
	return Route{Near: nearOf(r, source), Origin: CleanOrigin(scheme + r.Host)}
}

// nearOf returns Route.Near for a request that shows no sign of a proxy. A private source may be that
// of a TCP proxy or a source NAT, so it counts only with a Host that does not work on the internet.
func nearOf(r *http.Request, source netip.Addr) []netip.Addr {
	var arrival netip.Addr
	if local, ok := r.Context().Value(http.LocalAddrContextKey).(net.Addr); ok {
		arrival = addrOfHost(local.String())
	}
	asked := addrOfHost(r.Host)
	switch {
	case IsPublic(asked):
		return []netip.Addr{asked}
	case IsPublic(source) && IsPublic(arrival):
		return []netip.Addr{arrival}
	case IsPublic(source): // it cannot have reached a private address, but its proxy or router can
		return []netip.Addr{source}
	case asked.IsGlobalUnicast():
		return []netip.Addr{asked}
	case !IsLocalHost(r.Host) || !arrival.IsGlobalUnicast():
		return nil
	case closeness(arrival, source) > 0 || !source.IsGlobalUnicast():
		return []netip.Addr{arrival}
	default: // in a container, the address of arrival is not the one that the client has reached
		return []netip.Addr{source, arrival}
	}
}

// localDomains ends with the domain of the names in a Tailscale network.
var localDomains = []string{".local", ".lan", ".internal", ".home.arpa", ".ts.net"}

// IsLocalHost reports whether a host, with an optional port, is an address or name that does not work on the internet.
func IsLocalHost(host string) bool {
	if a := addrOfHost(host); a.IsValid() {
		return !IsPublic(a)
	}
	name, _, _ := strings.Cut(strings.ToLower(host), ":")
	return !strings.Contains(name, ".") || slices.ContainsFunc(localDomains, func(domain string) bool { return strings.HasSuffix(name, domain) })
}

var forwardingHeaders = []string{"Forwarded", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto", "X-Real-Ip", "Via"}

// isProxied reports whether a request has a header that proxies add, or is in HTTP/1.0. Older releases
// of nginx proxy with that version, and add no header.
func isProxied(r *http.Request) bool {
	return r.Proto == "HTTP/1.0" || slices.ContainsFunc(forwardingHeaders, func(name string) bool { return r.Header.Get(name) != "" })
}

// IsProxiedForRemote reports whether a proxy has passed on a request for a client that may be on another
// machine. Every hop counts, because the client itself may have written all but the last.
func IsProxiedForRemote(r *http.Request) bool {
	if !isProxied(r) {
		return false
	}
	clients := forwardedClients(r.Header)
	return len(clients) == 0 || slices.ContainsFunc(clients, func(a netip.Addr) bool { return !a.IsLoopback() })
}

// forwardedClients returns the clients that the headers name, with a zero Addr for each that is no address.
func forwardedClients(h http.Header) (clients []netip.Addr) {
	fields := func(name string) []string {
		return strings.FieldsFunc(strings.Join(h.Values(name), ","), func(r rune) bool { return strings.ContainsRune(",; \t", r) })
	}
	for _, hop := range slices.Concat(fields("X-Forwarded-For"), fields("X-Real-Ip")) {
		clients = append(clients, addrOfHost(hop))
	}
	for _, pair := range fields("Forwarded") { // RFC 7239 section 4
		if name, value, _ := strings.Cut(pair, "="); strings.EqualFold(name, "for") {
			clients = append(clients, addrOfHost(strings.Trim(value, `"`)))
		}
	}
	return clients
}

// isForwardedFor reports whether source is a client that a trusted proxy has named, and not the proxy.
func isForwardedFor(r *http.Request, source netip.Addr) bool {
	hops := strings.Split(strings.Join(r.Header.Values("X-Forwarded-For"), ","), ",")
	return slices.ContainsFunc(hops, func(hop string) bool { return addrOfHost(strings.TrimSpace(hop)) == source })
}

// addrOfHost returns the IP address in a host with an optional port, or the zero Addr.
func addrOfHost(text string) netip.Addr {
	if host, _, err := net.SplitHostPort(text); err == nil {
		text = host
	}
	a, _ := netip.ParseAddr(strings.Trim(text, "[]")) // zero for a name
	return a.Unmap().WithZone("")
}

var origin = regexp.MustCompile(`^https?://([A-Za-z0-9_][A-Za-z0-9_.-]{0,253}|\[[0-9A-Fa-f:.]{2,45}\])(:[0-9]{1,5})?$`)

// CleanOrigin returns text if it is a scheme and a host with an optional port, and otherwise "".
func CleanOrigin(text string) string {
	if !origin.MatchString(text) {
		return ""
	}
	return text
}
