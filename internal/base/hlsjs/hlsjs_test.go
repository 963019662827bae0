package hlsjs_test

import (
	"crypto/sha512"
	"encoding/base64"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/internal/base/hlsjs"
	"github.com/sluicemedia/sluice/internal/test/testenv"
)

// hashedPackage is the hash of the npm package that Integrity was computed from.
const hashedPackage = "sha512-QeE7+eC4fQ5LoeUbfg86tf6M5Nr9LMPMtRCRN42SsKM7AAKGjNULFFlWfKlNZDtBbFBmwQ8VM/pKIcx7TvNE5g=="

// checkLock compares the entry of hls.js in one of npm's lock files with the pin.
func checkLock(t *testing.T, text []byte) {
	t.Helper()
	var lock struct {
		Packages map[string]struct{ Version, Integrity string }
	}
	if err := json.Unmarshal(text, &lock); err != nil {
		t.Fatal(err)
	}
	if got := lock.Packages["node_modules/hls.js"]; got.Version != hlsjs.Version || got.Integrity != hashedPackage {
		t.Fatalf("got %+v, want %s with %s: update Version, Integrity, hashedPackage and the default of --hlsjs-url", got, hlsjs.Version, hashedPackage)
	}
}

func TestPinMatchesLockFile(t *testing.T) {
	text, err := os.ReadFile("../../../web/package-lock.json")
	if err != nil {
		t.Fatal(err)
	}
	checkLock(t, text)
}

// npm has checked the installed package against the hash that it records beside it.
func TestIntegrityMatchesPackage(t *testing.T) {
	const modules = "../../../web/node_modules"
	installed, err := os.ReadFile(filepath.Join(modules, ".package-lock.json"))
	if err != nil {
		testenv.Missing(t, "the npm package of hls.js: run npm ci in web")
	}
	checkLock(t, installed)
	var hashes []string
	for _, name := range []string{"hls.min.js", "hls.min.mjs"} {
		content, err := os.ReadFile(filepath.Join(modules, "hls.js", "dist", name))
		if err != nil {
			t.Fatal(err)
		}
		sum := sha512.Sum384(content)
		hashes = append(hashes, "sha384-"+base64.StdEncoding.EncodeToString(sum[:]))
	}
	if want := strings.Join(hashes, " "); hlsjs.Integrity != want {
		t.Errorf("got Integrity %q, want %q", hlsjs.Integrity, want)
	}
}

func TestPolicySource(t *testing.T) {
	for setting, want := range map[string]string{
		"":                                     "",
		"off":                                  "",
		hlsjs.DefaultURL:                       hlsjs.DefaultURL,
		"http://127.0.0.1:81/hls.js?v=1;a *":   "http://127.0.0.1:81/hls.js",
		"HTTPS://example.org/a; img-src *,b/ü": "https://example.org/a%3B%20img-src%20%2A%2Cb/%C3%BC",
	} {
		if got, err := hlsjs.PolicySource(setting); got != want || err != nil {
			t.Errorf("%q: got %q, %v, want %q", setting, got, err, want)
		}
	}
	for setting, want := range map[string]string{
		"embedded":                           "want off, or an http",
		"/hls.js":                            "want off, or an http",
		"data:text/javascript,1":             "want off, or an http",
		"https://example.org/a\r\nX: y":      "want off, or an http",
		"https://ann:secret@example.org/hls": "user",
		"https://example.org/hls.js#":        "fragment",
		"https://*.example.org/hls.js":       "host",
		"https://a;b/hls.js":                 "host",
		"https://[::1]/hls.js":               "host",
		"https://example.org":                "name a file",
		"https://example.org/npm/":           "name a file",
		"https://example.org/a/../hls.js":    `".."`,

		"https://example.org/" + strings.Repeat("a", 2048): "at most 2048 bytes",
	} {
		if got, err := hlsjs.PolicySource(setting); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.50q: got %q, %v, want an error with %q", setting, got, err, want)
		}
	}
}

func TestPageNamesItsSource(t *testing.T) {
	for _, source := range []string{hlsjs.Embedded, hlsjs.Off, `https://example.org/hls.js?a="><b>&c`} {
		if got := hlsjs.SourceOfPage([]byte("<head>" + hlsjs.Meta(source))); got != source {
			t.Errorf("got %q, want %q", got, source)
		}
	}
}
