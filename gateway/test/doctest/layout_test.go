package doctest

import (
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const index = "docs/README.md"

// linkedFiles returns the files to which a page links.
func linkedFiles(t *testing.T, name string) (files []string) {
	t.Helper()
	for _, link := range parseMarkdown(readFile(t, name)).links() {
		file, _, _ := strings.Cut(link, "#")
		files = append(files, path.Join(path.Dir(name), file))
	}
	return files
}

func TestEveryPageIsListed(t *testing.T) {
	for _, name := range markdownFiles(t) {
		list := index
		if path.Dir(name) == "docs/adr" && path.Base(name) != "README.md" {
			list = "docs/adr/README.md"
		}
		isInManual := path.Dir(name) == "." || strings.HasPrefix(name, "docs/")
		if isInManual && name != index && !slices.Contains(linkedFiles(t, list), name) {
			t.Errorf("%s does not list %s", list, name)
		}
	}
}

func TestGuidesEndWithTheirLimits(t *testing.T) {
	oneTable := regexp.MustCompile(`^(\|.*\n)+$`)
	for _, name := range guides(t) {
		if _, limits, found := strings.Cut(readFile(t, name), "\n## Limits\n\n"); found && name != "README.md" && !oneTable.MatchString(limits) {
			t.Errorf("%s: the section Limits must be the last one, and one table", name)
		}
	}
}

func TestManualStaysShort(t *testing.T) {
	generated := regexp.MustCompile(`^# .*\n\nGenerated from .*do not edit`)
	words := map[string]int{}
	for _, name := range markdownFiles(t) {
		if text := readFile(t, name); !generated.MatchString(text) {
			words[path.Dir(name)] += len(strings.Fields(text))
		}
	}
	if got, limit := words["docs"]+words["docs/reference"], 55_000; got > limit {
		t.Errorf("the manual has %d words without its generated pages, want at most %d", got, limit)
	}
	if got, limit := words["docs/adr"], 50_000; got > limit {
		t.Errorf("the ADRs have %d words, want at most %d", got, limit)
	}
}
