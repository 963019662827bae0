package conformance

import (
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// whipLinkChecks returns the checks of Link headers for ICE servers and extensions.
func whipLinkChecks() []Check {
	link, ext := checkBuilder("WHIP-LINK"), checkBuilder("WHIP-EXT")
	return []Check{
		link(1, "RFC 9725 4.6", May, "201 may list ICE servers", func(t *T) { t.iceServers() }),
		link(2, "RFC 9725 4.6", Must, "ICE servers are links with stun or turn URIs, and turn ones have credentials", func(t *T) {
			_, created := t.iceServers()
			for _, l := range created.linksOf(relICE) {
				t.wantICEServer(&l)
			}
		}),
		link(3, "RFC 9725 4.6", Choice, "credential-type=\"password\" follows the credentials, for clients of the drafts", func(t *T) {
			lines, _ := t.iceServers()
			for _, line := range lines {
				if strings.Contains(line, "credential=") && !strings.HasSuffix(line, `; credential-type="password"`) {
					t.strictErrorf("expected credential-type=\"password\" at the end, got %q", withoutSecrets(line))
				}
			}
		}),
		link(4, "Sluice", Choice, "each ICE server has its own header line, over HTTP/1.1 and HTTP/2", checkLinkLines),
		link(5, "Sluice", Choice, "values are quoted and contain no characters at which simple clients split", func(t *T) {
			lines, _ := t.iceServers()
			for _, line := range lines {
				if !plainLink.MatchString(line) {
					t.Errorf("expected quoted values without comma, semicolon, quote and backslash, got %q", withoutSecrets(line))
				}
			}
		}),
		link(6, "Sluice", Choice, "parameters are in the order rel, username, credential, credential-type", func(t *T) {
			lines, _ := t.iceServers()
			for _, line := range lines {
				if !orderedLink.MatchString(line) {
					t.strictErrorf("expected rel, username, credential, credential-type, separated by a semicolon and a space, got %q", withoutSecrets(line))
				}
			}
		}),
		link(7, "Sluice", Choice, "TURN over UDP comes first, then TCP, then TLS", checkLinkOrder),
		link(9, "RFC 9725 4.6", May, "OPTIONS may list the ICE servers", func(t *T) {
			lines, _ := t.iceServers()
			r := t.options(t.Room.WHIP)
			if got := len(r.linksOf(relICE)); got == 0 {
				t.Skipf("OPTIONS lists no ICE servers")
			} else if got != len(lines) {
				t.Errorf("expected the %d ICE servers of the 201 in OPTIONS, got %d", len(lines), got)
			}
		}),
		link(10, "RFC 9725 4.6", ShouldNot, "a preflight response lists no ICE servers", func(t *T) {
			r := t.preflight(t.Room.WHIP, http.MethodPost, "authorization,content-type", origin)
			if got := r.linksOf(relICE); len(got) > 0 {
				t.Errorf("expected no ICE servers on a preflight, got %d", len(got))
			}
			t.iceServers() // skip if the server has no ICE servers to omit
		}),
		link(11, "RFC 9725 4.6", Choice, "ICE servers are not disclosed without a valid token", func(t *T) {
			t.requireAuth()
			t.iceServers()
			r := t.options(t.Room.WHIP, anonymous)
			t.Want(r, "2xx to OPTIONS without a token", Success)
			if got := r.linksOf(relICE); len(got) > 0 {
				t.Errorf("expected no ICE servers without a token, got %d", len(got))
			}
		}),
		link(13, "RFC 7065", Choice, "ICE server URIs contain no // and no userinfo", func(t *T) {
			_, created := t.iceServers()
			for _, l := range created.linksOf(relICE) {
				if !iceURI.MatchString(l.Target) {
					t.Errorf("expected a URI as stun:host:port or turn:host:port?transport=udp, got %q", l.Target)
				}
			}
		}),
		ext(1, "RFC 9725 4.9", Must, "each extension is announced once, with a URL", checkExtensionLinks),
		ext(2, "RFC 9725 4.9", MustNot, "no extension is needed for plain WHIP", func(t *T) {
			s := t.Open(t.Room.WHIP, PublishOffer()) // a client that ignores Link must succeed
			if s.ETag != "" {
				t.Want(t.Patch(s, trickleOf(s.Offer), s.ETag), "204 or 422 to a trickle", Is(http.StatusNoContent, http.StatusUnprocessableEntity))
			}
			t.Want(t.Delete(s), "2xx to DELETE", Success)
		}),
		ext(3, "RFC 9725 4.9", Must, "extension names are registered, or are the server's own URIs", checkExtensionNames),
	}
}

var (
	plainLink   = regexp.MustCompile(`^<[^<>"\\,;]+>(; [a-z-]+="[^",;\\]*")+$`)
	orderedLink = regexp.MustCompile(`^<[^<>]+>; rel="ice-server"(; username="[^"]*"; credential="[^"]*"(; credential-type="password")?)?$`)
	iceURI      = regexp.MustCompile(`^(stuns?|turns?):(\[[0-9a-fA-F:.]+\]|[A-Za-z0-9.-]+)(:\d{1,5})?(\?transport=(udp|tcp))?$`)
	secretParam = regexp.MustCompile(`(username|credential)="[^"]*"`)
)

// withoutSecrets redacts the credentials in a Link line for the report.
func withoutSecrets(line string) string { return secretParam.ReplaceAllString(line, `$1="…"`) }

// iceServers opens a session and returns its ice-server Link lines and the 201. It
// skips the check if there are none.
func (t *T) iceServers() (lines []string, created *Response) {
	created = t.Open(t.Room.WHIP, PublishOffer()).Created
	for _, line := range created.Header.Values("Link") {
		if strings.Contains(line, relICE) {
			lines = append(lines, line)
		}
	}
	if len(lines) == 0 {
		t.Skipf("the server lists no ICE servers")
	}
	return lines, created
}

func checkLinkLines(t *T) {
	lines, created := t.iceServers()
	if servers := len(created.linksOf(relICE)); servers != len(lines) {
		t.Errorf("expected a line for each of %d servers, got %d lines", servers, len(lines))
	}
	for _, version := range []string{"HTTP/1.1", "HTTP/2.0"} {
		r, err := t.postBy(version)
		if err != nil || r.Status != http.StatusCreated {
			continue // reported by WHIP-HTTP-08
		}
		got := 0
		for _, line := range r.Header.Values("Link") {
			if strings.Contains(line, relICE) {
				got++
			}
		}
		if got != len(lines) {
			t.Errorf("%s: expected %d lines, got %d", version, len(lines), got)
		}
	}
}

func checkLinkOrder(t *T) {
	_, created := t.iceServers()
	var turn []int
	for _, l := range created.linksOf(relICE) {
		switch {
		case strings.HasPrefix(l.Target, "turns:"):
			turn = append(turn, 2)
		case strings.HasPrefix(l.Target, "turn:") && strings.HasSuffix(l.Target, "transport=tcp"):
			turn = append(turn, 1)
		case strings.HasPrefix(l.Target, "turn:"):
			turn = append(turn, 0)
		}
	}
	if len(turn) == 0 {
		t.Skipf("the server lists no TURN servers")
	}
	if !slices.IsSorted(turn) {
		t.Errorf("expected TURN over UDP, then TCP, then TLS, got them as %v", turn)
	}
}

// announcedExtensions returns the extension links of a 201. It skips the check if there
// are none.
func (t *T) announcedExtensions() []Link {
	var list []Link
	for _, l := range t.Open(t.Room.WHIP, PublishOffer()).Created.Links() {
		if !l.Has(relICE) && slices.ContainsFunc(l.Rel, isExtension) {
			list = append(list, l)
		}
	}
	if len(list) == 0 {
		t.Skipf("the server announces no extension")
	}
	return list
}

// isExtension reports whether rel is a URI, as opposed to a registered relation such as
// "help".
func isExtension(rel string) bool { return strings.Contains(rel, ":") }

func checkExtensionLinks(t *T) {
	seen := map[string]bool{}
	for _, l := range t.announcedExtensions() {
		if u, err := url.Parse(l.URL); err != nil || u.Scheme != "http" && u.Scheme != "https" {
			t.Errorf("%v: expected an http or https URL, got %q", l.Rel, l.Target)
		}
		for _, rel := range l.Rel {
			if seen[rel] && strings.HasPrefix(rel, "urn:ietf:params:wh") {
				t.Errorf("expected one link for %s, got more", rel)
			}
			seen[rel] = true
		}
	}
}

// checkExtensionNames rejects every name under urn:ietf:params:wh, because the registry
// of WHIP extensions was empty when this was written.
func checkExtensionNames(t *T) {
	for _, l := range t.announcedExtensions() {
		for _, rel := range l.Rel {
			if strings.HasPrefix(rel, "urn:ietf:params:wh") {
				t.Errorf("expected a registered WHIP extension or the server's own URI, got %s", rel)
			}
		}
	}
}
