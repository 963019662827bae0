// Package doctest tests the manual: its links and commands in every tier, and its shell
// examples, by running them as written, with the tag e2e.
package doctest

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const repository = "../../.."

// block is a fenced code block.
type block struct {
	line     int    // of the opening fence
	section  string // the heading of level 2 above it, or ""
	language string
	code     string
}

func (b block) isShell() bool {
	return slices.Contains([]string{"sh", "bash", "shell", "console", ""}, b.language)
}

// document is a Markdown file, split into prose and code.
type document struct {
	prose  []string // one entry per line of the file; lines of fenced blocks are empty
	blocks []block
}

func parseMarkdown(text string) document {
	var d document
	var open *block
	section := ""
	for i, line := range strings.Split(text, "\n") {
		language, isFence := strings.CutPrefix(strings.TrimSpace(line), "```")
		prose := ""
		switch {
		case isFence && open == nil:
			open = &block{line: i + 1, section: section, language: language}
		case isFence:
			d.blocks, open = append(d.blocks, *open), nil
		case open != nil:
			open.code += line + "\n"
		default:
			prose = line
			if title, ok := strings.CutPrefix(line, "## "); ok {
				section = title
			}
		}
		d.prose = append(d.prose, prose)
	}
	return d
}

var (
	heading        = regexp.MustCompile(`^#{1,6} +(.*?) *$`)
	inlineLink     = regexp.MustCompile(`\]\(([^)\s]+)[^)]*\)`)
	notInAnchor    = regexp.MustCompile(`[^\pL\pN _-]`)
	codeSpan       = regexp.MustCompile("`[^`]*`")
	htmlLink       = regexp.MustCompile(`<[a-z]+ [^>]*\b(?:src|href)="([^"]+)"`)
	htmlAnchor     = regexp.MustCompile(`<a (?:id|name)="([^"]+)"`)
	linkDefinition = regexp.MustCompile(`^\[[^\]]+\]: +(\S+)`)
)

// anchors returns the fragments that GitHub generates for the document.
func (d document) anchors() []string {
	var anchors []string
	seen := map[string]int{}
	for _, line := range d.prose {
		for _, m := range htmlAnchor.FindAllStringSubmatch(line, -1) {
			anchors = append(anchors, m[1])
		}
		m := heading.FindStringSubmatch(line)
		if m == nil {
			continue
		}
		title := notInAnchor.ReplaceAllString(inlineLink.ReplaceAllString(m[1], ""), "")
		anchor := strings.ReplaceAll(strings.ToLower(title), " ", "-")
		seen[anchor]++
		if seen[anchor] > 1 {
			anchor = fmt.Sprintf("%s-%d", anchor, seen[anchor]-1)
		}
		anchors = append(anchors, anchor)
	}
	return anchors
}

// links returns the targets of the document's links and images.
func (d document) links() []string {
	var targets []string
	for _, line := range d.prose {
		line = codeSpan.ReplaceAllString(line, "")
		for _, pattern := range []*regexp.Regexp{inlineLink, htmlLink, linkDefinition} {
			for _, m := range pattern.FindAllStringSubmatch(line, -1) {
				targets = append(targets, m[1])
			}
		}
	}
	return targets
}

func readFile(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(path.Join(repository, name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// sourceFiles lists the repository's files, without tools, build output and test data.
func sourceFiles(t *testing.T) []string {
	t.Helper()
	var names []string
	err := fs.WalkDir(os.DirFS(repository), ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.Type().IsRegular():
			names = append(names, name)
		case !d.IsDir() || name == ".":
		case d.Name()[0] == '.' || name == "dist" || slices.Contains([]string{"node_modules", "testdata", "sluice-data"}, d.Name()):
			return fs.SkipDir
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return names
}

func markdownFiles(t *testing.T) []string {
	t.Helper()
	return slices.DeleteFunc(sourceFiles(t), func(name string) bool { return path.Ext(name) != ".md" })
}

func TestParseMarkdown(t *testing.T) {
	d := parseMarkdown("# The `/play` page: [how](a.md)\n```sh\n# comment [x](code.md)\n```\n## Twice\n## Twice\n" +
		"`[x](span.md)` ![image](b.png \"title\") <img alt=\"\" src=\"c.png\">\n[`name`](d.md#e)\n[label]: f.md\n")
	if got, want := d.anchors(), []string{"the-play-page-how", "twice", "twice-1"}; !slices.Equal(got, want) {
		t.Errorf("got the anchors %q, want %q", got, want)
	}
	if got, want := d.links(), []string{"a.md", "b.png", "c.png", "d.md#e", "f.md"}; !slices.Equal(got, want) {
		t.Errorf("got the links %q, want %q", got, want)
	}
	if want := []block{{2, "", "sh", "# comment [x](code.md)\n"}}; !slices.Equal(d.blocks, want) {
		t.Errorf("got the blocks %v, want %v", d.blocks, want)
	}
}
