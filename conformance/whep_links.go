package conformance

import (
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	extPrefix = "urn:ietf:params:whep:ext"
	relEvents = extPrefix + ":core:server-sent-events"
	relLayer  = extPrefix + ":core:layer"
	relICE    = "ice-server"
)

// whepLinkChecks returns the checks of Link headers, authentication and security.
func whepLinkChecks() []Check {
	return slices.Concat(whepICEServerChecks(), whepTokenChecks(), whepExtensionChecks(), whepSecurityChecks())
}

func whepICEServerChecks() []Check {
	return []Check{
		{
			ID: "WHEP-LINK-01", Section: "WHEP 4.8", Level: May, Stage: Live,
			What: "the 201 may list ICE servers",
			Run: func(t *T) {
				if len(t.openViewer(playOffer()).Created.linksOf(relICE)) == 0 {
					t.Skipf("the server lists no ICE servers")
				}
			},
		},
		{
			ID: "WHEP-LINK-02", Section: "WHEP 4.8", Level: Must, Stage: Live,
			What: "ICE servers are links with a stun or turn URI, and turn links have a username and a credential",
			Run: func(t *T) {
				list := t.openViewer(playOffer()).Created.linksOf(relICE)
				if len(list) == 0 {
					t.Skipf("the server lists no ICE servers")
				}
				for _, l := range list {
					t.wantICEServer(&l)
				}
			},
		},
		{
			ID: "WHEP-LINK-03", Section: "Sluice", Level: Choice, Stage: Live,
			What: "OPTIONS lists the same ICE servers as the 201, for players that need them before they offer",
			Run:  whepServersByOptions,
		},
	}
}

// wantICEServer checks that l has a URI of RFC 7064 or 7065 and, for TURN, credentials.
func (t *T) wantICEServer(l *Link) {
	u, err := url.Parse(l.Target)
	if err != nil || !slices.Contains([]string{"stun", "stuns", "turn", "turns"}, u.Scheme) || u.Opaque == "" ||
		strings.ContainsAny(u.Opaque, "/@") {
		t.Errorf("expected stun:host:port or turn:host:port, got %q", l.Target)
		return
	}
	if strings.HasPrefix(u.Scheme, "turn") && (l.Params["username"] == "" || l.Params["credential"] == "") {
		t.Errorf("%s: expected username and credential, got %d parameters", l.Target, len(l.Params))
	}
}

func whepServersByOptions(t *T) {
	named := t.openViewer(playOffer()).Created.linksOf(relICE)
	if len(named) == 0 {
		t.Skipf("the server lists no ICE servers")
	}
	r := t.options(t.Room.WHEP)
	if got := len(r.linksOf(relICE)); got != len(named) {
		t.strictErrorf("expected the %d ICE servers of the 201 in the response to OPTIONS, got %d", len(named), got)
	}
	r = t.options(t.Room.WHEP, header("Origin", origin))
	t.wantListed(r, "Access-Control-Expose-Headers", "Link")
}

func whepTokenChecks() []Check {
	return []Check{
		{
			ID: "WHEP-AUTH-01", Section: "WHEP 4.9", Level: Must, Stage: Live,
			What: "bearer tokens are accepted with the scheme in any case, and a viewer without one gets a challenge",
			Run:  whepBearer,
		},
		{
			ID: "WHEP-AUTH-02", Section: "Sluice", Level: Choice, Stage: Live,
			What: "a token without a scheme counts as no token",
			Run: func(t *T) {
				t.requireViewerAuth()
				r := t.postOffer(t.Room.WHEP, playOffer(), anonymous, header("Authorization", t.Token()))
				t.wantChoice(r, http.StatusUnauthorized, "401, 400 or 201", Is(http.StatusUnauthorized, http.StatusBadRequest, http.StatusCreated))
			},
		},
	}
}

// requireViewerAuth returns the response to a viewer without a token. It skips the
// check if the endpoint needs none.
func (t *T) requireViewerAuth() *Response {
	if t.Token() == "" {
		t.Skipf("no token was given: the endpoint is treated as public")
	}
	r := t.postOffer(t.Room.WHEP, playOffer(), anonymous)
	if r.Status == http.StatusCreated {
		t.Skipf("the endpoint is open to viewers without a token")
	}
	return r
}

func whepBearer(t *T) {
	r := t.requireViewerAuth()
	t.Want(r, "401 to an offer without a token", Is(http.StatusUnauthorized))
	challenges := r.Header.Values("WWW-Authenticate")
	if !slices.ContainsFunc(challenges, func(c string) bool { return strings.HasPrefix(strings.ToLower(c), "bearer") }) {
		t.Errorf("expected WWW-Authenticate: Bearer, got %q", challenges)
	}
	for _, scheme := range []string{"Bearer", "bearer", "BEARER"} {
		r := t.postOffer(t.Room.WHEP, playOffer(), header("Authorization", scheme+" "+t.Token()))
		t.Want(r, "201 to "+scheme, Is(http.StatusCreated))
	}
	invalid := t.postOffer(t.Room.WHEP, playOffer(), header("Authorization", "Bearer "+randomText(16)))
	t.Want(invalid, "401 or 403 to another token", Is(http.StatusUnauthorized, http.StatusForbidden))
}

func whepExtensionChecks() []Check {
	return []Check{
		{
			ID: "WHEP-EXT-01", Section: "WHEP 4.10", Level: Must, Stage: Live,
			What: "each supported extension is announced in the 201 by one link with a URL",
			Run: func(t *T) {
				times := map[string]int{}
				for _, l := range t.extensionLinks() {
					for _, rel := range l.Rel {
						times[rel]++
					}
					if u, err := url.Parse(l.URL); err != nil || u.Scheme != "http" && u.Scheme != "https" {
						t.Errorf("%v: expected an http or https URL, got %q", l.Rel, l.Target)
					}
				}
				for rel, n := range times {
					if n > 1 && strings.HasPrefix(rel, extPrefix) {
						t.Errorf("%s: expected one link, got %d", rel, n)
					}
				}
			},
		},
		{
			ID: "WHEP-EXT-02", Section: "WHEP 4.10", Level: MustNot, Stage: Live,
			What: "a player that supports no extensions can still use the server",
			Run: func(t *T) {
				s := t.openViewer(playOffer())
				if s.ETag != "" {
					t.Want(t.Patch(s, trickleOf(s.Offer), s.ETag), "204 or 422 to a trickle", Is(http.StatusNoContent, http.StatusUnprocessableEntity))
				}
				t.Want(t.Delete(s), "2xx to DELETE", Success)
			},
		},
		{
			ID: "WHEP-EXT-03", Section: "WHEP 4.10", Level: Must, Stage: Live,
			What: "extension names under " + extPrefix + " are registered",
			Run: func(t *T) {
				for _, l := range t.extensionLinks() {
					for _, rel := range l.Rel {
						if rel != relEvents && rel != relLayer {
							t.Errorf("expected %s or %s, got %s", relEvents, relLayer, rel)
						}
					}
				}
			},
		},
	}
}

// extensionLinks returns the links to WHEP extensions, including any misplaced WHIP
// ones.
func (t *T) extensionLinks() []Link {
	var list []Link
	for _, l := range t.openViewer(playOffer()).Created.Links() {
		if slices.ContainsFunc(l.Rel, func(rel string) bool { return strings.HasPrefix(rel, "urn:ietf:params:wh") }) {
			list = append(list, l)
		}
	}
	if len(list) == 0 {
		t.Skipf("the server announces no extension")
	}
	return list
}

func whepSecurityChecks() []Check {
	return []Check{
		{
			ID: "WHEP-SEC-01", Section: "WHEP 5", Level: Should, Stage: Live,
			What: "requests are rate-limited with Retry-After, and the session survives",
			Run:  whepRateLimit,
		},
		{
			ID: "WHEP-SEC-02", Section: "WHEP 5", Level: Should, Stage: Live,
			What: "session URLs cannot be guessed",
			Run:  func(t *T) { t.wantUnguessable(func() *Session { return t.openViewer(playOffer()) }) },
		},
		{
			ID: "WHEP-SEC-03", Section: "WHEP 5", Level: Must, Stage: Idle,
			What: "HTTPS is used outside private networks",
			Run:  func(t *T) { t.wantHTTPS(t.Room.WHEP) },
		},
	}
}

// whepRateLimit floods one session with PATCH requests, because triggering a
// per-address limit would block the other checks.
func whepRateLimit(t *T) {
	s := t.openTrickleViewer()
	const requests, method, concurrency = 400, "PATCH", 8
	var mu sync.Mutex // guards limited
	var limited *Response
	var senders sync.WaitGroup
	for range concurrency {
		senders.Go(func() {
			for range requests / concurrency {
				r, err := t.Try(Request{Method: method, URL: s.URL, Type: typeFragment, Body: trickleOf(s.Offer)}.With("If-Match", s.ETag))
				mu.Lock()
				if err == nil && (r.Status == http.StatusTooManyRequests || r.Status == http.StatusServiceUnavailable) {
					limited = r
				}
				enough := limited != nil
				mu.Unlock()
				if enough {
					return
				}
			}
		})
	}
	senders.Wait()
	if limited == nil {
		t.Fatalf("expected 429 to some of %d requests at once, got none", requests)
	}
	wait := retryAfter(limited)
	if wait == 0 {
		t.Errorf("expected Retry-After in the %d, got %q", limited.Status, limited.Header.Get("Retry-After"))
	}
	t.Sleep(time.Duration(min(max(wait, 1), 20)) * time.Second)
	t.wantIntact(s)
}

// wantHTTPS checks that an endpoint outside a private network uses TLS.
func (t *T) wantHTTPS(endpoint string) {
	u, err := url.Parse(endpoint)
	if err != nil {
		t.Fatalf("expected a URL, got %q", endpoint)
	}
	if u.Scheme == "https" {
		return // checkReachable has shown that it responds
	}
	ip := net.ParseIP(u.Hostname())
	if u.Hostname() == "localhost" || ip != nil && (ip.IsLoopback() || ip.IsPrivate() || ip.IsLinkLocalUnicast()) {
		t.Skipf("%s is a local or private address", u.Hostname())
	}
	t.Errorf("expected https, got %s", u.Scheme)
}
