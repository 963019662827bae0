package api

import (
	"crypto/tls"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/base/reach"
)

// OriginPolicy says which web pages may call a route on a node without authentication.
//
// The control API of such a node is protected only by the network. A page in the
// operator's browser can get past that, either across origins or by pointing its own
// host name at the node (DNS rebinding).
type OriginPolicy int

const (
	// TrustedOrigins admits only trusted pages. It is the default, so that a new route is protected.
	TrustedOrigins OriginPolicy = iota
	// AnyOrigin is for the routes that participants use.
	AnyOrigin
	// MarkedOrigins is AnyOrigin, but sets Request.Untrusted where TrustedOrigins would refuse.
	MarkedOrigins
)

// Origins lists what a node trusts besides loopback and its own pages.
type Origins struct {
	URLs  []string // trusted origins and the node's URLs; "*" trusts every page
	Hosts []string // further names of the node, with or without a port
	// Certificate returns the operator's current certificate, or nil. Its names are trusted hosts.
	Certificate func() *tls.Certificate
}

// checkOrigin protects a node without authentication from remote clients, and applies a route's OriginPolicy.
func (s *Server) checkOrigin(r *Request, route *Route) error {
	if err := s.checkProxied(r); err != nil {
		return err
	}
	switch {
	case route.Origin == MarkedOrigins:
		r.Untrusted = s.requireTrusted(r) != nil
	case route.Origin != AnyOrigin && strings.HasPrefix(route.Path, "/v1/"):
		return s.requireTrusted(r)
	}
	return nil
}

func (s *Server) requireTrusted(r *Request) error {
	trusted := s.cfg.Origins
	// The node that received a proxied request has checked it, with its original headers.
	if s.cfg.Access.Enabled() || r.Method == http.MethodOptions || r.Hops() > 0 || slices.Contains(trusted.URLs, "*") {
		return nil
	}
	if origin := r.Header.Get("Origin"); origin != "" && !isTrustedOrigin(r.Request, origin, trusted.URLs) {
		return problem.New("origin-refused")
	}
	// Only the local network resolves a local name, and the operator of an open node trusts that network.
	isOnTrustedNetwork := !s.cfg.LocalOnly && reach.IsLocalHost(r.Host)
	if !fromBrowser(r.Request) || isOnTrustedNetwork || trusted.isOwnHost(hostOf("//"+r.Host)) {
		return nil
	}
	return problem.Newf("origin-refused", "The Host of this request is not a configured name of the node. Name it in --url or --cors-origins, or configure authentication.")
}

// isOwnHost reports whether host cannot be the result of DNS rebinding.
func (o Origins) isOwnHost(host string) bool {
	if _, err := netip.ParseAddr(host); err == nil || isLocalName(host) {
		return true
	}
	cert := o.Certificate()
	return cert != nil && cert.Leaf.VerifyHostname(host) == nil ||
		slices.ContainsFunc(o.URLs, func(u string) bool { return hostOf(u) == host }) ||
		slices.ContainsFunc(o.Hosts, func(h string) bool { return hostOf("//"+h) == host })
}

// isTrustedOrigin reports whether an origin is on loopback, the node's own, or that of a trusted URL.
func isTrustedOrigin(r *http.Request, origin string, trusted []string) bool {
	origin = OriginOf(origin)
	if origin == "" {
		return false
	}
	scheme, _, _ := strings.Cut(origin, "//")
	return isLocalName(hostOf(origin)) || httpx.IsSameOrigin(r) ||
		origin == OriginOf(scheme+"//"+r.Host) || origin == OriginOf(scheme+"//"+r.Header.Get("X-Forwarded-Host")) ||
		slices.ContainsFunc(trusted, func(base string) bool { return OriginOf(base) == origin })
}

// OriginOf returns a URL's origin as a browser writes it, or "" if it has none.
func OriginOf(text string) string {
	u, err := url.Parse(strings.ToLower(strings.TrimSpace(text)))
	if err != nil || u.Scheme == "" || u.Host == "" {
		return ""
	}
	return u.Scheme + "://" + strings.TrimSuffix(u.Host, map[string]string{"http": ":80", "https": ":443"}[u.Scheme])
}

func hostOf(text string) string {
	u, err := url.Parse(strings.ToLower(strings.TrimSpace(text)))
	if err != nil {
		return ""
	}
	return strings.TrimSuffix(u.Hostname(), ".")
}

func isLocalName(host string) bool {
	return httpx.IsLoopback(host) || strings.HasSuffix(host, ".localhost")
}

// fromBrowser reports whether a browser sent the request. A same-origin GET over
// plain HTTP has neither Origin nor Sec-Fetch headers.
func fromBrowser(r *http.Request) bool {
	agent := r.UserAgent()
	return r.Header.Get("Origin") != "" || r.Header.Get("Sec-Fetch-Site") != "" ||
		strings.HasPrefix(agent, "Mozilla/") && !strings.Contains(agent, "PowerShell")
}
