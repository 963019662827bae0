package conformance

import (
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"
)

// whepPostChecks returns the checks of the POST that creates a viewer session.
func whepPostChecks() []Check {
	return []Check{
		{
			ID: "WHEP-POST-01", Section: "WHEP 4.3.1", Level: Must, Stage: Live,
			What: "an accepted offer gets 201, the SDP answer and the Location of the session",
			Run:  whepCreated,
		},
		{
			ID: "WHEP-POST-02", Section: "WHEP 4.3.5", Level: Must, Stage: Live,
			What: "another media type gets 415 without SDP, and a malformed offer 4xx",
			Run:  whepBadOffers,
		},
		{
			ID: "WHEP-POST-03", Section: "Sluice", Level: Choice, Stage: Live,
			What: "a malformed offer gets 422, because 400 makes some players try another protocol",
			Run: func(t *T) {
				for name, offer := range malformedPlayOffers() {
					t.wantChoice(t.postOffer(t.Room.WHEP, offer), http.StatusUnprocessableEntity, "4xx to "+name, ClientError)
				}
			},
		},
		{
			ID: "WHEP-POST-04", Section: "WHEP 4.3.6", Level: Client, Stage: Live,
			What: "both recvonly and sendrecv offers are accepted",
			Run: func(t *T) {
				for _, direction := range []string{"recvonly", "sendrecv"} {
					r := t.postOffer(t.Room.WHEP, Offer(opusSection(direction), h264Section(direction)))
					t.Want(r, "201 to "+direction, Is(http.StatusCreated))
				}
			},
		},
		{
			ID: "WHEP-POST-05", Section: "WHEP 4.3.6", Level: Client, Stage: Live,
			What: "sendonly and inactive offers are refused",
			Run: func(t *T) {
				for _, direction := range []string{"sendonly", "inactive"} {
					r := t.postOffer(t.Room.WHEP, Offer(opusSection(direction), h264Section(direction)))
					t.wantChoice(r, http.StatusUnprocessableEntity, "400 or 422 to "+direction, Is(http.StatusBadRequest, http.StatusUnprocessableEntity))
				}
			},
		},
		{
			ID: "WHEP-POST-06", Section: "RFC 9110 8.3, 15.5.14", Level: Choice, Stage: Live, Patient: true,
			What: "offers are limited in size and time, media types ignore case and parameters, and LF line endings are tolerated",
			Run:  whepPostRules,
		},
		{
			ID: "WHEP-POST-13", Section: "WHEP 4.3.5", Level: Must, Stage: Live,
			What: "406 is used only for a counter-offer",
			Run:  whepReservedStatus,
		},
		{
			ID: "WHEP-POST-14", Section: "WHEP 4.3.4", Level: Must, Stage: Live,
			What: "an answer accepts at least one audio or video section",
			Run:  whepSomeMediaAccepted,
		},
	}
}

func whepCreated(t *T) {
	r := t.openViewer(playOffer()).Created
	if got := r.Header.Get("Content-Type"); mediaType(got) != typeSDP {
		t.Errorf("expected Content-Type %s, got %q", typeSDP, got)
	}
	if !strings.HasPrefix(r.Body, "v=0") {
		t.Errorf("expected a body that begins with v=0, got %.20q", r.Body)
	}
}

// malformedPlayOffers returns bodies that are no valid offers, by name.
func malformedPlayOffers() map[string]string {
	offer := playOffer()
	return map[string]string{
		"plain text":          "hello",
		"only a version line": "v=0\r\n",
		"a truncated offer":   offer[:strings.Index(offer, "a=fingerprint")+8],
		"NUL bytes":           Edit(offer, "s=-\r\n", "s=\x00\x00\r\n"),
	}
}

func whepBadOffers(t *T) {
	for _, other := range []string{"text/plain", "application/json", typeFragment} {
		r := t.postOffer(t.Room.WHEP, playOffer(), contentType(other))
		hasSDP := strings.HasPrefix(r.Body, "v=0")
		if t.Want(r, "415 to "+other, Is(http.StatusUnsupportedMediaType)) && hasSDP {
			t.Errorf("%s: expected no SDP in the 415, got %d bytes of it", other, len(r.Body))
		}
	}
	for name, offer := range malformedPlayOffers() {
		t.Want(t.postOffer(t.Room.WHEP, offer), "4xx to "+name, ClientError)
	}
}

func whepReservedStatus(t *T) {
	for name, offer := range map[string]string{
		"a malformed offer": "hello",
		"another codec":     Offer(vp8Section()),
		"sendonly":          Offer(opusSection("sendonly"), h264Section("sendonly")),
	} {
		r := t.postOffer(t.Room.WHEP, offer)
		kind := mediaType(r.Header.Get("Content-Type"))
		hasOffer := kind == typeSDP && len(parseSDP(r.Body).sections) > 0
		if r.Status == http.StatusNotAcceptable && !hasOffer {
			t.Errorf("%s: expected an SDP offer in the 406, or another status, got %q with %.20q", name, kind, r.Body)
		}
	}
}

func whepSomeMediaAccepted(t *T) {
	isAcceptedMedia := func(line string) bool {
		return hasAnyPrefix(line, "audio ", "video ") && !hasAnyPrefix(line, "audio 0 ", "video 0 ")
	}
	for name, offer := range map[string]string{"another codec": Offer(vp8Section()), "only a data channel": withData(dataSection())} {
		r := t.postOffer(t.Room.WHEP, offer)
		if lines := mediaLines(r.Body); r.Status == http.StatusCreated && !slices.ContainsFunc(lines, isAcceptedMedia) {
			t.Errorf("%s: expected a refusal, or an answer with audio or video, got 201 with %q", name, lines)
		}
	}
}

func whepPostRules(t *T) {
	post := func(body string, change ...func(*Request)) *Response {
		return t.postOffer(t.Room.WHEP, body, change...)
	}
	offer := playOffer()
	bad := Is(http.StatusBadRequest, http.StatusUnprocessableEntity)
	created := Is(http.StatusCreated)
	t.Want(post(offer, contentType("Application/SDP")), "201 to Application/SDP", created)
	t.Want(post(playOffer(), contentType("application/sdp; charset=utf-8")), "201 to a type with a parameter", created)
	t.wantChoice(post(playOffer(), contentType("")), http.StatusUnsupportedMediaType, "4xx to an offer without a type", ClientError)
	createdOrBad := func(s int) bool { return created(s) || bad(s) }
	t.wantChoice(post(strings.ReplaceAll(playOffer(), "\r\n", "\n")), http.StatusCreated, "201, 400 or 422 to bare line feeds", createdOrBad)
	t.wantChoice(post(strings.TrimSuffix(playOffer(), "\r\n")), http.StatusCreated, "201, 400 or 422 to an offer without the last line end", createdOrBad)
	large := playOffer() + strings.Repeat("a=x-padding:"+strings.Repeat("0", 1000)+"\r\n", 2048)
	for name, r := range map[string]Request{
		"2 MiB":           {Body: large},
		"2 MiB in chunks": {Reader: struct{ io.Reader }{strings.NewReader(large)}},
	} {
		r.Method, r.URL, r.Type = http.MethodPost, t.Room.WHEP, typeSDP
		resp, err := t.Try(r)
		if err != nil {
			// The server may close the connection before the body is sent, so the
			// client may not see the response.
			continue
		}
		t.deleteOnCleanup(resp)
		if isRedirect(resp.Status) {
			t.Skipf("the server redirects offers without reading the body")
		}
		t.wantChoice(resp, http.StatusRequestEntityTooLarge, "413, 400 or 422 to "+name, func(s int) bool { return bad(s) || s == http.StatusRequestEntityTooLarge })
	}
	t.wantSlowRefused()
}

// slowReader yields one byte per second.
type slowReader struct {
	rest []byte
	done <-chan struct{}
}

func (d *slowReader) Read(b []byte) (int, error) {
	if len(d.rest) == 0 {
		return 0, io.EOF
	}
	timer := time.NewTimer(time.Second)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-d.done:
		return 0, io.ErrUnexpectedEOF
	}
	b[0], d.rest = d.rest[0], d.rest[1:]
	return 1, nil
}

// wantSlowRefused checks that the server times out an offer that would take minutes to
// arrive.
func (t *T) wantSlowRefused() {
	r := Request{
		Method: http.MethodPost, URL: t.Room.WHEP, Type: typeSDP,
		Reader: &slowReader{rest: []byte(playOffer()), done: t.ctx.Done()},
	}
	resp, err := t.Try(r) // times out after 15 seconds
	switch {
	case t.ctx.Err() != nil:
		t.Fatalf("the check timed out")
	case err == nil:
		t.deleteOnCleanup(resp)
		t.wantChoice(resp, http.StatusRequestTimeout, "4xx or a closed connection to an offer sent at one byte per second", ClientError)
	case isTimeout(err):
		t.strictErrorf("offer sent at one byte per second: expected 408 or a closed connection within 15 s, got neither")
	}
}

func isTimeout(err error) bool {
	var e interface{ Timeout() bool }
	return errors.As(err, &e) && e.Timeout()
}
