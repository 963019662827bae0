package api

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"testing"

	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/internal/rtc/sse"
	"github.com/sluicemedia/sluice/whep"
)

func TestSentinelsHaveTypes(t *testing.T) {
	for _, s := range sentinels {
		if _, known := problem.Lookup(s.name); !known {
			t.Errorf("%v maps to the unknown type %q", s.err, s.name)
		}
	}
}

func TestProblemOf(t *testing.T) {
	offer := &negotiate.OfferError{Problem: negotiate.ProblemMalformed, Detail: "line 3 has no value"}
	for _, tc := range []struct {
		name   string
		err    error
		status int
		want   string
		detail string
	}{
		{"wrapped sentinel", fmt.Errorf("whip: publish in demo: %w", sfu.ErrPublicationBusy), 409, "publication-busy", ""},
		{"offer", offer, 400, "sdp-malformed", "line 3 has no value"},
		{"offer of a viewer", ViewerError{offer}, 422, "sdp-malformed", "line 3 has no value"},
		{"wrapped offer", fmt.Errorf("whip: %w", offer), 400, "sdp-malformed", "line 3 has no value"},
		{"viewer's other error", ViewerError{session.ErrMediaType}, 415, "media-type", ""},
		{"offer of a kind that is not in the table", &negotiate.OfferError{Problem: "new", Detail: "x"}, 500, "internal", ""},
		{"own", problem.InvalidField("name is too long"), 422, "field-invalid", "name is too long"},
		{"unknown", errors.New("pq: password for 10.0.0.1 wrong"), 500, "internal", ""},
		{"stopping", session.ErrClosed, 503, "stopping", ""},
		{"not live", sfu.ErrNotLive, 409, "not-live", ""},
		{"node full", session.ErrTooMany, 503, "overloaded", ""},
		{"slow", session.ErrTimeout, 408, "too-slow", ""},
	} {
		p, detail := ProblemOf(tc.err)
		if p.Status != tc.status || p.Name != tc.want || detail != tc.detail {
			t.Errorf("%s: got %d %s %q, want %d %s %q", tc.name, p.Status, p.Name, detail, tc.status, tc.want, tc.detail)
		}
	}
}

func TestLibraryProblemsHaveTypes(t *testing.T) {
	for _, name := range []string{
		negotiate.ProblemMalformed, negotiate.ProblemFragment, negotiate.ProblemDirection, negotiate.ProblemTooManyTracks,
		negotiate.ProblemNoCommonCodec, negotiate.ProblemNoBundle, negotiate.ProblemNoRTCPMux,
		negotiate.ProblemDTLSSetup, negotiate.ProblemFingerprint, negotiate.ProblemICE, negotiate.ProblemTooComplex,
		negotiate.ProblemSimulcast, sse.ProblemTypes, whep.ProblemLayer,
	} {
		p, known := problem.Lookup(name)
		if !known || p.Status != http.StatusBadRequest && p.Status != http.StatusUnprocessableEntity {
			t.Errorf("%s: got %d, want 400 or 422", name, p.Status)
		}
	}
}

func TestJitter(t *testing.T) {
	seen := map[int]bool{}
	for range 1000 {
		n := jitter(9)
		if n < 6 || n > 12 {
			t.Fatalf("9 s became %d", n)
		}
		seen[n] = true
	}
	if len(seen) < 3 {
		t.Errorf("got only the values %v, want at least 3", seen)
	}
	if n := jitter(1); n < 1 {
		t.Errorf("1 s became %d", n)
	}
}

func TestRetryAfter(t *testing.T) {
	for name, err := range map[string]error{"not-live": sfu.ErrNotLive, "busy": sfu.ErrPublicationBusy, "stopping": session.ErrClosed} {
		w := httptest.NewRecorder()
		writeProblem(w, httptest.NewRequest(http.MethodPost, "/", nil), err, "id")
		if n, err := strconv.Atoi(w.Header().Get("Retry-After")); err != nil || n < 1 {
			t.Errorf("%s: got Retry-After %q, want at least 1", name, w.Header().Get("Retry-After"))
		}
	}
}
