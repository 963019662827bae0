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
		if path.Dir(name) == "internal/test/doctest" {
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

const index = "docs/README.md"

func TestEveryPageIsListed(t *testing.T) {
	var pages []string
	for _, link := range parseMarkdown(readFile(t, index)).links() {
		pages = append(pages, path.Join("docs", link))
	}
	for _, name := range markdownFiles(t) {
		switch dir, file := path.Split(name); {
		case (dir == "docs/adr/" || dir == "docs/reference/") && file != "README.md":
			if !slices.Contains(parseMarkdown(readFile(t, dir+"README.md")).links(), file) {
				t.Errorf("%sREADME.md does not list %s", dir, file)
			}
		case name != index && (dir == "" || strings.HasPrefix(dir, "docs/")):
			if !slices.Contains(pages, name) {
				t.Errorf("%s does not list %s", index, name)
			}
		}
	}
}

// TestReleasedLinks checks the pages that released programs name in their help, errors and API.
// Each must exist, or the index must say where its text is.
func TestReleasedLinks(t *testing.T) {
	for page := range strings.FieldsSeq(`access adaptation analytics authentication calls cluster composite configuration direct-calls events hls
		https kafka kubernetes mixing monitoring parquet performance player-reports recording reverse-proxy ringing transcoding-nodes webhooks`) {
		if err := checkLink(os.DirFS(repository), "README.md", "docs/"+page+".md"); err != nil && !strings.Contains(readFile(t, index), "["+page+".md](") {
			t.Error(err)
		}
	}
}

func TestGuidesStayShort(t *testing.T) {
	const limit = 36_000
	words := 0
	for _, name := range markdownFiles(t) {
		if path.Dir(name) == "docs" {
			words += len(strings.Fields(readFile(t, name)))
		}
	}
	if words > limit {
		t.Errorf("the guides have %d words, want at most %d", words, limit)
	}
}
