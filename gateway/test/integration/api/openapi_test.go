//go:build e2e

package api_test

import (
	"html"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
)

// TestRoutesAreDocumented compares the router with openapi.yaml, both ways.
func TestRoutesAreDocumented(t *testing.T) {
	t.Parallel()
	var documented []string
	for path, item := range fixture.LoadOpenAPI(t).Paths.Map() {
		for method := range item.Operations() {
			documented = append(documented, method+" "+path)
		}
	}
	var served []string
	for _, r := range fixture.Start(t).Routes() {
		served = append(served, regexp.MustCompile(`[:*](\w+)`).ReplaceAllString(r, "{$1}"))
	}
	for _, r := range served {
		if !slices.Contains(documented, r) {
			t.Errorf("%s is served and not in openapi.yaml", r)
		}
	}
	for _, r := range documented {
		if !slices.Contains(served, r) {
			t.Errorf("%s is in openapi.yaml and not served", r)
		}
	}
	if len(served) < 40 {
		t.Errorf("only %d routes were compared", len(served))
	}
}

// TestCausesAreDocumented compares the session causes with the enum in openapi.yaml.
func TestCausesAreDocumented(t *testing.T) {
	t.Parallel()
	var documented, known []string
	for _, v := range fixture.LoadOpenAPI(t).Components.Schemas["session"].Value.Properties["cause"].Value.Enum {
		if name, ok := v.(string); ok {
			documented = append(documented, name)
		}
	}
	for _, a := range diagnosis.Advices() {
		known = append(known, string(a.Cause))
	}
	if !slices.Equal(documented, known) {
		t.Errorf("openapi.yaml has the causes %v, want %v", documented, known)
	}
}

// TestProblemPages checks that every problem type and cause has a page.
func TestProblemPages(t *testing.T) {
	t.Parallel()
	n := fixture.Start(t)
	for _, name := range fixture.ProblemNames() {
		resp := n.Do(t, "GET", "/problems/"+name, nil, "")
		body := resp.Body
		if resp.StatusCode != http.StatusOK || !strings.Contains(body, name) {
			t.Errorf("%s: got %d %q", name, resp.StatusCode, body)
		}
	}
	for _, a := range diagnosis.Advices() {
		resp := n.Do(t, "GET", "/problems/"+string(a.Cause), nil, "")
		for _, want := range []string{string(a.Cause), a.Publisher, a.Viewer} {
			if !strings.Contains(html.UnescapeString(resp.Body), want) {
				t.Errorf("%s: got %d %q, want %q in it", a.Cause, resp.StatusCode, resp.Body, want)
			}
		}
	}
	if resp := n.Do(t, "GET", "/problems/nothing", nil, ""); resp.StatusCode != http.StatusNotFound {
		t.Errorf("an unknown problem: got %d, want 404", resp.StatusCode)
	}
}
