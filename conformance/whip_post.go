package conformance

import (
	"errors"
	"io"
	"net/http"
	"net/url"
	"os"
	"path"
	"strconv"
	"strings"
	"time"
)

// whipPostChecks returns the checks of the POST that creates a publisher session.
func whipPostChecks() []Check {
	row := checkBuilder("WHIP-POST")
	slowOffer := row(13, "Sluice", Choice, "an offer that does not arrive within 5 s times out", checkSlowOffer)
	slowOffer.Patient = true
	return []Check{
		row(1, "RFC 9725 4.2", Must, "a valid offer gets 201",
			func(t *T) { t.wantAccepted("a valid offer", PublishOffer()) }),
		row(2, "RFC 9725 4.2", Must, "201 carries an SDP answer of type application/sdp", checkAnswerType),
		row(3, "RFC 9725 4.2", Must, "201 carries the Location of a new session", checkLocation),
		row(4, "RFC 9725 4.2", Must, "an offer of another media type is refused", func(t *T) {
			for _, mediaType := range otherTypes {
				t.Want(t.postAndDelete(t.Room.WHIP, PublishOffer(), contentType(mediaType)), "4xx to "+mediaType, ClientError)
			}
		}),
		row(5, "RFC 9110 15.5.16", Choice, "another media type gets 415 with Accept-Post", func(t *T) {
			for _, mediaType := range otherTypes {
				r := t.postAndDelete(t.Room.WHIP, PublishOffer(), contentType(mediaType))
				t.wantChoice(r, http.StatusUnsupportedMediaType, "4xx", ClientError)
				if got := r.Header.Get("Accept-Post"); r.Status == http.StatusUnsupportedMediaType && got != typeSDP {
					t.Errorf("expected Accept-Post: application/sdp on the 415, got %q", got)
				}
			}
		}),
		row(6, "RFC 9110 8.3", Must, "media types are compared without case and parameters", func(t *T) {
			for _, mediaType := range []string{"Application/SDP", "application/sdp; charset=utf-8", "application/sdp;charset=UTF-8"} {
				t.wantAccepted(mediaType, PublishOffer(), contentType(mediaType))
			}
		}),
		row(7, "RFC 9725 4.2", Choice, "an offer without a media type gets 415", func(t *T) {
			t.wantChoice(t.postOffer(t.Room.WHIP, PublishOffer(), contentType("")), http.StatusUnsupportedMediaType, "4xx", ClientError)
		}),
		row(8, "RFC 9725 4.2", Must, "malformed SDP is refused", func(t *T) {
			for name, body := range malformedOffers() {
				t.Want(t.postAndDelete(t.Room.WHIP, body), "4xx to "+name, ClientError)
			}
		}),
		row(9, "Sluice", Choice, "malformed SDP gets 400", func(t *T) {
			for _, body := range malformedOffers() {
				t.wantChoice(t.postAndDelete(t.Room.WHIP, body), http.StatusBadRequest, "4xx", ClientError)
			}
		}),
		row(10, "Sluice", Choice, "an empty offer gets 400", func(t *T) {
			t.wantChoice(t.postOffer(t.Room.WHIP, ""), http.StatusBadRequest, "4xx", ClientError)
		}),
		row(11, "Sluice", Choice, "LF line endings and a missing final line ending are accepted", checkLineEnds),
		row(12, "RFC 9110 15.5.14", Choice, "an offer of 2 MB gets 413, with and without Content-Length", checkOversize),
		slowOffer,
		row(14, "RFC 9429 5.2.1", Client, "a section with port 0 and bundle-only is accepted", checkBundleOnly),
		row(15, "Sluice", Choice, "unknown attributes, bandwidth types and parameters are ignored", func(t *T) {
			offer := Edit(PublishOffer(), "t=0 0\r\n", "t=0 0\r\na=x-conformance:1\r\n")
			offer = inSection(offer, 1, func(s string) string {
				s = Edit(s, "c=IN IP4 0.0.0.0\r\n", "c=IN IP4 0.0.0.0\r\nb=TIAS:1000000\r\nb=X-FOO:1\r\n")
				return Edit(s, "packetization-mode=1", "x-unheard-of=7;packetization-mode=1") + "a=x-foo\r\na=x-bar:baz\r\n"
			})
			t.wantAccepted("an offer with unknown attributes", offer)
		}),
		row(16, "Sluice", Choice, "an endpoint with an invalid room name gets 404", checkNoEndpoint),
		row(17, "Sluice", Choice, "the answer arrives within a second", checkPrompt),
	}
}

var otherTypes = []string{"text/plain", "application/json", typeFragment}

// malformedOffers returns offers with different syntax errors, by name.
func malformedOffers() map[string]string {
	offer := PublishOffer()
	return map[string]string{
		"plain text":          "hello",
		"only a version line": "v=0",
		"a truncated offer":   offer[:strings.Index(offer, "m=video")+len("m=video 9 UDP/")],
		"an offer with NUL":   Edit(offer, "s=-", "s=\x00"),
	}
}

// wantAccepted checks that an offer gets 201. It deletes the session and returns the
// response.
func (t *T) wantAccepted(name, offer string, change ...func(*Request)) *Response {
	r := t.postAndDelete(t.Room.WHIP, offer, change...)
	t.Want(r, "201 to "+name, Is(http.StatusCreated))
	return r
}

func checkAnswerType(t *T) {
	r := t.Open(t.Room.WHIP, PublishOffer()).Created
	if got, _, _ := strings.Cut(r.Header.Get("Content-Type"), ";"); !strings.EqualFold(strings.TrimSpace(got), typeSDP) {
		t.Errorf("expected Content-Type: application/sdp, got %q", r.Header.Get("Content-Type"))
	}
	if !strings.HasPrefix(r.Body, "v=0") {
		t.Errorf("expected the body to begin with v=0, got %.20q", r.Body)
	}
}

func checkLocation(t *T) {
	first := t.Open(t.Room.WHIP, PublishOffer())
	t.Want(t.Delete(first), "2xx to DELETE of the session", Success)
	second := t.Open(t.Room.WHIP, PublishOffer())
	t.Want(t.Delete(second), "2xx to DELETE of the session", Success)
	if first.URL == second.URL {
		t.Errorf("expected a distinct Location for each session, got %s twice", first.URL)
	}
}

func checkLineEnds(t *T) {
	lf := strings.ReplaceAll(PublishOffer(), "\r\n", "\n")
	for name, offer := range map[string]string{
		"an offer with LF":                       lf,
		"an offer without the last line end":     strings.TrimSuffix(PublishOffer(), "\r\n"),
		"an offer with LF and no final line end": strings.TrimSuffix(lf, "\n"),
	} {
		r := t.postAndDelete(t.Room.WHIP, offer)
		if t.Strict() {
			t.Want(r, "201 to "+name, Is(http.StatusCreated))
		} else {
			t.Want(r, "201 or 400 to "+name, Is(http.StatusCreated, http.StatusBadRequest))
		}
	}
}

// oversize is an offer size that every server should refuse.
const oversize = 2 << 20

func checkOversize(t *T) {
	offer := PublishOffer() + strings.Repeat("a=x-filler:"+strings.Repeat("x", 100)+"\r\n", oversize/113)
	for name, chunked := range map[string]bool{"with a length": false, "in chunks": true} {
		var r *Response
		var err error
		for range 3 { // a server that closes immediately may cut off its own response
			q := Request{Method: http.MethodPost, URL: t.Room.WHIP, Type: typeSDP, Body: offer}
			if chunked {
				q.Reader = io.MultiReader(strings.NewReader(offer)) // hides the length from net/http
			}
			if r, err = t.Try(q); err == nil {
				break
			}
		}
		if err != nil {
			t.Errorf("expected 413 to 2 MB %s, got no response: %v", name, err)
			continue
		}
		t.deleteOnCleanup(r)
		if isRedirect(r.Status) {
			t.Skipf("the server redirects offers without reading the body")
		}
		t.wantChoice(r, http.StatusRequestEntityTooLarge, "413 or 400 to 2 MB "+name, Is(http.StatusRequestEntityTooLarge, http.StatusBadRequest))
	}
}

// checkSlowOffer sends an offer at one byte per second.
func checkSlowOffer(t *T) {
	offer := PublishOffer()
	conn, u := t.dialRaw(t.Room.WHIP)
	if _, err := io.WriteString(conn, t.rawHead(http.MethodPost, u, "Content-Type: application/sdp", "Content-Length: "+strconv.Itoa(len(offer)))); err != nil {
		t.Fatalf("send request headers: %v", err)
	}
	limit := 30 * time.Second
	if t.Strict() {
		limit = 15 * time.Second
	}
	start, buf := time.Now(), make([]byte, 4096)
	for i := 0; time.Since(start) < limit; i++ {
		// The read below detects a closed connection.
		_, _ = io.WriteString(conn, offer[i:i+1])
		if err := conn.SetReadDeadline(time.Now().Add(time.Second)); err != nil {
			t.Fatalf("set read deadline: %v", err)
		}
		n, err := conn.Read(buf)
		if n == 0 && errors.Is(err, os.ErrDeadlineExceeded) {
			continue
		}
		if n == 0 { // closed
			return
		}
		line, _, _ := strings.Cut(string(buf[:n]), "\r\n")
		if strings.Contains(line, " 307") {
			t.Skipf("the server redirects offers without reading the body")
		}
		if !strings.Contains(line, " 408") && !strings.Contains(line, " 400") {
			t.Errorf("expected 408, 400 or the end of the connection, got %s", line)
		}
		return
	}
	t.Errorf("expected an offer sent at one byte per second to time out within %v, but it did not", limit)
}

func checkBundleOnly(t *T) {
	offer := bundleOnly(PublishOffer())
	s := t.Open(t.Room.WHIP, offer)
	a := parseSDP(s.Answer)
	t.reportFaults(sectionFaults(parseSDP(offer), a))
	t.reportFaults(rejectionFaults(a))
	t.reportFaults(bundleFaults(parseSDP(offer), a))
}

// checkNoEndpoint posts to a room name that no server should accept.
func checkNoEndpoint(t *T) {
	u, err := url.Parse(t.Room.WHIP)
	if err != nil {
		t.Fatalf("%s is not a URL: %v", t.Room.WHIP, err)
	}
	u.Path = path.Join(path.Dir(u.Path), ".conformance "+randomText(8))
	r := t.postOffer(u.String(), PublishOffer())
	if r.Status == http.StatusCreated && !t.Strict() {
		t.Skipf("the server creates rooms of any name on demand")
	}
	t.wantChoice(r, http.StatusNotFound, "403 or 404 to an invalid room name", Is(http.StatusForbidden, http.StatusNotFound, http.StatusUnauthorized))
}

// checkPrompt uses the fastest of three attempts, because other checks run
// concurrently.
func checkPrompt(t *T) {
	best := time.Hour
	for range 3 {
		best = min(best, t.wantAccepted("a valid offer", PublishOffer()).Took)
	}
	if best > time.Second {
		t.Errorf("expected an answer within a second, got it after %v", best.Round(time.Millisecond))
	}
}
