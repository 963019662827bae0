// Package reach tells how an HTTP client has reached this node, so that the response can name
// addresses that work for that client. All of it comes from the client, and may shape only the
// response to the same request.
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
	// Near is an address on the client's side of any NAT: the one that it asked for, or else its own.
	Near netip.Addr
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
	if source.IsLoopback() { // it may be a proxy for any client
		source = netip.Addr{}
	}
	if IsForwarded(r) {
		if !isForwardedFor(r, source) {
			return Route{}
		}
		return Route{Near: source}
	}
	scheme := "http://"
	if r.TLS != nil {
		scheme = "https://"
	}
	route := Route{Near: source, Origin: CleanOrigin(scheme + r.Host)}
	// A client on the internet cannot have asked for a private address, but its proxy can.
	if asked := addrOfHost(r.Host); asked.IsGlobalUnicast() && (IsPublic(asked) || !IsPublic(source)) {
		route.Near = asked
	}
	return route
}

var forwardingHeaders = []string{"Forwarded", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto", "X-Real-Ip", "Via"}

// IsForwarded reports whether a request has a header that proxies add.
func IsForwarded(r *http.Request) bool {
	return slices.ContainsFunc(forwardingHeaders, func(name string) bool { return r.Header.Get(name) != "" })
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
