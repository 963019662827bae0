package main

import (
	"io"
	"os"
	"path/filepath"
	"testing"
)

func TestSkippedTestsAreSelected(t *testing.T) {
	writeModule(t, header+`func TestA(*testing.T) {}; func TestB(t *testing.T) { t.Skip() }
		func TestC(t *testing.T) { t.Run("x", (*testing.T).SkipNow); t.Run("y", (*testing.T).SkipNow) }`)
	file := filepath.Join(t.TempDir(), "skipped")
	if _, err := run(t.Context(), io.Discard, []string{"unit: go test -vet=off ./..."}, options{skippedFile: file}); err != nil {
		t.Fatal(err)
	}
	got, err := os.ReadFile(file)
	if want := "-run=^(TestB|TestC)$ example.org/m"; err != nil || string(got) != want {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
}
