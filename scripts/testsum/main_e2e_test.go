//go:build e2e

package main

import (
	"bytes"
	"regexp"
	"strings"
	"testing"
	"time"
)

func TestRun(t *testing.T) {
	tests := []struct {
		name, test string
		operands   []string
		fuzz       time.Duration
		overrides  string // of -fuzz-for
		allowEmpty bool
		last       string
		failed     int
		shown      string // must be in the output
		hidden     string // must not be
	}{
		{
			name:     "pass, subtests and skip",
			test:     header + `func TestA(t *testing.T) { t.Log("quiet"); t.Run("x", func(*testing.T) {}) }; func TestB(t *testing.T) { t.Skip("because") }`,
			operands: []string{"unit: go test -vet=off ./..."},
			last:     "2 passed, 0 failed",
			shown:    "1 skipped\n",
			hidden:   "quiet",
		},
		{
			name:     "log of a passing test",
			test:     header + `func TestFigures(t *testing.T) { t.Log("12 frames"); t.Run("x", func(t *testing.T) { println("noise") }) }; func TestB(t *testing.T) { t.Log("quiet") }`,
			operands: []string{"unit: go test -vet=off ./..."},
			last:     "3 passed, 0 failed",
			shown:    "TestFigures: 12 frames\n",
			hidden:   "quiet",
		},
		{
			name:     "a log line that go test splits",
			test:     header + `func TestFigures(t *testing.T) { t.Logf("%9000s", "the end") }`,
			operands: []string{"unit: go test -vet=off ./..."},
			last:     "1 passed, 0 failed",
			shown:    "the end\n",
		},
		{
			name:     "failure output is shown and counted per run",
			test:     header + `func TestA(t *testing.T) { t.Error("the reason") }; func TestB(*testing.T) {}`,
			operands: []string{"unit: go test -vet=off -count=1 ./...", "unit: go test -vet=off -count=1 ./..."},
			last:     "2 passed, 2 failed",
			failed:   2,
			shown:    "the reason",
		},
		{
			name:     "does not build",
			test:     header + `func TestA(t *testing.T) { undefined() }`,
			operands: []string{"unit: go test -vet=off ./..."},
			last:     "0 passed, 1 failed",
			failed:   1,
			shown:    "undefined: undefined",
		},
		{
			name:     "panic",
			test:     header + `func TestA(t *testing.T) { panic("the cause") }`,
			operands: []string{"unit: go test -vet=off ./..."},
			last:     "0 passed, 1 failed",
			failed:   1,
			shown:    "the cause",
		},
		{
			name:     "exit without a failing test",
			test:     "package m\n\nimport (\n\"os\"\n\"testing\"\n)\n\nfunc TestMain(m *testing.M) { m.Run(); os.Exit(3) }; func TestA(*testing.T) {}",
			operands: []string{"unit: go test -vet=off ./..."},
			last:     "1 passed, 1 failed",
			failed:   1,
		},
		{
			name:     "unknown argument",
			test:     header,
			operands: []string{"unit: go test -vet=off -no-such-flag"},
			last:     "0 passed, 1 failed",
			failed:   1,
		},
		{
			name:     "only the tests that need a tag",
			test:     header + `func TestTaggedNot(t *testing.T) { t.Fail() }`,
			operands: []string{"smoke: go test -vet=off -tags=other,extra -only-tag=extra ./..."},
			last:     "1 passed, 0 failed",
			shown:    " s  smoke\n",
			hidden:   "m/sub",
		},
		{
			name:     "only the tests that need two tags",
			test:     header + `func TestUntagged(t *testing.T) { t.Fail() }`,
			operands: []string{"long: go test -vet=off -tags=extra,second -only-tag=extra,second ./..."},
			last:     "1 passed, 0 failed",
		},
		{
			name: "an inconclusive test is counted apart, unless it fails",
			test: header + `func TestA(t *testing.T) { t.Attr("inconclusive", "a stall") }; func TestB(t *testing.T) { t.Attr("inconclusive", "a pause"); t.SkipNow() }
				func TestC(t *testing.T) { t.Attr("inconclusive", "a stall"); t.Fail() }; func TestD(t *testing.T) { t.Attr("other", "x") }`,
			operands: []string{"unit: go test -vet=off ./..."},
			last:     "1 passed, 1 failed",
			failed:   1,
			shown:    "== inconclusive\nTestA: a stall\nTestB: a pause\n2 inconclusive\n",
			hidden:   "skipped",
		},
		{
			name:     "no test needs the tag",
			test:     header,
			operands: []string{"smoke: go test -tags=other -only-tag=other ./..."},
			last:     "0 passed, 1 failed",
			failed:   1,
			shown:    "no test needs the build tag other",
		},
		{
			name: "a prefix, -run and -skip all narrow a tag",
			test: header + `func TestBut(t *testing.T) { t.Fail() }`,
			operands: []string{
				"prefix: go test -vet=off -tags=extra,second -only-tag=extra -only-prefix=TestB ./...",
				"run: go test -vet=off -tags=extra,second -only-tag=extra -only-prefix=TestB -run=Tagged ./...",
				"skip: go test -vet=off -tags=extra,second -only-tag=extra -skip=^Test ./...",
			},
			allowEmpty: true,
			last:       "1 passed, 0 failed",
		},
		{
			name:     "a variable holds for its stage, and an empty stage fails",
			test:     "package m\n\nimport (\n\"os\"\n\"testing\"\n)\n\n" + `func TestA(t *testing.T) { if os.Getenv("SIZE") == "" { t.Skip() } }`,
			operands: []string{"first: SIZE=1 go test -vet=off .", "second: go test -vet=off .", "third: SIZE=1"},
			last:     "1 passed, 1 failed",
			failed:   1,
			shown:    "1 skipped\n",
		},
		{
			name:     "stages continue after a failing command",
			operands: []string{"first: go no-such-command", "second: go version", "third: no-such-program"},
			last:     "0 passed, 2 failed",
			failed:   2,
			shown:    " s  third (1 failed)\n",
			hidden:   "second (",
		},
		{
			name:  "fuzz targets are found and fuzzed",
			test:  header + `func FuzzA(f *testing.F) { f.Fuzz(func(*testing.T, []byte) {}) }`,
			fuzz:  100 * time.Millisecond,
			last:  "1 passed, 0 failed",
			shown: "fuzz example.org/m FuzzA for 100ms",
		},
		{
			name:      "a fuzz target has its own duration",
			test:      header + `func FuzzA(f *testing.F) { f.Fuzz(func(*testing.T, []byte) {}) }; func FuzzAB(f *testing.F) { f.Fuzz(func(*testing.T, []byte) {}) }`,
			fuzz:      100 * time.Millisecond,
			overrides: "^FuzzA$=200ms",
			last:      "2 passed, 0 failed",
			shown:     "FuzzA for 200ms",
			hidden:    "FuzzAB for 200ms",
		},
		{
			name:      "no fuzz target has that name",
			test:      header + `func FuzzA(f *testing.F) { f.Fuzz(func(*testing.T, []byte) {}) }`,
			fuzz:      100 * time.Millisecond,
			overrides: "^FuzzRenamed$=200ms",
			last:      "1 passed, 1 failed",
			failed:    1,
			shown:     "^FuzzRenamed$",
		},
		{
			name:   "fuzz target fails",
			test:   header + `func FuzzA(f *testing.F) { f.Add([]byte("ab")); f.Fuzz(func(t *testing.T, b []byte) { if len(b) > 1 { t.Error("too long") } }) }`,
			fuzz:   time.Second,
			last:   "0 passed, 1 failed",
			failed: 1,
			shown:  "too long",
		},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			writeModule(t, tt.test)
			var out bytes.Buffer
			var overrides fuzzOverrides
			if tt.overrides != "" {
				if err := overrides.Set(tt.overrides); err != nil {
					t.Fatal(err)
				}
			}
			failed, err := run(t.Context(), &out, tt.operands, options{fuzz: fuzzPlan{tt.fuzz, overrides}, figures: regexp.MustCompile("^TestFigures"), allowEmpty: tt.allowEmpty})
			if err != nil {
				t.Fatal(err)
			}
			text := out.String()
			lines := strings.Split(strings.TrimSuffix(text, "\n"), "\n")
			if last := lines[len(lines)-1]; last != tt.last || failed != tt.failed {
				t.Errorf("got %q and %d failed, want %q and %d\n%s", last, failed, tt.last, tt.failed, text)
			}
			if !strings.Contains(text, tt.shown) {
				t.Errorf("%q is missing in\n%s", tt.shown, text)
			}
			if tt.hidden != "" && strings.Contains(text, tt.hidden) {
				t.Errorf("%q is shown in\n%s", tt.hidden, text)
			}
		})
	}
}
