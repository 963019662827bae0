package pages_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	problems "github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/test/testenv"
	"github.com/sluicemedia/sluice/web"
)

// neverShown lists the problem types that no page shows to its user.
var neverShown = []string{
	// Answers to requests that a page does not send.
	"method-not-allowed", "media-type", "json-malformed", "idempotency-key-malformed", "idempotency-key-reused", "alias-without-room",
	"fragment-malformed", "sdp-direction", "sdp-too-many-tracks", "sdp-no-bundle", "sdp-no-rtcp-mux",
	"dtls-setup", "events-unknown", "precondition-missing", "sdp-unexpected", "offer-unanswered", "rtsp-off",
	// Answers about a running session, which the client handles by itself.
	"stream-not-found", "too-many-streams", "other-identity", "token-not-newer", "direct-off", "layer-unknown", "precondition-failed",
	// Answers to the browser's own downloads.
	"range-invalid", "file-differs",
}

func TestEveryProblemTypeHasItsOwnText(t *testing.T) {
	entry := regexp.MustCompile(`(?m)^  '?([a-z0-9-]+)'?: \['([^']+)'`)
	explained := map[string]bool{}
	explain := func(byTitle map[string]string, name, title string) {
		if other := byTitle[title]; other != "" {
			t.Errorf("%s and %s have the same title", other, name)
		}
		byTitle[title] = name
		explained[name] = true
	}
	content, err := os.ReadFile(filepath.Join(testenv.ModuleDir(t), "web/assets/shared/refusals.js"))
	if err != nil {
		t.Fatal(err)
	}
	actions := map[string]string{}
	for _, match := range entry.FindAllStringSubmatch(string(content), -1) {
		explain(actions, match[1], match[2])
	}
	advised := map[string]string{}
	for _, kind := range problems.Types() {
		if advice := web.AdviceFor(kind.Name, ""); advice != nil {
			explain(advised, kind.Name, advice.Title)
		}
	}
	for _, kind := range problems.Types() {
		if isListed := slices.Contains(neverShown, kind.Name); explained[kind.Name] == isListed {
			t.Errorf("%s must either have a text, in advice.go or refusals.js, or be in neverShown", kind.Name)
		}
		delete(explained, kind.Name)
	}
	delete(explained, "unconfirmed") // AdminAPI's own
	for name := range explained {
		t.Errorf("%s has a text, and is no problem type", name)
	}
}
