//go:build e2e && linux

package doctest

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// page is a page of the manual under test, with the machine of a reader who follows it.
// The test fails unless each sh block of the page is either taken or skipped.
type page struct {
	*machine
	name   string
	blocks []block // those not yet taken
}

// openPage starts a parallel test of a page, on a new machine at serverAddress. Given
// headings of level 2, it covers only their sections.
func openPage(t *testing.T, name string, sections ...string) *page {
	t.Helper()
	t.Parallel()
	d := parseMarkdown(readFile(t, name))
	for i, line := range d.prose {
		if strings.HasPrefix(line, "    ") && d.prose[i-1] == "" {
			t.Errorf("%s:%d: got an indented code block, want a fenced one", name, i+1)
		}
	}
	if len(sections) > 0 {
		d.blocks = d.blocksIn(sections...)
	}
	p := &page{machine: newNetwork(t).machine("server", serverAddress), name: name, blocks: d.blocks}
	t.Cleanup(func() {
		if t.Failed() {
			return
		}
		for _, b := range p.blocks {
			if b.isShell() {
				t.Errorf("%s:%d: the test neither runs nor skips this block:\n%s", name, b.line, b.code)
			}
		}
	})
	return p
}

// blocksIn returns the blocks below some headings of level 2.
func (d document) blocksIn(sections ...string) []block {
	return slices.DeleteFunc(slices.Clone(d.blocks), func(b block) bool { return !slices.Contains(sections, b.section) })
}

// take removes and returns the first remaining block in a language that contains part.
func (p *page) take(language, part string) string {
	p.t.Helper()
	i := slices.IndexFunc(p.blocks, func(b block) bool { return b.language == language && strings.Contains(b.code, part) })
	if i < 0 {
		p.t.Fatalf("%s has no further %s block with %q", p.name, language, part)
	}
	code := p.blocks[i].code
	p.blocks = slices.Delete(p.blocks, i, i+1)
	return code
}

// run runs the sh block that contains part, like machine.sh.
func (p *page) run(part string, want ...string) string {
	p.t.Helper()
	return p.sh(p.take("sh", part), want...)
}

// start starts the sh block that contains part, like machine.spawn.
func (p *page) start(part string) *terminal {
	p.t.Helper()
	return p.spawn(p.take("sh", part))
}

// serve starts the sh block that contains part, and waits until its node is ready.
func (p *page) serve(part string) *terminal {
	p.t.Helper()
	return p.node(p.take("sh", part))
}

// configure sets the lines of the yaml block that contains part in the file that initialize wrote.
func (p *page) configure(part string) {
	p.t.Helper()
	p.save("yaml", part, "changes.yaml")
	p.sh(`awk -F: '!seen[$1]++' changes.yaml initial.yaml >sluice.yaml`)
}

// serveWith starts a node with the settings that contain part, like configure.
func (p *page) serveWith(part string) *terminal {
	p.t.Helper()
	p.configure(part)
	return p.node(serveConfig)
}

// skip states why the sh block that contains part cannot run. TestShellSyntax still
// checks it.
func (p *page) skip(part, reason string) {
	p.t.Helper()
	p.t.Logf("not run, because %s:\n%s", reason, p.take("sh", part))
}

// save writes a block to a file in the working directory.
func (p *page) save(language, part, file string) {
	p.t.Helper()
	if err := os.WriteFile(filepath.Join(p.dir, file), []byte(p.take(language, part)), 0o600); err != nil {
		p.t.Fatal(err)
	}
}
