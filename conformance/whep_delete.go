package conformance

import (
	"net/http"
	"net/url"
	"path"
	"strings"
)

// whepDeleteChecks returns the checks of DELETE, CORS and redirects for viewers.
func whepDeleteChecks() []Check {
	return []Check{
		{
			ID: "WHEP-DEL-01", Section: "WHEP 4.4", Level: Must, Stage: Live,
			What: "DELETE ends the session",
			Run: func(t *T) {
				s := t.openViewer(playOffer())
				t.wantChoice(t.Delete(s), http.StatusOK, "2xx", Success)
				r := t.Patch(s, trickleOf(s.Offer), "*")
				if !unsupported(r) { // otherwise live sessions get the same status
					t.Want(r, "404 or 410 to PATCH of a deleted session", Is(http.StatusNotFound, http.StatusGone))
				}
			},
		},
		{
			ID: "WHEP-DEL-02", Section: "WHEP 4.5.1", Level: Must, Stage: Live,
			What: "DELETE ignores If-Match",
			Run: func(t *T) {
				s := t.openViewer(playOffer())
				r := t.Do(Request{Method: http.MethodDelete, URL: s.URL}.With("If-Match", `"nope"`))
				if r.Status == http.StatusMethodNotAllowed {
					t.Skipf("the server does not support DELETE: %v", r)
				}
				t.wantChoice(r, http.StatusOK, "2xx", Success)
			},
		},
		{
			ID: "WHEP-DEL-03", Section: "Sluice", Level: Choice, Stage: Live,
			What: "DELETE may be repeated, and returns 404 for unknown sessions",
			Run: func(t *T) {
				s := t.openViewer(playOffer())
				unknown := Is(http.StatusNotFound, http.StatusGone)
				t.wantChoice(t.Delete(s), http.StatusOK, "2xx", Success)
				t.wantChoice(t.Delete(s), http.StatusOK, "200 or 404 to a second DELETE", func(c int) bool { return Success(c) || unknown(c) })
				r := t.Delete(&Session{URL: unknownSession(s.URL)})
				t.wantChoice(r, http.StatusNotFound, "404 to an unknown session", unknown)
				r = t.Delete(&Session{URL: s.URL[:strings.LastIndexByte(s.URL, '/')+1] + "x"})
				t.wantChoice(r, http.StatusNotFound, "404 to a malformed session ID", unknown)
			},
		},
		{
			ID: "WHEP-DEL-07", Section: "WHEP 4.4", Level: Must, Stage: Live,
			What: "cross-origin pages can create, patch and delete sessions, and preflights need no token",
			Run:  whepCORS,
		},
		{
			ID: "WHEP-LB-01", Section: "WHEP 4.7", Level: MustNot, Stage: Live,
			What: "no request is redirected with 301 or 302",
			Run:  whepNoPermanentRedirect,
		},
	}
}

func whepCORS(t *T) {
	s := t.openViewer(playOffer(), header("Origin", origin))
	open := t.preflight(t.Room.WHEP, http.MethodPost, "authorization,content-type", origin)
	t.wantPreflight(open, http.MethodPost, "content-type")
	if !unsupported(t.Patch(s, trickleOf(s.Offer), or(s.ETag, "*"))) {
		t.wantPreflight(t.preflight(s.URL, http.MethodPatch, "authorization,content-type,if-match", origin), http.MethodPatch, "content-type", "if-match")
	}
	t.wantPreflight(t.preflight(s.URL, http.MethodDelete, "authorization", origin), http.MethodDelete)
	t.wantReadable(s.Created, origin)
	refused := t.postAndDelete(t.Room.WHEP, "x", contentType("text/plain"), header("Origin", origin))
	t.wantReadable(refused, origin)
	if t.Strict() {
		t.wantListed(s.Created, "Access-Control-Expose-Headers", "Location", "ETag")
		t.Want(open, "200", Is(http.StatusOK))
		t.wantListed(open, "Accept-Post", typeSDP)
	}
}

func whepNoPermanentRedirect(t *T) {
	s := t.openViewer(playOffer())
	u, err := url.Parse(t.Room.WHEP)
	if err != nil {
		t.Fatalf("expected a URL, got %q", t.Room.WHEP)
	}
	slash, upper, twice := *u, *u, *u
	slash.Path += "/"
	upper.Path = path.Join(path.Dir(path.Dir(u.Path)), strings.ToUpper(path.Base(path.Dir(u.Path))), path.Base(u.Path))
	twice.Path = strings.Replace(u.Path, "/", "//", 1)
	for _, at := range []string{u.String(), slash.String(), upper.String(), twice.String()} {
		for _, method := range []string{http.MethodPost, http.MethodGet, http.MethodOptions} {
			t.wantNoRedirect(method, at)
		}
	}
	for _, at := range []string{s.URL, s.URL + "/"} {
		for _, method := range []string{http.MethodGet, http.MethodPatch, http.MethodDelete} {
			t.wantNoRedirect(method, at)
		}
	}
}

func (t *T) wantNoRedirect(method, at string) {
	r := Request{Method: method, URL: at}
	switch method {
	case http.MethodPost:
		r.Type, r.Body = typeSDP, playOffer()
	case http.MethodPatch:
		r.Type, r.Body = typeFragment, trickleOf(playOffer())
	}
	resp := t.Do(r)
	if resp.Status == http.StatusMovedPermanently || resp.Status == http.StatusFound {
		t.Errorf("expected no 301 or 302, got %v at %s", resp, at)
	}
	if session := resp.Location(); resp.Status == http.StatusCreated && session != "" {
		t.Do(Request{Method: http.MethodDelete, URL: session})
	}
}
