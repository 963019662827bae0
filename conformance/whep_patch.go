package conformance

import (
	"net/http"
	"slices"
	"strings"
	"sync"
)

// whepPatchChecks returns the checks of trickle ICE and ICE restarts for viewers.
func whepPatchChecks() []Check {
	return slices.Concat(whepPreconditionChecks(), whepTrickleChecks(), whepRestartChecks())
}

func whepPreconditionChecks() []Check {
	return []Check{
		{
			ID: "WHEP-PATCH-01", Section: "WHEP 4.5.1", Level: Must, Stage: Live,
			What: "PATCH with another media type gets 415 and a malformed fragment 4xx, and the session survives",
			Run:  whepPatchMalformed,
		},
		{
			ID: "WHEP-PATCH-02", Section: "WHEP 4.5.1", Level: Must, Stage: Live,
			What: "a server that supports only one of trickle ICE and ICE restart returns 422 for the other",
			Run:  func(t *T) { t.wantPartialSupport(t.openViewer(playOffer())) },
		},
		{
			ID: "WHEP-PATCH-03", Section: "WHEP 4.5.1", Level: Must, Stage: Live,
			What: "the 201 has a strong ETag when ICE restarts are supported, and trickle does not change it",
			Run:  whepETag,
		},
		{
			ID: "WHEP-PATCH-04", Section: "WHEP 4.5.1", Level: Must, Stage: Live,
			What: "PATCH gets 428 without If-Match and 412 with one that does not match",
			Run: func(t *T) {
				s := t.openTrickleViewer()
				t.Want(t.Patch(s, trickleOf(s.Offer), ""), "428 to a fragment without If-Match", Is(http.StatusPreconditionRequired))
				t.Want(t.Patch(s, trickleOf(s.Offer), `"nope"`), "412 to another tag", Is(http.StatusPreconditionFailed))
				t.wantIntact(s)
			},
		},
		{
			ID: "WHEP-PATCH-05", Section: "RFC 9110 13.1.1", Level: Must, Stage: Live,
			What: "If-Match: * matches any ETag, also for trickle",
			Run: func(t *T) {
				s := t.openTrickleViewer()
				t.Want(t.Patch(s, trickleOf(s.Offer), "*"), "204", Is(http.StatusNoContent))
			},
		},
		{
			ID: "WHEP-PATCH-06", Section: "Sluice", Level: Choice, Stage: Live,
			What: "a quoted star matches like a star, a list matches by any tag, weak tags never match, and errors have a fixed precedence",
			Run:  whepPatchRules,
		},
	}
}

// openTrickleViewer opens a viewer session. It skips the check if the server does not
// support trickle ICE.
func (t *T) openTrickleViewer() *Session {
	s := t.openViewer(playOffer())
	if s.ETag == "" {
		t.Skipf("the server sends no ETag")
	}
	r := t.Patch(s, trickleOf(s.Offer), s.ETag)
	if fragmentUnsupported(r.Status) {
		t.Skipf("the server does not support trickle ICE: %v", r)
	}
	return s
}

// restartViewer opens a viewer session, restarts ICE and returns the session and the
// response.
func (t *T) restartViewer() (*Session, *Response) {
	s := t.openViewer(playOffer())
	r := t.Patch(s, restartOf(s.Offer), "*")
	if fragmentUnsupported(r.Status) {
		t.Skipf("the server does not support ICE restarts: %v", r)
	}
	return s, r
}

func whepPatchMalformed(t *T) {
	s := t.openViewer(playOffer())
	if r := t.Patch(s, trickleOf(s.Offer), or(s.ETag, "*")); unsupported(r) {
		t.Skipf("the server does not support fragments: %v", r)
	}
	for _, other := range []string{"text/plain", "application/json"} {
		t.Want(t.Patch(s, trickleOf(s.Offer), s.ETag, contentType(other)), "415 to "+other, Is(http.StatusUnsupportedMediaType))
	}
	pwd := "a=ice-pwd:" + sdpLine(s.Offer, "a=ice-pwd:") + "\r\n"
	for name, body := range map[string]string{"no fragment": "hello", "empty": "", "pwd without ufrag": pwd} {
		t.Want(t.Patch(s, body, s.ETag), "4xx to "+name, ClientError)
	}
	if s.ETag != "" {
		t.wantIntact(s)
	}
}

func whepETag(t *T) {
	s := t.openViewer(playOffer())
	if !strongForm.MatchString(s.ETag) {
		restart := t.Patch(s, restartOf(s.Offer), "*")
		if s.ETag == "" && !Success(restart.Status) {
			t.Skipf("the server does not support ICE restarts: %v", restart)
		}
		t.Fatalf("expected a strong entity tag, got %q", s.ETag)
	}
	if other := t.openViewer(s.Offer); other.ETag == s.ETag {
		t.Errorf("expected two sessions of one offer to differ in their tags, got %s twice", s.ETag)
	}
	for range 2 {
		t.wantIntact(s)
	}
}

func whepPatchRules(t *T) {
	s := t.openTrickleViewer()
	fragment := trickleOf(s.Offer)
	noContent := Is(http.StatusNoContent)
	t.wantChoice(t.Patch(s, fragment, `"*"`), http.StatusNoContent, "204 or 412 to a quoted star",
		Is(http.StatusNoContent, http.StatusPreconditionFailed))
	t.Want(t.Patch(s, fragment, `"a", `+s.ETag), "204 to a list with the tag", noContent)
	t.Want(t.Patch(s, fragment, "W/"+s.ETag), "412 to the weak form of the tag", Is(http.StatusPreconditionFailed))
	ended := t.openViewer(playOffer())
	t.Delete(ended)
	for name, at := range map[string]string{"no such session": unknownSession(s.URL), "an ended session": ended.URL} {
		r := t.Patch(&Session{URL: at}, fragment, s.ETag)
		t.wantChoice(r, http.StatusNotFound, "404 or 410 to "+name, Is(http.StatusNotFound, http.StatusGone))
	}
	// A request with two errors gets the status of the one that is checked first.
	t.wantChoice(t.Patch(&Session{URL: unknownSession(s.URL)}, "hello", "", contentType("text/plain")), http.StatusNotFound,
		"4xx to another type for no such session", ClientError)
	t.wantChoice(t.Patch(s, "hello", "", contentType("text/plain")), http.StatusUnsupportedMediaType, "4xx to another type without a tag", ClientError)
	t.wantChoice(t.Patch(s, "hello", ""), http.StatusPreconditionRequired, "4xx to a malformed fragment without a tag", ClientError)
	t.wantChoice(t.Patch(s, "hello", s.ETag), http.StatusBadRequest, "4xx to a malformed fragment", ClientError)
	t.wantIntact(s)
}

func whepTrickleChecks() []Check {
	return []Check{
		{
			ID: "WHEP-TRK-01", Section: "WHEP 4.5.2", Level: Must, Stage: Live,
			What: "a trickle fragment gets 204 with no content",
			Run: func(t *T) {
				s := t.openTrickleViewer()
				r := t.Patch(s, trickleOf(s.Offer), s.ETag)
				t.Want(r, "204", Is(http.StatusNoContent))
				if r.Body != "" {
					t.Errorf("expected no content, got %d bytes", len(r.Body))
				}
			},
		},
		{
			ID: "WHEP-TRK-02", Section: "WHEP 4.5.2", Level: MustNot, Stage: Live,
			What: "the response to a trickle fragment has no ETag",
			Run: func(t *T) {
				s := t.openTrickleViewer()
				r := t.Patch(s, trickleOf(s.Offer), s.ETag)
				if got := r.Header.Get("ETag"); Success(r.Status) && got != "" {
					t.Errorf("expected no ETag, got %s", got)
				}
			},
		},
		{
			ID: "WHEP-TRK-03", Section: "WHEP 4.5.2", Level: Must, Stage: Live,
			What: "candidates with an unknown transport or an unresolvable address are ignored",
			Run: func(t *T) {
				s := t.openTrickleViewer()
				for _, bad := range []string{
					"a=candidate:1 1 sctp 2130706431 127.0.0.1 40000 typ host\r\n",
					"a=candidate:1 1 udp 2130706431 6b8f3f1c-8e4d-4c7b-9a7e-000000000000.local 40000 typ host\r\n",
					"a=candidate:1 1 udp 2130706431 nowhere.invalid 40000 typ host\r\n",
				} {
					t.Want(t.Patch(s, trickleOf(s.Offer)+bad, s.ETag), "204 to "+bad[:24], Is(http.StatusNoContent))
				}
			},
		},
		{
			ID: "WHEP-TRK-04", Section: "RFC 8840 4.4, 9.2", Level: Must, Stage: Live,
			What: "fragments are accepted in every form that their grammar allows",
			Run:  whepFragmentForms,
		},
		{
			ID: "WHEP-TRK-06", Section: "Sluice", Level: Choice, Stage: Live,
			What: "a burst of twenty PATCH requests with one candidate each is accepted",
			Run:  whepTrickleBurst,
		},
	}
}

func whepFragmentForms(t *T) {
	s := t.openTrickleViewer()
	credentials := "a=ice-ufrag:" + sdpLine(s.Offer, "a=ice-ufrag:") + "\r\na=ice-pwd:" + sdpLine(s.Offer, "a=ice-pwd:") + "\r\n"
	candidate := "a=candidate:1 1 udp 2130706431 127.0.0.1 40000 typ host\r\n"
	mids := sdpValues(s.Offer, "a=mid:")
	audio, video := "m=audio 9 RTP/AVP 0\r\na=mid:"+mids[0]+"\r\n", "m=audio 9 RTP/AVP 0\r\na=mid:"+mids[1]+"\r\n"
	type form struct{ name, body string }
	forms := []form{
		{"credentials at session level", credentials + audio + candidate},
		{"the same fragment again", credentials + audio + candidate},
		{"credentials in the section", audio + credentials + candidate},
		{"a section for each mid", audio + credentials + candidate + video + credentials + candidate},
	}
	if t.Strict() { // forms that RFC 8840 leaves open
		forms = append(forms, form{"m=audio for a video section", credentials + video + candidate},
			form{"another generation", credentials + audio + strings.TrimSuffix(candidate, "\r\n") + " ufrag else\r\n"},
			form{"component 0", credentials + audio + candidate + "a=candidate:2 0 udp 2130706430 127.0.0.1 40001 typ host\r\n"})
	}
	forms = append(forms, // last: no candidate may follow
		form{"end of candidates", credentials + audio + candidate + "a=end-of-candidates\r\n"},
		form{"end of candidates for all", credentials + "a=end-of-candidates\r\n" + audio})
	for _, f := range forms {
		t.Want(t.Patch(s, f.body, s.ETag), "204 to "+f.name, Is(http.StatusNoContent))
	}
	t.wantIntact(s)
}

func whepTrickleBurst(t *T) {
	s := t.openTrickleViewer()
	var burst sync.WaitGroup
	for range 20 {
		burst.Go(func() {
			r, err := t.Try(Request{Method: http.MethodPatch, URL: s.URL, Type: typeFragment, Body: trickleOf(s.Offer)}.With("If-Match", s.ETag))
			switch {
			case err != nil:
				t.Errorf("expected 204, got no response: %v", err)
			case r.Status != http.StatusNoContent:
				t.Errorf("expected 204, got %v", r)
			}
		})
	}
	burst.Wait()
}

func whepRestartChecks() []Check {
	return []Check{
		{
			ID: "WHEP-RST-01", Section: "WHEP 4.5.3", Level: Must, Stage: Live,
			What: "an ICE restart gets 200 and a fragment with new server credentials",
			Run:  whepRestart,
		},
		{
			ID: "WHEP-RST-02", Section: "WHEP 4.5.3", Level: Must, Stage: Live,
			What: "the response to an ICE restart has a new ETag and invalidates the previous one",
			Run: func(t *T) {
				s, r := t.restartViewer()
				tag := r.Header.Get("ETag")
				if !strongForm.MatchString(tag) || tag == s.ETag {
					t.Fatalf("expected a new strong tag in place of %s, got %q", s.ETag, tag)
				}
				t.Want(t.Patch(s, restartOf(s.Offer), s.ETag), "412 to another restart with the previous tag", Is(http.StatusPreconditionFailed))
			},
		},
		{
			ID: "WHEP-RST-03", Section: "WHEP 4.5.3", Level: Must, Stage: Live,
			What: "the response to an ICE restart repeats the ice-lite, ice-options and ice-pacing of the answer",
			Run: func(t *T) {
				s, r := t.restartViewer()
				t.reportFaults(optionChanges(parseSDP(s.Answer), parseSDP(r.Body)))
			},
		},
	}
}

func whepRestart(t *T) {
	s, r := t.restartViewer()
	t.Want(r, "200", Is(http.StatusOK))
	if got := r.Header.Get("Content-Type"); mediaType(got) != typeFragment {
		t.Errorf("expected Content-Type %s, got %q", typeFragment, got)
	}
	for _, name := range []string{"a=ice-ufrag:", "a=ice-pwd:"} {
		before, after := sdpLine(s.Answer, name), sdpLine(r.Body, name)
		if after == "" || before == after {
			t.Errorf("expected %s to be new, got %q after %q", name, after, before)
		}
	}
}
