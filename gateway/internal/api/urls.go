package api

import (
	"errors"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/internal/base/reach"
)

// URLs says how the URLs in a response are adapted to its request. Handlers begin all URLs with Base.
type URLs struct {
	Base string // the node's base URL at its start, without a trailing slash
	// Present returns what replaces Base now. They differ if Base has an address that has changed since.
	Present func() string
	// FollowHost replaces Base by the origin that the client asked for, unless that has an unknown public
	// name. It is never stored, signed or cached, so a forged Host affects only its sender.
	FollowHost bool
	Advertised func() []netip.AddrPort // returns the node's media addresses
	// RelativeLocation reduces the Location of a new session to a path, unless its offer was redirected.
	RelativeLocation bool

	origins *Origins // has the node's names; set by New
}

// baseFor returns the base URL that works for the client of a request.
func (u *URLs) baseFor(r *http.Request) string {
	if !u.FollowHost {
		return u.Base
	}
	asked := reach.Of(r).Origin
	if asked == "" || strings.HasPrefix(asked, "https:") != strings.HasPrefix(u.Base, "https:") {
		return u.Present()
	}
	if host := hostOf(asked); !reach.IsLocalHost(host) && !u.origins.isOwnHost(host) {
		return u.Present()
	}
	return asked
}

// isInternal reports whether a host works only inside the deployment: on loopback, or on a private
// network that the node does not advertise.
func (u *URLs) isInternal(host string) bool {
	isAdvertised := slices.ContainsFunc(u.Advertised(), func(a netip.AddrPort) bool { return a.Addr().String() == host })
	return httpx.IsLoopback(host) || reach.IsLocalHost(host) && !isAdvertised
}

// Rebase adapts a URL of this node, of any protocol, for the body of the response to r. A client that uses
// an internal host and the node's own port keeps the node's URL, because it will pass that on to others.
func (r *Request) Rebase(text string) string {
	if r.urls == nil || !r.urls.FollowHost {
		return text
	}
	base := r.urls.baseFor(r.Request)
	own, ownErr := url.Parse(r.urls.Base)
	asked, askedErr := url.Parse(base)
	if ownErr != nil || askedErr != nil || r.urls.isInternal(asked.Hostname()) && asked.Port() == own.Port() {
		return r.Present(text)
	}
	return r.urls.move(text, base)
}

// Present adapts a URL of this node, of any protocol, to the node's present address. Unlike Rebase, it
// ignores the request's Host, so it suits URLs that hold a secret.
func (r *Request) Present(text string) string {
	if r.urls == nil || !r.urls.FollowHost {
		return text
	}
	if present := r.urls.Present(); present != r.urls.Base {
		return r.urls.move(text, present)
	}
	return text
}

// move replaces Base in a URL by base. In the URL of another protocol, it replaces only the host.
func (u *URLs) move(text, base string) string {
	if rest, ok := strings.CutPrefix(text+"/", u.Base+"/"); ok {
		return strings.TrimSuffix(base+"/"+rest, "/")
	}
	own, ownErr := url.Parse(u.Base)
	target, targetErr := url.Parse(base)
	other, err := url.Parse(text)
	if errors.Join(ownErr, targetErr, err) != nil || other.Hostname() != own.Hostname() || other.Port() == "" {
		return text
	}
	other.Host = net.JoinHostPort(target.Hostname(), other.Port())
	return other.String()
}

// rebaseHeaders adapts Location and Link in a response to r, unless a cache may store it.
func (r *Request) rebaseHeaders(h http.Header, route *Route) {
	location := h.Get("Location")
	hasURLs, isUncached := location != "" || h.Get("Link") != "", strings.Contains(h.Get("Cache-Control"), "no-store")
	if !hasURLs || !isUncached || r.isProxied() { // the node that the client has reached adapts a proxied response
		return
	}
	own, base := r.urls.Base+"/", r.urls.baseFor(r.Request)+"/"
	for i, link := range h["Link"] {
		if rest, ok := strings.CutPrefix(link, "<"+own); ok {
			h["Link"][i] = "<" + base + rest
		}
	}
	rest, isOwn := strings.CutPrefix(location, own)
	if !isOwn {
		return
	}
	// Clients resolve a path against the URL that they were given, not the one they were redirected to.
	if r.urls.RelativeLocation && route.Opens != "" && r.Hops() == 0 && strings.HasPrefix(rest, "s/") {
		base = strings.TrimPrefix(own, originPrefix(own))
	}
	h.Set("Location", base+rest)
}

// originPrefix returns the part of a URL before its path, which must not be empty.
func originPrefix(text string) string {
	scheme, rest, _ := strings.Cut(text, "://")
	host, _, _ := strings.Cut(rest, "/")
	return scheme + "://" + host
}
