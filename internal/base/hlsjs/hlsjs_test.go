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

func TestCheckURL(t *testing.T) {
	for setting, valid := range map[string]bool{
		"": true, "off": true, hlsjs.DefaultURL: true, "http://[::1]:81/hls.js?v=1": true,
		"embedded": false, "/hls.js": false, "data:text/javascript,1": false, "https://example.org/a\r\nX: y": false,
	} {
		if err := hlsjs.CheckURL(setting); (err == nil) != valid {
			t.Errorf("%q: got %v, want valid: %t", setting, err, valid)
		}
	}
}
