package main

import (
	"io"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/prometheus/procfs"
)

func TestRecord(t *testing.T) {
	writeModule(t, header+`func TestA(t *testing.T) { t.Run("x", func(*testing.T) {}) }; func TestB(t *testing.T) { t.Attr("inconclusive", "a stall") }`)
	file := filepath.Join(t.TempDir(), "record.tsv")
	if _, err := run(t.Context(), io.Discard, []string{"unit: go test -vet=off ."}, options{recordFile: file}); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	got := regexp.MustCompile(`\d+\.\d`).ReplaceAllString(string(text), "N")
	want := "stage\tpackage\ttest\tresult\twall_s\tcpu_s\n" +
		"unit\t.\tTestA\tpass\tN\tN\n" +
		"unit\t.\tTestB\tinconclusive\tN\tN\n" +
		"unit\t.\t\tpass\tN\tN\n"
	if got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

func TestTreeSecondsIncludesDescendants(t *testing.T) {
	binary := procfs.ProcStat{PID: 1, UTime: 100, CUTime: 200}
	children := map[int][]procfs.ProcStat{1: {{PID: 2, STime: 400}}, 2: {{PID: 3, CSTime: 800}}, 9: {{PID: 4, UTime: 1}}}
	if got := treeSeconds(binary, children); got != 15 {
		t.Errorf("got %v s, want 15", got)
	}
}
