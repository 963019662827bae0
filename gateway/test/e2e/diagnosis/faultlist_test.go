//go:build e2e

package diagnosis_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"
)

// listedFault is a row of testdata/faults.tsv: a fault between a publisher and a
// viewer, and the cause that the affected client must see. The list was written before
// the code that diagnoses the causes.
type listedFault struct {
	id    string
	short bool // also injected at the short size
	role  string
	// description says what is wrong, and injection how a test causes it.
	description, injection string
	// cause is the session's cause, or the problem of the refused request.
	cause string
	// after is how long the fault must last before it can be detected.
	after time.Duration
}

// listFaults reads testdata/faults.tsv.
func listFaults(t *testing.T) (list []listedFault) {
	t.Helper()
	b, err := os.ReadFile(filepath.Join("testdata", "faults.tsv"))
	if err != nil {
		t.Fatal(err)
	}
	_, rows, _ := strings.Cut(string(b), "\n") // skip the header
	for row := range strings.Lines(rows) {
		f := strings.Split(strings.TrimSuffix(row, "\n"), "\t")
		if len(f) != 7 {
			t.Fatalf("%q has %d columns, want 7", row, len(f))
		}
		seconds, err := strconv.Atoi(f[6])
		if err != nil {
			t.Fatalf("%s: %v", f[0], err)
		}
		list = append(list, listedFault{f[0], f[1] != "", f[2], f[3], f[4], f[5], time.Duration(seconds) * time.Second})
	}
	return list
}

func TestFaultListIsComplete(t *testing.T) {
	t.Parallel()
	name := regexp.MustCompile(`^[a-z0-9]+(-[a-z0-9]+)*$`)
	seen, short := map[string]bool{}, 0
	list := listFaults(t)
	for _, f := range list {
		if seen[f.id] || !name.MatchString(f.id) || !name.MatchString(f.cause) {
			t.Errorf("got the ID %q and the cause %q, want lower-case names and a unique ID", f.id, f.cause)
		}
		seen[f.id] = true
		if f.role != "publisher" && f.role != "viewer" {
			t.Errorf("%s: %q is neither publisher nor viewer", f.id, f.role)
		}
		if !strings.HasSuffix(f.description, ".") || f.injection == "" {
			t.Errorf("%s: the description or the injection is missing", f.id)
		}
		if f.short {
			short++
		}
		if f.short && f.after > 0 {
			t.Errorf("%s takes %v to detect: too long for a short run", f.id, f.after)
		}
	}
	if len(list) != 60 || short != 12 {
		t.Errorf("got %d faults, %d of them for short runs, want 60 and 12", len(list), short)
	}
}
