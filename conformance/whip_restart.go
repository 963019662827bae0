package conformance

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
)

// whipRestartChecks returns the HTTP-level checks of ICE restarts.
func whipRestartChecks() []Check {
	row := checkBuilder("WHIP-RST")
	return []Check{
		row(1, "RFC 9725 4.3.3", Must, "new credentials trigger a restart, with a star or the ETag in If-Match", func(t *T) {
			for _, byTag := range []bool{false, true} {
				s := t.openRestartable()
				tag := "*"
				if byTag {
					tag = or(s.ETag, "*")
				}
				t.Want(t.Patch(s, restartOf(s.Offer), tag), "200 to a restart with If-Match: "+tag, Is(http.StatusOK))
				t.Delete(s)
			}
		}),
		row(2, "RFC 9725 4.3.3", Must, "the response to a restart has the fragment media type", func(t *T) {
			_, r := t.restarted()
			if got, _, _ := strings.Cut(r.Header.Get("Content-Type"), ";"); !strings.EqualFold(strings.TrimSpace(got), typeFragment) {
				t.Errorf("expected Content-Type: %s, got %q", typeFragment, r.Header.Get("Content-Type"))
			}
		}),
		row(3, "RFC 9725 4.3.3", Must, "a restart returns new server credentials", checkNewCredentials),
		row(4, "RFC 9725 4.3.3", Must, "a restart returns a new strong ETag", func(t *T) {
			s, r := t.restarted()
			t.wantStrong(r)
			if got := r.Header.Get("ETag"); got == s.ETag {
				t.Errorf("expected a new ETag, got %s", got)
			}
		}),
		row(5, "RFC 9725 4.3.3", Must, "the response to a restart has the server's candidates and end-of-candidates", func(t *T) {
			_, r := t.restarted()
			d := parseSDP(r.Body)
			t.reportFaults(candidateFaults(d))
			if t.Strict() { // only a SHOULD; see WHIP-ANS-10
				t.reportFaults(endFaults(d))
			}
		}),
		row(6, "RFC 9725 4.3.3", Must, "ice-options, ice-pacing and ice-lite match the answer", func(t *T) {
			s, r := t.restarted()
			t.reportFaults(optionChanges(parseSDP(s.Answer), parseSDP(r.Body)))
		}),
		row(7, "RFC 9725 4.3.3", Choice, "a restart accepts the current ETag and no earlier one", func(t *T) {
			s := t.openRestartable()
			t.Want(t.Patch(s, restartOf(s.Offer), s.ETag), "200 to a restart with the current tag", Is(http.StatusOK))
			t.Want(t.Patch(s, restartOf(s.Offer), s.ETag), "412 to a restart with the previous tag", Is(http.StatusPreconditionFailed))
		}),
		row(12, "RFC 9725 4.3.3", Choice, "a restart may omit the media line", func(t *T) {
			s := t.openRestartable()
			body := "a=ice-ufrag:" + randomText(4) + "\r\na=ice-pwd:" + randomText(12) + "\r\n"
			t.Want(t.Patch(s, body, or(s.ETag, "*")), "200 to a restart without a media line", Is(http.StatusOK))
		}),
		row(13, "RFC 9725 4.3.3", Choice, "a new ufrag or pwd without the other gets 400 and changes nothing", func(t *T) {
			s := t.openRestartable()
			ufrag, pwd := sdpLine(s.Offer, "a=ice-ufrag:"), sdpLine(s.Offer, "a=ice-pwd:")
			t.wantChoice(t.Patch(s, Fragment(randomText(4), pwd, "0", ""), "*"), http.StatusBadRequest, "4xx to a new ufrag alone", ClientError)
			t.wantChoice(t.Patch(s, Fragment(ufrag, randomText(12), "0", ""), "*"), http.StatusBadRequest, "4xx to a new pwd alone", ClientError)
			t.wantIntact(s)
		}),
		row(14, "RFC 9725 4.3.3", Choice, "the response to a restart uses CRLF and has candidates only in the first section", checkFragmentForm),
		row(15, "RFC 9725 4.3.3", Client, "of two concurrent restarts the later one wins", checkTwoRestarts),
		row(16, "RFC 9725 4.3.1", Choice, "a restart whose response was lost may be repeated", func(t *T) {
			s := t.openRestartable()
			body := restartOf(s.Offer)
			first, again := t.Patch(s, body, "*"), t.Patch(s, body, "*")
			t.wantChoice(again, http.StatusOK, "200 or 204", Is(http.StatusOK, http.StatusNoContent))
			if parseSDP(first.Body).transportAttr("ice-ufrag") == "" {
				t.Errorf("expected a fragment with credentials, got %.60q", first.Body)
			}
			if again.Status == http.StatusOK && (again.Body != first.Body || again.Header.Get("ETag") != first.Header.Get("ETag")) {
				t.Errorf("expected the same body and ETag again, got tag %s after %s", again.Header.Get("ETag"), first.Header.Get("ETag"))
			}
		}),
	}
}

// openRestartable opens a session. It skips the check if the server does not support
// ICE restarts.
func (t *T) openRestartable() *Session {
	if r, ok := t.supports(restartOf); !ok {
		t.Skipf("the server does not support ICE restarts: %v", r)
	}
	return t.Open(t.Room.WHIP, PublishOffer())
}

// restarted opens a session and restarts its ICE.
func (t *T) restarted() (*Session, *Response) {
	s := t.Open(t.Room.WHIP, PublishOffer())
	r := t.Patch(s, restartOf(s.Offer), "*")
	if fragmentUnsupported(r.Status) {
		t.Skipf("the server does not support ICE restarts: %v", r)
	}
	if r.Status != http.StatusOK {
		t.Fatalf("expected 200 to a restart, got %v", r)
	}
	if parseSDP(r.Body).transportAttr("ice-ufrag") == "" {
		t.Fatalf("expected a fragment with credentials, got %.60q", r.Body)
	}
	return s, r
}

func checkNewCredentials(t *T) {
	s, r := t.restarted()
	seen := map[string]bool{}
	answer := parseSDP(s.Answer)
	for range 3 {
		seen[answer.transportAttr("ice-ufrag")], seen[answer.transportAttr("ice-pwd")] = true, true
		answer = parseSDP(r.Body)
		t.reportFaults(credentialFaults(answer))
		for _, name := range []string{"ice-ufrag", "ice-pwd"} {
			if seen[answer.transportAttr(name)] {
				t.Errorf("expected a new %s, got one that was used before", name)
			}
		}
		r = t.Patch(s, restartOf(s.Offer), "*")
	}
}

// optionChanges checks that the response to a restart has the same ICE options as the
// answer.
func optionChanges(answer, reply *description) []string {
	var faults []string
	options := func(d *description) string {
		f := strings.Fields(d.transportAttr("ice-options"))
		slices.Sort(f)
		return strings.Join(f, " ")
	}
	if got, want := options(reply), options(answer); got != want {
		faults = append(faults, fmt.Sprintf("expected ice-options %q as in the answer, got %q", want, got))
	}
	if got, want := reply.transportAttr("ice-pacing"), answer.transportAttr("ice-pacing"); got != want {
		faults = append(faults, fmt.Sprintf("expected ice-pacing %q as in the answer, got %q", want, got))
	}
	if got, want := reply.has("ice-lite"), answer.has("ice-lite"); got != want {
		faults = append(faults, fmt.Sprintf("expected the presence of ice-lite to match the answer (%v), got %v", want, got))
	}
	return faults
}

func checkFragmentForm(t *T) {
	s, r := t.restarted()
	if n := strings.Count(r.Body, "\n") - strings.Count(r.Body, "\r\n"); n > 0 || !strings.HasSuffix(r.Body, "\r\n") {
		t.Errorf("expected CRLF after every line, got %d lines that end otherwise, and %.4q at the end", n, r.Body[max(0, len(r.Body)-4):])
	}
	d := parseSDP(r.Body)
	tagged := parseSDP(s.Answer).tagged()
	if tagged == nil {
		t.Fatalf("expected an answer with media sections, got none")
	}
	if n := len(d.values("candidate")); n > 0 {
		t.Errorf("expected candidates in a section, got %d at session level", n)
	}
	for i := range d.sections {
		if at := &d.sections[i]; at.has("candidate") && at.mid() != tagged.mid() {
			t.Errorf("expected candidates in the section with mid %q only, got some with mid %q", tagged.mid(), at.mid())
		}
	}
	if d.byMID(tagged.mid()) == nil {
		t.Errorf("expected a section with mid %q, got none", tagged.mid())
	}
}

// checkTwoRestarts sends two concurrent restarts. The server decides their order, which
// shows in the ETag that remains valid.
func checkTwoRestarts(t *T) {
	s := t.openRestartable()
	bodies := []string{restartOf(s.Offer), restartOf(s.Offer)}
	replies := make([]*Response, len(bodies))
	var wg sync.WaitGroup
	for i, body := range bodies {
		wg.Go(func() {
			r, err := t.Try(Request{Method: http.MethodPatch, URL: s.URL, Type: typeFragment, Body: body}.With("If-Match", "*"))
			if err != nil {
				t.Errorf("expected a response to one of two restarts, got %v", err)
				return
			}
			replies[i] = r
		})
	}
	wg.Wait()
	current := 0
	for i, r := range replies {
		if r == nil || !t.Want(r, "200 to one of two restarts", Is(http.StatusOK)) {
			continue
		}
		if t.Patch(s, bodies[i]+hostCandidate, r.Header.Get("ETag")).Status == http.StatusNoContent {
			current++
		}
	}
	if current != 1 {
		t.Errorf("expected exactly one of two restarts to remain in effect, got %d", current)
	}
	t.Want(t.Patch(s, trickleOf(s.Offer), s.ETag), "412 to the tag from before both restarts", Is(http.StatusPreconditionFailed))
}
