package web_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/internal/base/hlsjs"
	"github.com/sluicemedia/sluice/web"
)

// Only the player of a build without hls.js may load a script from elsewhere, and only that file.
func TestPolicyAllowsOnlyHLSJS(t *testing.T) {
	const file = "https://static.example.org/assets/hls.min.js"
	for _, tt := range []struct {
		embedded                 bool
		setting, source, allowed string
	}{
		{true, file, hlsjs.Embedded, ""},
		{true, "off", hlsjs.Embedded, ""},
		{false, "", hlsjs.Off, ""},
		{false, "off", hlsjs.Off, ""},
		{false, file + "?v=1", file + "?v=1", " " + file},
	} {
		pages, err := web.NewForBuild(web.Config{HLSJSURL: tt.setting}, tt.embedded)
		if err != nil {
			t.Fatal(err)
		}
		handlers := pagesOf(pages)
		handlers["/embed/room"], handlers["/play/room/"] = pages.Embed, pages.Play
		for target, page := range handlers {
			source, allowed := tt.source, tt.allowed
			if page != pages.Play && page != pages.Embed {
				source, allowed = "", ""
			}
			response := get(t, page, http.MethodGet, target)
			policy := response.Header.Get("Content-Security-Policy")
			if before, after, found := strings.Cut(policy, "script-src 'self'"+allowed+";"); !found || strings.Contains(before+after, "http") {
				t.Errorf("%+v, %s: got the policy %s, want only 'self'%s", tt, target, policy, allowed)
			}
			if got := hlsjs.SourceOfPage([]byte(bodyOf(t, response))); got != source {
				t.Errorf("%+v, %s: got the source %q, want %q", tt, target, got, source)
			}
		}
	}
}

func TestNewRejectsInvalidHLSJSURL(t *testing.T) {
	if _, err := web.New(web.Config{HLSJSURL: "https://example.org/"}); err == nil {
		t.Error("a folder was accepted, want an error")
	}
}

func TestEmbedsHLSJS(t *testing.T) {
	served := get(t, newPages(t).Assets, http.MethodGet, "/assets/hls.min.js").StatusCode == http.StatusOK
	if got := web.EmbedsHLSJS(); got != served {
		t.Errorf("got %v, want %v", got, served)
	}
}
