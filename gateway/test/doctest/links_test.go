package doctest

import (
	"errors"
	"io/fs"
	"net/url"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// checkLink returns an error unless target, which is relative to the file from, exists.
// It does not fetch other sites.
func checkLink(files fs.FS, from, target string) error {
	u, err := url.Parse(target)
	if err != nil || u.IsAbs() {
		return err
	}
	name := from
	if u.Path != "" {
		name = path.Join(path.Dir(from), u.Path)
	}
	if _, err := fs.Stat(files, name); err != nil || u.Fragment == "" {
		return err
	}
	text, err := fs.ReadFile(files, name)
	if err == nil && !slices.Contains(parseMarkdown(string(text)).anchors(), u.Fragment) {
		return errors.New("no such heading")
	}
	return err
}

func TestCheckLink(t *testing.T) {
	files := fstest.MapFS{"README.md": {Data: []byte("# Top")}, "docs/a.md": {Data: []byte("## Own heading")}}
	for target, want := range map[string]bool{
		"../README.md#top": true, "#own-heading": true, "../docs": true, "https://example.org/#x": true,
		"README.md": false, "#top": false, "../README.md#gone": false, "../../README.md": false,
	} {
		if err := checkLink(files, "docs/a.md", target); (err == nil) != want {
			t.Errorf("%s: got %v, want valid: %t", target, err, want)
		}
	}
}

func TestLinks(t *testing.T) {
	for _, name := range markdownFiles(t) {
		for _, target := range parseMarkdown(readFile(t, name)).links() {
			if err := checkLink(os.DirFS(repository), name, target); err != nil {
				t.Errorf("%s: link to %s: %v", name, target, err)
			}
		}
	}
}

// TestReferences checks the paths of pages that are named without a link: in source
// code, help texts, the changelog and deployment files.
func TestReferences(t *testing.T) {
	reference := regexp.MustCompile(`\bdocs/[\w/-]+\.md(#[\w-]+)?`)
	for _, name := range sourceFiles(t) {
		if path.Dir(name) == "gateway/test/doctest" {
			continue
		}
		text := readFile(t, name)
		isBinary := strings.ContainsRune(text, 0)         // a built program or an image
		if isBinary || !strings.Contains(text, "docs/") { // the pattern is slow on so much text
			continue
		}
		for _, target := range reference.FindAllString(text, -1) {
			if err := checkLink(os.DirFS(repository), "README.md", target); err != nil {
				t.Errorf("%s: reference to %s: %v", name, target, err)
			}
		}
	}
}
