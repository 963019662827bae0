package httpx

import (
	"bytes"
	"io"
	"net/http"
	"strings"
)

// WithPath returns a shallow copy of r with another path.
func WithPath(r *http.Request, path string) *http.Request {
	r = new(*r)
	r.URL = new(*r.URL)
	r.URL.Path, r.URL.RawPath = path, ""
	return r
}

// WithBody returns a shallow copy of r with another body.
func WithBody(r *http.Request, body []byte) *http.Request {
	r = new(*r)
	r.Body, r.ContentLength, r.TransferEncoding = io.NopCloser(bytes.NewReader(body)), int64(len(body)), nil
	return r
}

// TrimTrailingSlash serves a path with one trailing slash as if it had none.
// It does not redirect, because encoders do not repeat a POST reliably.
func TrimTrailingSlash(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if escaped := r.URL.EscapedPath(); escaped != "/" && strings.HasSuffix(escaped, "/") && !strings.HasSuffix(escaped, "//") {
			raw := r.URL.RawPath
			r = WithPath(r, strings.TrimSuffix(r.URL.Path, "/"))
			r.URL.RawPath = strings.TrimSuffix(raw, "/") // the API checks it for escaped slashes
		}
		next.ServeHTTP(w, r)
	})
}

// IsSameOrigin reports whether a browser marked r as coming from a page of this service.
func IsSameOrigin(r *http.Request) bool { return r.Header.Get("Sec-Fetch-Site") == "same-origin" }
