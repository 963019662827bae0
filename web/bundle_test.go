package web_test

import (
	"net/http"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/web"
)

var (
	staticImport  = regexp.MustCompile(`(?:from|import)"(\./[^"]+)"`)
	dynamicImport = regexp.MustCompile(`import\("(\./[^"]+)"\)`)
)

// namedAssets returns the contents of the files that a page names, by URL.
func namedAssets(t *testing.T, pages *web.Pages, target string) map[string]string {
	t.Helper()
	files := map[string]string{}
	for _, match := range reference.FindAllStringSubmatch(bodyOf(t, get(t, pagesOf(pages)[target], http.MethodGet, target)), -1) {
		if strings.Contains(match[1], "assets/") {
			url := path.Join(path.Dir(target), match[1])
			files[url] = bodyOf(t, get(t, pages.Assets, http.MethodGet, url))
		}
	}
	return files
}

// A script that its page does not name would cost another round trip.
func TestPagesNameTheScriptsThatTheyNeedAtOnce(t *testing.T) {
	pages := newPages(t)
	for target := range pagesOf(pages) {
		files := namedAssets(t, pages, target)
		scripts := 0
		for url, content := range files {
			if path.Ext(url) != ".js" {
				continue
			}
			scripts++
			if !strings.Contains(url, "/bundle/") {
				t.Errorf("%s loads the single module %s", target, url)
			}
			for _, match := range staticImport.FindAllStringSubmatch(content, -1) {
				if files[path.Join(path.Dir(url), match[1])] == "" {
					t.Errorf("%s does not preload %s", target, match[1])
				}
			}
			for _, match := range dynamicImport.FindAllStringSubmatch(content, -1) {
				if got := get(t, pages.Assets, http.MethodGet, path.Join(path.Dir(url), match[1])).StatusCode; got != http.StatusOK {
					t.Errorf("%s imports %s: got status %d, want 200", url, match[1], got)
				}
			}
		}
		if scripts == 0 {
			t.Errorf("%s has no script", target)
		}
	}
}

func TestPlayerLoadsLittleBeforeItsOffer(t *testing.T) {
	files := namedAssets(t, newPages(t), "/play/room")
	if requests := 1 + len(files); requests > 12 {
		t.Errorf("got %d requests, want at most 12", requests)
	}
	var classes []string
	for _, content := range files {
		for _, match := range regexp.MustCompile(`(\w+)=class`).FindAllStringSubmatch(content, -1) {
			classes = append(classes, match[1])
		}
	}
	for name, want := range map[string]bool{"Playback": true, "HLSPlayer": false, "Chat": false, "SeekBar": false} {
		if got := slices.Contains(classes, name); got != want {
			t.Errorf("%s is loaded at once: got %t, want %t", name, got, want)
		}
	}
}
