package main

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

// writeModule writes a module with one package and makes it the working directory.
func writeModule(t *testing.T, test string) {
	t.Helper()
	dir := t.TempDir()
	for name, text := range map[string]string{
		"go.mod":      "module example.org/m\n\ngo 1.27\n",
		"m_test.go":   test,
		"tag_test.go": "//go:build extra\n\n" + header + "func TestTagged(*testing.T) {}\n",
		"two_test.go": "//go:build extra && second\n\n" + header + "func TestBoth(*testing.T) {}\n",
		"sub/s.go":    "package sub\n",
		"sub/doc.txt": "no tests here\n",
	} {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	t.Chdir(dir)
}

const header = "package m\n\nimport \"testing\"\n\n"

func TestFuzzOverrides(t *testing.T) {
	var e fuzzOverrides
	for _, bad := range []string{"", "FuzzA", "FuzzA=", "FuzzA=soon", "(=1s", "FuzzA=0s", "FuzzA=-1s"} {
		if err := e.Set(bad); err == nil {
			t.Errorf("%q was accepted, want an error", bad)
		}
	}
	for _, good := range []string{"^Fuzz(A|B)$=10m", "=1s"} {
		if err := e.Set(good); err != nil {
			t.Errorf("%q: %v", good, err)
		}
	}
	if got, want := e.String(), "^Fuzz(A|B)$=10m0s =1s"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	f := fuzzPlan{time.Second, e[:1]}
	if got := f.timeFor(target{name: "FuzzB"}); got != 10*time.Minute {
		t.Errorf("FuzzB: got %v, want 10m", got)
	}
	if got := f.timeFor(target{name: "FuzzC"}); got != time.Second {
		t.Errorf("FuzzC: got %v, want 1s", got)
	}
}
