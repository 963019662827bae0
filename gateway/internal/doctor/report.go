package doctor

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/internal/base/printable"
)

// Verdict is the outcome of a check.
type Verdict string

// The verdicts.
const (
	OK       Verdict = "ok"
	Warning  Verdict = "warning"  // it works, but not for all clients or not for long
	Fault    Verdict = "fault"    // it does not work
	Unjudged Verdict = "unjudged" // the check could not be made; Seen gives the reason
)

// Result is the finding of one check. ID and Verdict are stable across versions.
type Result struct {
	ID       string  `json:"id"`
	Target   string  `json:"target,omitempty"` // the port, address or server checked, if there are several
	Verdict  Verdict `json:"verdict"`
	Seen     string  `json:"seen"`
	Remedy   string  `json:"remedy,omitempty"` // a command or setting, if the verdict is not OK
	Duration int64   `json:"duration_ms"`
}

// Summary counts the results.
type Summary struct {
	Checks   int   `json:"checks"`
	OK       int   `json:"ok"`
	Warnings int   `json:"warnings"`
	Faults   int   `json:"faults"`
	Unjudged int   `json:"unjudged"`
	Duration int64 `json:"duration_ms"`
}

// Report holds the results of all checks.
type Report struct {
	URL string `json:"url,omitempty"` // "" for a check of this machine
	// Partial is set if most checks could not run, for example for lack of a valid
	// token.
	Partial bool     `json:"partial"`
	Summary Summary  `json:"summary"`
	Results []Result `json:"checks"`
}

func pass(seen string, args ...any) Result {
	return Result{Verdict: OK, Seen: fmt.Sprintf(seen, args...)}
}

func warning(remedy, seen string, args ...any) Result {
	return Result{Verdict: Warning, Remedy: remedy, Seen: fmt.Sprintf(seen, args...)}
}

func fault(remedy, seen string, args ...any) Result {
	return Result{Verdict: Fault, Remedy: remedy, Seen: fmt.Sprintf(seen, args...)}
}

func unjudged(remedy, seen string, args ...any) Result {
	return Result{Verdict: Unjudged, Remedy: remedy, Seen: fmt.Sprintf(seen, args...)}
}

// withTarget returns r with its Target set.
func (r Result) withTarget(target string) Result {
	r.Target = target
	return r
}

// withDuration returns r with the time elapsed since then, unless it already has a
// duration.
func (r Result) withDuration(since time.Time) Result {
	if r.Duration == 0 {
		r.Duration = time.Since(since).Milliseconds()
	}
	return r
}

// add appends the results of the check id, which started at began.
func (r *Report) add(id string, began time.Time, results ...Result) {
	for _, one := range results {
		one = one.withDuration(began)
		one.ID = id
		r.Results = append(r.Results, one)
		r.Summary.count(one)
	}
}

func (s *Summary) count(r Result) {
	s.Checks++
	switch r.Verdict {
	case OK:
		s.OK++
	case Warning:
		s.Warnings++
	case Fault:
		s.Faults++
	case Unjudged:
		s.Unjudged++
	}
}

// Well reports whether the report has no faults.
func (r *Report) Well() bool { return r.Summary.Faults == 0 }

// verdictLabels are the verdicts as WriteText prints them.
var verdictLabels = map[Verdict]string{OK: "ok", Warning: "WARNING", Fault: "FAULT", Unjudged: "not judged"}

// WriteText writes the report as text: one line per result, followed by its remedy.
func (r *Report) WriteText(w io.Writer) error {
	idWidth := 0
	for _, c := range r.Results {
		idWidth = max(idWidth, len(c.ID))
	}
	var b strings.Builder
	for _, c := range r.Results {
		seen := c.Seen
		if c.Target != "" {
			seen = c.Target + ": " + seen
		}
		fmt.Fprintf(&b, "%-10s  %-*s  %s\n", verdictLabels[c.Verdict], idWidth, c.ID, printable.String(seen))
		for line := range strings.SplitSeq(c.Remedy, "\n") {
			if line != "" {
				fmt.Fprintf(&b, "%-10s  %-*s    -> %s\n", "", idWidth, "", printable.String(line))
			}
		}
	}
	s := r.Summary
	fmt.Fprintf(&b, "%d checks in %.1f s: %d ok, %d warnings, %d faults, %d not judged\n",
		s.Checks, float64(s.Duration)/1000, s.OK, s.Warnings, s.Faults, s.Unjudged)
	_, err := io.WriteString(w, b.String())
	return err
}

// WriteJSON writes the report as indented JSON.
func (r *Report) WriteJSON(w io.Writer) error {
	enc := json.NewEncoder(w)
	enc.SetIndent("", "  ")
	enc.SetEscapeHTML(false)
	return enc.Encode(r)
}
