package web

import (
	"maps"
	"net/http"
	"path"
	"strconv"
	"strings"

	"github.com/sluicemedia/sluice/internal/base/acceptenc"
)

// Cache policies. Pages are revalidated on every load, at the cost of an empty 304,
// because they name the version of all other assets.
const (
	cacheRevalidate = "no-cache"
	cacheForever    = "public, max-age=31536000, immutable"
)

const mediaPolicy = "media-src 'self' blob: mediastream:"

// pageHeader returns the header of every page but the embedded player.
func pageHeader(cfg Config) http.Header {
	if len(cfg.FrameAncestors) > 0 {
		return policyHeader(cfg, "(self)", "frame-ancestors "+strings.Join(cfg.FrameAncestors, " "))
	}
	h := policyHeader(cfg, "(self)", "frame-ancestors 'none'")
	h.Set("X-Frame-Options", "DENY") // for browsers without frame-ancestors
	return h
}

// embedHeader returns the header of the embedded player, which may not capture. It omits
// frame-ancestors because "*" would exclude local files and apps with their own URL scheme.
func embedHeader(cfg Config) http.Header {
	return policyHeader(cfg, "()")
}

// allowingCaptions changes the header of a player, whose hls.js creates a caption track from a data URL.
func allowingCaptions(h http.Header) http.Header {
	const name = "Content-Security-Policy"
	h.Set(name, strings.Replace(h.Get(name), mediaPolicy, mediaPolicy+" data:", 1))
	return h
}

// policyHeader returns a page header with the given allowlist for capture devices and additional
// Content-Security-Policy directives. The policy allows no inline or third-party script or style.
func policyHeader(cfg Config, capture string, directives ...string) http.Header {
	images := "img-src 'self' data:"
	if cfg.Posters {
		images += " https: http:"
	}
	policy := []string{
		"default-src 'none'",
		"script-src 'self'",
		"style-src 'self'",
		"connect-src " + strings.Join(append([]string{"'self'"}, cfg.ConnectOrigins...), " "),
		images,
		mediaPolicy,
		"base-uri 'none'",
		"form-action 'none'",
		"require-trusted-types-for 'script'",
	}
	h := make(http.Header)
	h.Set("Content-Security-Policy", strings.Join(append(directives, policy...), "; "))
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
	h.Set("Permissions-Policy", "camera="+capture+", microphone="+capture+", display-capture="+capture+", "+
		"autoplay=(self), fullscreen=(self), picture-in-picture=(self), "+
		"geolocation=(), midi=(), payment=(), usb=(), serial=(), hid=()")
	h.Set("Cache-Control", cacheRevalidate)
	return h
}

// pageHandler serves one page for any path; the gateway does the routing.
type pageHandler struct {
	header  http.Header
	file    func() file
	slashed func() file // for a path with a trailing slash
}

// ServeHTTP implements http.Handler.
func (p *pageHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	maps.Copy(w.Header(), p.header) // the values are shared and never changed
	if r.URL.Path != "/" && strings.HasSuffix(r.URL.Path, "/") {
		serve(w, r, previewed(r, p.slashed()))
		return
	}
	serve(w, r, previewed(r, p.file()))
}

// assetHandler serves the embedded files, except the HTML pages.
type assetHandler struct {
	files   map[string]file
	version string
	hlsjs   *fetchedHandler // nil unless the node fetches hls.js
}

// ServeHTTP serves /assets/PATH and /assets/VERSION/PATH. It accepts any version,
// because during a rolling update a page from one node may load assets from another.
// Only the current version is cacheable without revalidation.
func (a *assetHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("X-Content-Type-Options", "nosniff")
	_, rest, _ := strings.Cut(r.URL.Path, "/assets/")
	version, name, _ := strings.Cut(rest, "/")
	if a.hlsjs != nil && (name == hlsjsFile || rest == hlsjsFile) {
		a.hlsjs.ServeHTTP(w, r)
		return
	}
	if _, unversioned := a.files[rest]; unversioned {
		version, name = "", rest
	}
	f, ok := a.files[name]
	if !ok {
		f, ok = bundledFile(name)
	}
	if !ok || path.Ext(name) == ".html" {
		http.NotFound(w, r)
		return
	}
	h.Set("Cache-Control", cacheRevalidate)
	if version == a.version {
		h.Set("Cache-Control", cacheForever)
	}
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	if path.Ext(name) == ".svg" {
		// Sandbox the image in case it is opened as a document.
		h.Set("Content-Security-Policy", "default-src 'none'; img-src data:; style-src 'unsafe-inline'; sandbox")
	}
	if strings.HasSuffix(name, "worker.js") {
		// A worker does not inherit its page's policy.
		h.Set("Content-Security-Policy", "default-src 'none'; script-src 'self'")
	}
	serve(w, r, f)
}

// serve responds to GET and HEAD with f, compressed if the client accepts gzip. It
// responds with 304 if the client's copy is current (RFC 9110 section 13.1.2).
func serve(w http.ResponseWriter, r *http.Request, f file) {
	h := w.Header()
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		h.Set("Allow", "GET, HEAD")
		http.Error(w, "method not allowed", http.StatusMethodNotAllowed)
		return
	}
	body, etag := f.plain(), `"`+f.etag+`"`
	h.Add("Vary", "Accept-Encoding")
	if len(f.gzipped()) > 0 && acceptenc.Gzip(r.Header) {
		// Each representation needs its own strong ETag.
		body, etag = f.gzipped(), `"`+f.etag+`-gzip"`
		h.Set("Content-Encoding", "gzip")
	}
	h.Set("Etag", etag)
	if etagMatches(r.Header.Values("If-None-Match"), etag) {
		h.Del("Content-Encoding")
		w.WriteHeader(http.StatusNotModified)
		return
	}
	h.Set("Content-Type", f.contentType)
	h.Set("Content-Length", strconv.Itoa(len(body)))
	w.WriteHeader(http.StatusOK)
	if r.Method == http.MethodGet {
		_, _ = w.Write(body) // fails only if the client has disconnected
	}
}

// etagMatches reports whether If-None-Match lists etag, using weak comparison.
func etagMatches(values []string, etag string) bool {
	for item := range strings.SplitSeq(strings.Join(values, ","), ",") {
		item = strings.TrimSpace(item)
		if item == "*" || strings.TrimPrefix(item, "W/") == etag {
			return true
		}
	}
	return false
}
