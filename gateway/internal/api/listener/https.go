package listener

import (
	"context"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/node/ports"
)

// enforceHTTPS adds the HSTS header and, with HTTPSOnly, passes requests that did not
// use TLS to plaintext instead of next.
func (c *Config) enforceHTTPS(next, plaintext http.Handler) http.Handler {
	if c.HSTS <= 0 && !c.HTTPSOnly {
		return next
	}
	hsts := "max-age=" + strconv.FormatInt(int64(c.HSTS/time.Second), 10)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch secure := r.TLS != nil || c.proxiedOverTLS(r); {
		case secure && c.HSTS > 0: // never over plain HTTP (RFC 6797 section 7.2)
			w.Header().Set("Strict-Transport-Security", hsts)
		case !secure && c.HTTPSOnly && !isProbe(r.URL.Path): // probes carry no secrets
			plaintext.ServeHTTP(w, r)
			return
		}
		next.ServeHTTP(w, r)
	})
}

func isProbe(path string) bool {
	path = strings.TrimSuffix(path, "/")
	return path == "/healthz" || path == "/readyz" || path == "/startupz"
}

// plaintextHandler serves requests that should have used TLS, and ACME challenges. It
// redirects GET and HEAD. It refuses other methods, because a redirect would hide that
// an offer or a token was sent unencrypted (RFC 9725 section 5).
func (c *Config) plaintextHandler(handlers Handlers) http.Handler {
	h := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if target, ok := httpsURL(r, handlers.BaseURL); ok && (r.Method == http.MethodGet || r.Method == http.MethodHead) {
			w.Header().Set("Cache-Control", httpx.NoStore)            // the node's configuration may change
			http.Redirect(w, r, target, http.StatusPermanentRedirect) // to the host that the client itself named
			return
		}
		w.Header().Set("Upgrade", "TLS/1.2, HTTP/1.1") // required by RFC 9110 section 15.5.22
		w.Header().Set("Connection", "Upgrade")
		handlers.HTTPSRequired.ServeHTTP(w, r)
	})
	if c.Certificates.acme != nil {
		h = c.Certificates.acme.Handler(h).ServeHTTP
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r, release := c.InFlight.Hold(w, r, "")
		defer release()
		h(w, r)
	})
}

// httpsURL returns the request's URL with the scheme https and the port of baseURL. It
// returns false if the request has no valid host.
func httpsURL(r *http.Request, baseURL string) (_ string, ok bool) {
	base, err := url.Parse(baseURL)
	if err != nil {
		return "", false
	}
	requested, err := url.Parse("http://" + r.Host)
	if err != nil || requested.Hostname() == "" || requested.User != nil || requested.Path != "" {
		return "", false
	}
	host := httpx.BracketHost(requested.Hostname())
	if port := base.Port(); port != "" && port != "443" {
		host += ":" + port
	}
	return (&url.URL{Scheme: "https", Host: host, Path: r.URL.Path, RawPath: r.URL.RawPath, RawQuery: r.URL.RawQuery}).String(), true
}

type proxyHeaderKey struct{}

// connContext is the [http.Server.ConnContext] hook. It lets proxiedOverTLS see PROXY
// protocol headers, and handlers set socket options.
func connContext(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(httpx.WithConn(ctx, c), proxyHeaderKey{}, ports.ProxiedOf(c))
}

// proxiedOverTLS reports whether a trusted proxy says that the client used TLS.
func (c *Config) proxiedOverTLS(r *http.Request) bool {
	if header, _ := r.Context().Value(proxyHeaderKey{}).(*ports.Proxied); header != nil && header.TLS {
		return true
	}
	if !c.Proxies.Contains(httpx.RemoteAddr(r)) { // behind a TCP proxy, the client wrote the HTTP headers
		return false
	}
	// Each proxy of a chain may add a value, and Traefik sends wss for a WebSocket.
	for scheme := range strings.SplitSeq(strings.ToLower(r.Header.Get("X-Forwarded-Proto")), ",") {
		scheme = strings.TrimSpace(scheme)
		if scheme != "https" && scheme != "wss" {
			return false
		}
	}
	return true
}
