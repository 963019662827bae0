package conformance_test

import (
	"bytes"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"github.com/sluicemedia/sluice/conformance"
)

func TestMain(m *testing.M) {
	// pion's reader blocks forever when a stream starts just as its connection is
	// closed. With faulty servers the suite closes many connections at such moments.
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("github.com/pion/srtp/v3.(*SessionSRTP).decrypt"))
}

// untimed reports whether a check neither waits for the server's timers nor
// measures its latency or packet loss. The others run with the build tag long.
func untimed(c conformance.Check) bool {
	return !c.Patient && !inGroups(c, []string{
		"WHIP-POST-17", "WHIP-DEL-10", "WHIP-CONC-03", "WHIP-CONC-05", "WHIP-RTP-09", "WHIP-RTP-10", "WHIP-RTP-11", "WHIP-RTP-12",
		"WHEP-POST-07", "WHEP-DEL-05", "WHEP-TRK-05", "WHEP-PLAY", "WHEP-LAY-06", "WHEP-LAY-09",
	})
}

// inGroups reports whether the list names the check or its group.
func inGroups(c conformance.Check, list []string) bool {
	return slices.ContainsFunc(list, func(id string) bool { return c.ID == id || strings.HasPrefix(c.ID, id+"-") })
}

// checkNode runs the suite and fails the test for every check that fails.
func checkNode(t *testing.T, target conformance.Target) {
	t.Helper()
	report, err := conformance.Run(t.Context(), target)
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range report.Results {
		switch r.Result {
		case conformance.Fail:
			t.Errorf("%s (%s, %s): %s: %s", r.ID, r.Level, r.Section, r.What, r.Detail)
		case conformance.Skip:
			t.Logf("%s skipped: %s", r.ID, r.Detail)
		case conformance.Pass:
		}
	}
	if s := report.Summary; s.Checks < 180 || s.Judged < 170 {
		t.Errorf("got %d checks of which %d ran, want at least 180 and 170", s.Checks, s.Judged)
	}
	var text bytes.Buffer
	if err := report.WriteText(&text); err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(strings.TrimSpace(text.String()), "\n")
	t.Log(lines[len(lines)-1])
}

// TestTargetCheck checks that Run rejects invalid and unreachable targets.
func TestTargetCheck(t *testing.T) {
	for name, target := range map[string]conformance.Target{
		"nothing":    {},
		"no URL":     {WHIP: "demo"},
		"unknown id": {WHIP: "http://127.0.0.1/whip/x", Only: []string{"WHIP-NOPE-01"}},
		"two rooms":  {WHIP: "http://127.0.0.1/whip/{room}", WHEP: "http://127.0.0.1/whep/x"},
		"unreachable": {
			WHIP: "http://127.0.0.1:1/whip/x",
		},
	} {
		t.Run(name, func(t *testing.T) {
			if _, err := conformance.Run(t.Context(), target); err == nil {
				t.Error("got no error")
			}
		})
	}
}

// TestEveryRow checks that each requirement in testdata/rows.tsv (ID, clause, level)
// has exactly one matching check or an exemption with a reason, and that there are no
// others.
func TestEveryRow(t *testing.T) {
	exempt := map[string]string{}
	for _, e := range conformance.Exempts() {
		exempt[e.ID] = e.Reason
	}
	checks := map[string]conformance.Check{}
	for _, c := range conformance.Checks() {
		if _, twice := checks[c.ID]; twice {
			t.Errorf("%s: two checks", c.ID)
		}
		checks[c.ID] = c
	}
	table, err := os.ReadFile("testdata/rows.tsv")
	if err != nil {
		t.Fatal(err)
	}
	rows := strings.Split(strings.TrimSpace(string(table)), "\n")
	for _, row := range rows {
		f := strings.Split(row, "\t")
		if len(f) != 3 {
			t.Fatalf("got %q, want an id, a clause and a level", row)
		}
		c, checked := checks[f[0]]
		reason, isExempt := exempt[f[0]]
		switch {
		case checked == isExempt:
			t.Errorf("%s: got checked %v and exempt %v, want exactly one", f[0], checked, isExempt)
		case isExempt && !strings.Contains(reason, ": ") && !strings.Contains(reason, " unless "):
			t.Errorf("%s: exempt for %q, want an owner and a reason", f[0], reason)
		case checked && (c.Section != f[1] || string(c.Level) != f[2] || c.Run == nil):
			t.Errorf("%s: got %s by %q, want %s by %q", f[0], c.Level, c.Section, f[2], f[1])
		}
	}
	if got := len(checks) + len(exempt); got != len(rows) {
		t.Errorf("got %d checks and %d exempt, want %d together", len(checks), len(exempt), len(rows))
	}
}

// TestCheckTitles checks that each title is one sentence without a full stop that
// starts in lower case or with a name.
func TestCheckTitles(t *testing.T) {
	sentence := regexp.MustCompile(`^([a-z]|[A-Z0-9]{2}|[A-Z]+[a-z]*-|Location ).*[^.]$`)
	for _, c := range conformance.Checks() {
		if !sentence.MatchString(c.What) || strings.Contains(c.What, ". ") {
			t.Errorf("%s: got %q, want one sentence that begins in lower case and has no full stop", c.ID, c.What)
		}
	}
}
