// Package source checks the rules for source code that no linter knows.
package source

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/internal/test/testenv"
)

func TestHeadersHideNoEffects(t *testing.T) {
	t.Chdir(testenv.ModuleDir(t))
	err := filepath.WalkDir(".", func(file string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && file != "." && (strings.HasPrefix(d.Name(), ".") || d.Name() == "testdata" || d.Name() == "node_modules") {
			return filepath.SkipDir
		}
		if d.IsDir() || !strings.HasSuffix(file, ".go") || strings.HasSuffix(file, "_test.go") {
			return nil
		}
		files := token.NewFileSet()
		f, err := parser.ParseFile(files, file, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		for _, at := range hiddenEffects(f) {
			t.Errorf("%s: give this statement its own line", files.Position(at))
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestHiddenEffects(t *testing.T) {
	for statement, want := range map[string]int{
		"if v := f(); v {}":              0,
		"if v, err = f(); err != nil {}": 0,
		"if v, ok = m[k]; ok {}":         0,
		"if s.v, err = f(); v {}":        1,
		"if v = f(); v {}":               1,
		"if n++; v {}":                   1,
		"if v {} else if n += 2; v {}":   1,
		"switch f(); {}":                 1,
		"switch <-c; v.(type) {}":        1,
	} {
		f, err := parser.ParseFile(token.NewFileSet(), "", "package p; func _() {"+statement+"}", 0)
		if err != nil {
			t.Fatal(err)
		}
		if got := len(hiddenEffects(f)); got != want {
			t.Errorf("%s: got %d effects, want %d", statement, got, want)
		}
	}
}

// hiddenEffects returns the statements in the headers of if and switch that do more than
// obtain the value to test.
func hiddenEffects(f *ast.File) (list []token.Pos) {
	for node := range ast.Preorder(f) {
		var header ast.Stmt
		switch node := node.(type) {
		case *ast.IfStmt:
			header = node.Init
		case *ast.SwitchStmt:
			header = node.Init
		case *ast.TypeSwitchStmt:
			header = node.Init
		}
		if header != nil && !obtainsResult(header) {
			list = append(list, header.Pos())
		}
	}
	return list
}

// obtainsResult reports whether s is a declaration, or assigns variables of which the last is err or ok.
func obtainsResult(s ast.Stmt) bool {
	assignment, ok := s.(*ast.AssignStmt)
	if !ok {
		return false
	}
	var last string
	for _, target := range assignment.Lhs {
		variable, ok := target.(*ast.Ident)
		if !ok {
			return false
		}
		last = variable.Name
	}
	return assignment.Tok == token.DEFINE || last == "err" || last == "ok"
}
