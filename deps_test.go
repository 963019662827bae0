package main

import (
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
)

// order lists the folders from the top, as ARCHITECTURE.md does. A package may import those of
// its own line and of later ones. Test files may import anything, since many start a node.
var order = [][]string{
	{".", "deploy", "examples", "scripts", "gateway/test", "gateway/gatewaytest"},

	{"gateway/cli"},
	{"gateway"},
	{"gateway/internal/api"},
	{"gateway/internal/bridge"},
	{"gateway/internal/analytics"},
	{"gateway/internal/broadcast"},
	{"gateway/internal/calls"},
	{"gateway/internal/room"},
	{"gateway/internal/node"},

	{"whip", "whep", "cluster", "turnsrv", "recording", "conformance", "auth", "web"},

	{"internal/bench", "internal/test"},
	{"internal/rtc"},
	{"internal/media"},
	{"internal/base"},
}

// level returns the line of order with the nearest folder that holds a package, or -1.
func level(pkg string) int {
	line := slices.IndexFunc(order, func(folders []string) bool { return slices.Contains(folders, pkg) })
	if line < 0 && strings.Contains(pkg, "/") {
		return level(path.Dir(pkg))
	}
	return line
}

// TestImportsPointDown parses the sources itself instead of running "go list": the test
// cache notices changed files only if this process opens them.
func TestImportsPointDown(t *testing.T) {
	err := fs.WalkDir(os.DirFS("."), ".", func(file string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && file != "." && (strings.HasPrefix(d.Name(), ".") || d.Name() == "node_modules") {
			return fs.SkipDir
		}
		if !strings.HasSuffix(file, ".go") || strings.HasSuffix(file, "_test.go") {
			return nil
		}
		pkg := path.Dir(file)
		if level(pkg) < 0 {
			t.Errorf("%s is in no layer; see ARCHITECTURE.md", file)
		}
		f, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.ImportsOnly)
		if err != nil {
			return err
		}
		for _, spec := range f.Imports {
			imported, isOwn := strings.CutPrefix(strings.Trim(spec.Path.Value, `"`), "github.com/sluicemedia/sluice/")
			pointsUp := level(imported) < level(pkg)
			linksTests := strings.Contains(imported, "test") && !strings.Contains(pkg, "test")
			if isOwn && (pointsUp || linksTests) {
				t.Errorf("%s must not import %s", file, imported)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
