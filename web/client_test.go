package web_test

import (
	"net/http"
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/web"
)

// An entry is revalidated, and names every module that it needs by a URL that is cached for good.
func TestClientEntries(t *testing.T) {
	pages := newPages(t)
	files := make(map[string][]byte)
	sources(t, func(name string, content []byte) { files[name] = content })
	for _, name := range []string{"sluice.js", "player.js"} {
		response := get(t, pages.Client, http.MethodGet, "/client/v1/"+name)
		if got := response.Header.Get("Cache-Control"); got != "no-cache" {
			t.Errorf("%s: got Cache-Control %q, want no-cache", name, got)
		}
		needed := map[string]bool{"client/" + name: true}
		imports(t, files, "client/"+name, needed)
		count, size := len(needed), len(bodyOf(t, get(t, pages.Client, http.MethodGet, "/client/v1/"+name, "Accept-Encoding", "gzip")))
		for _, match := range regexp.MustCompile(`'([./]+assets/[^/]+/([^']+))'`).FindAllStringSubmatch(bodyOf(t, response), -1) {
			module := get(t, pages.Assets, http.MethodGet, path.Join("/client/v1", match[1]), "Accept-Encoding", "gzip")
			if got := module.Header.Get("Cache-Control"); !strings.Contains(got, "immutable") {
				t.Errorf("%s: got Cache-Control %q, want immutable", match[1], got)
			}
			if needed[match[2]] {
				size += len(bodyOf(t, module))
			}
			delete(needed, match[2])
		}
		if len(needed) > 0 {
			t.Errorf("%s does not import %v", name, needed)
		}
		t.Logf("%s: %d modules, %d bytes gzipped", name, count, size)
	}
}

func TestClientFiles(t *testing.T) {
	pages, err := web.NewForBuild(web.Config{}, false)
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{
		"player.js":   "hlsjs: 'off'",
		"sluice.d.ts": "export class Player ",
		"session.js":  "404",
	} {
		if got := bodyOf(t, get(t, pages.Client, http.MethodGet, "/client/v1/"+name)); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s in it", name, got, want)
		}
	}
}
