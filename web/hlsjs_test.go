package web_test

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/web"
)

func TestPlayerNamesSourceOfHLSJS(t *testing.T) {
	fetch := func(context.Context) ([]byte, error) {
		t.Error("hls.js was fetched, although no player has asked for it")
		return nil, nil
	}
	for source, cfg := range map[string]web.Config{"embedded": {FetchHLSJS: fetch}, "fetched": {FetchHLSJS: fetch}, "off": {}} {
		pages, err := web.NewForBuild(cfg, source == "embedded")
		if err != nil {
			t.Fatal(err)
		}
		for target, page := range map[string]http.Handler{"/play/room": pages.Play, "/play/room/": pages.Play, "/embed/room": pages.Embed} {
			response := get(t, page, http.MethodGet, target)
			if policy := response.Header.Get("Content-Security-Policy"); !strings.Contains(policy, "script-src 'self';") {
				t.Errorf("%s, %s: got the policy %s, want scripts only from the node", source, target, policy)
			}
			if want := `<meta name="hlsjs" content="` + source + `">`; !strings.Contains(bodyOf(t, response), want) {
				t.Errorf("%s lacks %s", target, want)
			}
		}
	}
}

func TestAssetsIncludeFetchedHLSJS(t *testing.T) {
	const library, target = "export default 1;", "/assets/some-version/hls.min.js"
	fetchErr := errors.New("unreachable")
	pages, err := web.NewForBuild(web.Config{FetchHLSJS: func(context.Context) ([]byte, error) { return []byte(library), fetchErr }}, false)
	if err != nil {
		t.Fatal(err)
	}
	if got := get(t, pages.Assets, http.MethodGet, target).StatusCode; got != http.StatusNotFound {
		t.Errorf("after a failure: got %d, want 404", got)
	}
	fetchErr = nil
	response := get(t, pages.Assets, http.MethodGet, target)
	if body, mediaType := bodyOf(t, response), response.Header.Get("Content-Type"); body != library || !strings.HasPrefix(mediaType, "text/javascript") {
		t.Errorf("got %q as %s, want the library as a script", body, mediaType)
	}
}

func TestEmbedsHLSJS(t *testing.T) {
	served := get(t, newPages(t).Assets, http.MethodGet, "/assets/hls.min.js").StatusCode == http.StatusOK
	if got := web.EmbedsHLSJS(); got != served {
		t.Errorf("got %v, want %v", got, served)
	}
}
