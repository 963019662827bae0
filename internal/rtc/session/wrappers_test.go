package session_test

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"testing"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/rtc/session"
)

// The methods of Offer must see changes to its exported fields.
func TestOfferHonoursChangedFields(t *testing.T) {
	o := parseOffer(t, string(testdata(t, "fixtures/o_whep.sdp")))
	video := o.Played("video")
	last := o.Sections[video].Codecs[len(o.Sections[video].Codecs)-1]
	last.PayloadType = 35
	o.Sections[video].Codecs = []session.Codec{last}
	o.Setup = "passive"
	_, sections, active, err := o.AnswerViewer(session.AnswerConfig{})
	if err != nil {
		t.Fatal(err)
	}
	if !active {
		t.Error("got the DTLS server role, want the client role for setup:passive")
	}
	if got := sections[video].Codecs; len(got) != 1 || got[0].PayloadType != 35 {
		t.Errorf("got codecs %+v, want only payload type 35", got)
	}

	sections[video].Codecs[0].PayloadType = 36
	if f, ok := sections[video].Format(last.RTPCodecCapability); !ok || f.PayloadType != 36 {
		t.Errorf("got format %+v, %t, want payload type 36", f, ok)
	}
	if n := testing.AllocsPerRun(100, func() { sections[video].Format(last.RTPCodecCapability) }); n != 0 {
		t.Errorf("got %v allocations in Format, want 0", n)
	}

	o.Sections[video].Direction = "sendonly"
	if got := problem(t, o.CheckPlay()); got != session.ProblemDirection {
		t.Errorf("got problem %q, want %q", got, session.ProblemDirection)
	}
}

func TestClientReturnsResponseError(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/empty-answer" {
			w.Header().Set("Location", "/session")
			w.WriteHeader(http.StatusCreated)
			return
		}
		w.WriteHeader(http.StatusForbidden)
	}))
	defer server.Close()
	check := func(call string, err error) {
		t.Helper()
		if e, ok := errors.AsType[*session.ResponseError](err); !ok || e.Status != http.StatusForbidden {
			t.Errorf("%s: got %v (%T), want a *ResponseError with status 403", call, err, err)
		}
	}
	client := &session.Client{URL: server.URL, Trickle: true}
	_, err := client.Open(t.Context(), receiver(t, webrtc.Configuration{}))
	check("Open", err)
	check("Stay", client.Stay(t.Context(), session.Staying{
		Connect: func() (*webrtc.PeerConnection, error) { return receiver(t, webrtc.Configuration{}), nil },
		Told:    func(step session.StayStep) { check("Told", step.Err) },
	}))

	// The error of the DELETE that follows an unusable answer is wrapped.
	client.URL += "/empty-answer"
	_, err = client.Open(t.Context(), receiver(t, webrtc.Configuration{}))
	check("Open with a failed DELETE", err)
}

// Stay must pass on the error of Connect itself, since callers may compare it.
func TestStayReturnsConnectError(t *testing.T) {
	refused := &session.ResponseError{Status: http.StatusForbidden}
	for _, want := range []error{refused, fmt.Errorf("get a token: %w", refused)} {
		check := func(call string, got error) {
			t.Helper()
			if got != want { //nolint:errorlint // the test is about identity
				t.Errorf("%s: got %v (%T), want %v (%T)", call, got, got, want, want)
			}
		}
		check("Stay", new(session.Client).Stay(t.Context(), session.Staying{
			Connect: func() (*webrtc.PeerConnection, error) { return nil, want },
			Told:    func(step session.StayStep) { check("Told", step.Err) },
		}))
	}
}

// Causes are converted by value, so package transport must use the same names and codes.
func TestTransportCausesMatch(t *testing.T) {
	declarations := func(file string) (all []string) {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range regexp.MustCompile(`(Cause\w+) +Cause = (".*?")`).FindAllSubmatch(text, -1) {
			all = append(all, string(m[1])+" = "+string(m[2]))
		}
		if len(all) == 0 {
			t.Fatalf("%s declares no causes", file)
		}
		return all
	}
	known := declarations("cause.go")
	for _, d := range declarations("../transport/cause.go") {
		if !slices.Contains(known, d) {
			t.Errorf("package session does not declare %s", d)
		}
	}
}
