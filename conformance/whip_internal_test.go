package conformance

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
)

// httpGroups lists the groups whose checks need only HTTP.
var httpGroups = []string{
	"WHIP-HTTP", "WHIP-POST", "WHIP-OFFER", "WHIP-ANS", "WHIP-LOC", "WHIP-ETAG", "WHIP-PATCH", "WHIP-TRK",
	"WHIP-RST", "WHIP-DEL", "WHIP-CORS", "WHIP-LINK", "WHIP-LB", "WHIP-AUTH", "WHIP-PROB", "WHIP-SIM", "WHIP-EXT",
}

// passingChecks runs the quick HTTP-only checks against a handler and returns the IDs
// of those that pass.
func passingChecks(t *testing.T, h http.HandlerFunc) []string {
	t.Helper()
	server := httptest.NewServer(h)
	defer server.Close()
	target := Target{WHIP: server.URL + "/whip/demo", Token: "token", Strict: true}
	for _, c := range Checks() {
		if selected(c.ID, httpGroups) && !c.Patient && c.Stage == Idle {
			target.Only = append(target.Only, c.ID)
		}
	}
	report, err := Run(t.Context(), target)
	if err != nil {
		t.Fatal(err)
	}
	var list []string
	for _, r := range report.Results {
		if strings.Contains(r.Detail, "the check panicked") {
			t.Errorf("%s: %s", r.ID, r.Detail)
		}
		if r.Result == Pass {
			list = append(list, r.ID)
		}
	}
	return list
}

// TestAcceptAllServer checks that a server that accepts everything and does nothing
// passes only the checks that need no more than that.
func TestAcceptAllServer(t *testing.T) {
	got := passingChecks(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			w.Header().Set("Location", "/s/1")
			w.WriteHeader(http.StatusCreated)
		}
		_, _ = w.Write([]byte("yes")) // net/http omits the body for HEAD
	})
	want := []string{
		"WHIP-HTTP-03",
		// Offers that must be accepted.
		"WHIP-POST-01", "WHIP-POST-06", "WHIP-POST-11", "WHIP-POST-15", "WHIP-POST-17",
		"WHIP-OFFER-05", "WHIP-OFFER-06", "WHIP-OFFER-07", "WHIP-OFFER-11", "WHIP-OFFER-20", "WHIP-OFFER-25",
		"WHIP-LOC-03", "WHIP-RST-01", "WHIP-RST-12",
		// Preflights, for which any success is enough.
		"WHIP-CORS-03", "WHIP-CORS-09",
		// It never redirects, requires no token and has no extensions.
		"WHIP-LB-02", "WHIP-LB-04", "WHIP-LB-07", "WHIP-AUTH-08", "WHIP-EXT-02",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %v to pass, want %v", got, want)
	}
}

// TestRefuseAllServer checks that a server that refuses everything passes no check.
func TestRefuseAllServer(t *testing.T) {
	got := passingChecks(t, func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "no", http.StatusInternalServerError) })
	if len(got) > 0 {
		t.Errorf("got %v to pass, want none", got)
	}
}

// TestUnlimitedServer checks that the Last stage detects a server without limits.
func TestUnlimitedServer(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.Method {
		case http.MethodPost:
			w.Header().Set("Location", "/s/"+randomText(16))
			w.Header().Set("ETag", `"1"`)
			w.WriteHeader(http.StatusCreated)
		case http.MethodPatch:
			w.WriteHeader(http.StatusNoContent)
		}
	}))
	defer server.Close()
	for id, want := range map[string]Outcome{
		"WHIP-LB-09": Skip, "WHIP-LB-10": Skip, "WHIP-LB-12": Fail, "WHIP-PATCH-14": Fail, "WHIP-DEL-11": Fail,
	} {
		report, err := Run(t.Context(), Target{WHIP: server.URL + "/whip/demo", Only: []string{id}})
		if err != nil {
			t.Fatal(err)
		}
		if got := report.Results[0]; got.Result != want {
			t.Errorf("%s: got %s %q, want %s", id, got.Result, got.Detail, want)
		}
	}
}

// TestLayerFaults checks the validation of simulcast answers.
func TestLayerFaults(t *testing.T) {
	offered := []string{"h", "m", "l"}
	for name, tc := range map[string]struct {
		lines []string
		valid bool
	}{
		"all":             {[]string{"a=rid:h recv", "a=rid:m recv", "a=rid:l recv", "a=simulcast:recv h;m;l"}, true},
		"some":            {[]string{"a=rid:h recv", "a=simulcast:recv h"}, true},
		"alternatives":    {[]string{"a=rid:h recv", "a=rid:m recv", "a=rid:l recv", "a=simulcast:recv h,m;~l"}, true},
		"renamed":         {[]string{"a=rid:x recv", "a=simulcast:recv x"}, false},
		"twice":           {[]string{"a=rid:h recv", "a=simulcast:recv h;h"}, false},
		"wrong direction": {[]string{"a=rid:h recv", "a=simulcast:send h"}, false},
		"rid of a sender": {[]string{"a=rid:h send", "a=simulcast:recv h"}, false},
		"no rid line":     {[]string{"a=rid:h recv", "a=simulcast:recv h;m"}, false},
		"rid not named":   {[]string{"a=rid:h recv", "a=rid:m recv", "a=simulcast:recv h"}, false},
		"two lines":       {[]string{"a=rid:h recv", "a=simulcast:recv h", "a=simulcast:recv h"}, false},
		"nothing":         {nil, false},
	} {
		if got := layerFaults(&section{lines: tc.lines}, offered); len(got) == 0 != tc.valid {
			t.Errorf("%s: got %q, want valid: %v", name, got, tc.valid)
		}
	}
}

// TestUnknownSession checks that the URL keeps its form and gets a different secret.
func TestUnknownSession(t *testing.T) {
	const at = "http://127.0.0.1:8080/s/n1.abcdefghijklmnopqrstuvwxyz"
	got := unknownSession(at)
	if got == at || len(got) != len(at) || !strings.HasPrefix(got, at[:len(at)-16]) || strings.ContainsAny(got[len(at)-16:], "./") {
		t.Errorf("got %s for %s", got, at)
	}
	for range 200 { // a short secret must not be reproduced by chance
		if got := unknownSession("http://127.0.0.1/s/1"); got == "http://127.0.0.1/s/1" || !strings.HasPrefix(got, "http://127.0.0.1/s/") {
			t.Fatalf("got %s, want another session", got)
		}
	}
	if got := malformedSession(at); got != "http://127.0.0.1:8080/s/not%20a%20session~" {
		t.Errorf("got %s", got)
	}
}

// TestInvalidRequests checks that each invalid request differs from a valid one and has
// a unique name and problem type.
func TestInvalidRequests(t *testing.T) {
	run := &T{Room: Room{WHIP: "http://127.0.0.1/whip/demo"}}
	s := &Session{URL: "http://127.0.0.1/s/n.abcdefghijklmnopqrstuvwxyz", ETag: `"1"`, Offer: PublishOffer()}
	names, problems := map[string]bool{}, map[string]bool{}
	for _, m := range invalidRequests() {
		if names[m.name] || problems[m.problem] {
			t.Errorf("%s, %s: listed twice", m.name, m.problem)
		}
		names[m.name], problems[m.problem] = true, true
		if r := m.request(run, s); r.Method == http.MethodPost && r.Type == typeSDP && r.Body == PublishOffer() {
			t.Errorf("%s: the request is valid", m.name)
		}
	}
}

// TestLinkForms checks the patterns for Link lines that simple clients can split.
func TestLinkForms(t *testing.T) {
	for line, want := range map[string]bool{
		`<stun:example.org:3478>; rel="ice-server"`: true,
		`<turn:example.org:3478?transport=udp>; rel="ice-server"; username="1:a"; credential="x="; credential-type="password"`: true,
		`<turn:example.org:3478>; rel="ice-server"; username="a\"b"; credential="x"`:                                           false,
		`<turn:example.org:3478>; rel="ice-server"; username="a,b"; credential="x"`:                                            false,
		`<turn:example.org:3478>; rel=ice-server`:                                                                              false,
		`<stun:a:1>; rel="ice-server", <stun:b:1>; rel="ice-server"`:                                                           false,
	} {
		if got := plainLink.MatchString(line); got != want {
			t.Errorf("%s: got %v, want %v", line, got, want)
		}
	}
	for uri, want := range map[string]bool{
		"stun:example.org": true, "turns:[::1]:5349?transport=tcp": true, "turn:192.0.2.1:3478?transport=udp": true,
		"turn://example.org": false, "turn:user@example.org": false, "http://example.org": false, "turn:a?transport=sctp": false,
	} {
		if got := iceURI.MatchString(uri); got != want {
			t.Errorf("%s: got %v, want %v", uri, got, want)
		}
	}
	if got := withoutSecrets(`<turn:a>; username="u"; credential="c"`); strings.Contains(got, `"u"`) || strings.Contains(got, `"c"`) {
		t.Errorf("got %s", got)
	}
}
