package diagnosis_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
)

// Every declared cause has exactly one advice, written in full sentences.
func TestCausesAreExplained(t *testing.T) {
	seen := map[diagnosis.Cause]bool{}
	for _, a := range diagnosis.Advices() {
		if seen[a.Cause] || !regexp.MustCompile(`^[a-z0-9]+(-[a-z0-9]+)*$`).MatchString(string(a.Cause)) {
			t.Errorf("%q: want a unique, lower-case name", a.Cause)
		}
		seen[a.Cause] = true
		for _, text := range []string{a.Title, a.ForPublisher(), a.ForViewer()} {
			if !strings.HasSuffix(text, ".") {
				t.Errorf("%s: %q is not a sentence", a.Cause, text)
			}
		}
		if got, ok := a.Cause.Advice(); !ok || got != a {
			t.Errorf("%s is not found", a.Cause)
		}
	}
	for _, c := range declaredCauses(t) {
		if !seen[c] {
			t.Errorf("%s has no advice", c)
		}
	}
	if _, ok := diagnosis.Cause("").Advice(); ok {
		t.Error("got advice for the empty cause")
	}
}

// declaredCauses reads the constants of cause.go.
func declaredCauses(t *testing.T) (causes []diagnosis.Cause) {
	t.Helper()
	f, err := parser.ParseFile(token.NewFileSet(), "cause.go", nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	ast.Inspect(f, func(n ast.Node) bool {
		spec, ok := n.(*ast.ValueSpec)
		if !ok || len(spec.Values) != 1 || !strings.HasPrefix(spec.Names[0].Name, "Cause") {
			return true
		}
		text, err := strconv.Unquote(spec.Values[0].(*ast.BasicLit).Value)
		if err != nil {
			t.Fatal(err)
		}
		causes = append(causes, diagnosis.Cause(text))
		return false
	})
	if len(causes) < 20 {
		t.Fatalf("got %d causes, want at least 20", len(causes))
	}
	return causes
}

func TestAdviceNamesTheRemedy(t *testing.T) {
	for _, tt := range []struct {
		cause diagnosis.Cause
		next  func(*diagnosis.Advice) string
		want  string
	}{
		{diagnosis.CauseNoKeyframe, (*diagnosis.Advice).ForPublisher, "intra refresh and open GOP"},
		{diagnosis.CauseHiddenFrames, (*diagnosis.Advice).ForPublisher, "low-delay"},
		{diagnosis.CauseCodecRefused, (*diagnosis.Advice).ForViewer, "OpenH264"},
	} {
		if a, _ := tt.cause.Advice(); !strings.Contains(tt.next(&a), tt.want) {
			t.Errorf("%s: got %q, want it to mention %s", tt.cause, tt.next(&a), tt.want)
		}
	}
}
