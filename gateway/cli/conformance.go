package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/sluicemedia/sluice/conformance"
)

// conformanceCmd holds the flags of `sluice conformance`.
type conformanceCmd struct {
	WHIP        string `name:"whip" placeholder:"URL" env:"-" help:"WHIP endpoint of a room that the suite may publish to. The suite replaces {room} with room names of its choice."`
	WHEP        string `name:"whep" placeholder:"URL" env:"-" help:"WHEP endpoint of the same room."`
	credentials `embed:""`
	JSON        bool     `name:"json" xor:"format" env:"-" help:"Write the report as JSON."`
	JUnit       bool     `name:"junit" xor:"format" env:"-" help:"Write the report as JUnit XML."`
	Only        []string `placeholder:"ID,..." env:"-" help:"Run only the checks with these IDs (WHIP-POST-01) or ID prefixes (WHEP-SSE)."`
	Strict      bool     `env:"-" help:"Where the standards allow several behaviors, accept only Sluice's."`
	Insecure    bool     `env:"-" help:"Accept any TLS certificate."`
	Parallel    int      `default:"8" placeholder:"N" env:"-" help:"Number of checks to run concurrently."`
	Verbose     bool     `short:"v" env:"-" help:"Report each check when it finishes."`
}

// runConformance runs the conformance suite and writes the report.
func runConformance(ctx context.Context, c conformanceCmd, stdout, stderr io.Writer, progress *progress) error {
	token, err := c.token()
	if err != nil {
		return err
	}
	target := conformance.Target{
		WHIP: c.WHIP, WHEP: c.WHEP, Token: token, Only: c.Only,
		Strict: c.Strict, Insecure: c.Insecure, Parallel: c.Parallel,
		Progress: c.reportProgress(stderr, progress), //nolint:contextcheck // it only counts the checks
	}
	report, err := conformance.Run(ctx, target)
	if err != nil {
		return &statusError{statusNotRun, err}
	}
	write := report.WriteText
	switch {
	case c.JSON:
		write = report.WriteJSON
	case c.JUnit:
		write = report.WriteJUnit
	}
	if err := write(stdout); err != nil {
		return &statusError{statusNotRun, fmt.Errorf("write the report: %w", err)}
	}
	switch {
	case report.Summary.Checks == 0:
		return &statusError{statusNotRun, errors.New("nothing was tested: no check covers the selected IDs")}
	case report.Summary.Judged == 0:
		return &statusError{statusNotRun, errors.New("nothing was tested: every check was skipped")}
	case !report.Conforms():
		return &statusError{statusFailed, nil}
	}
	return nil
}

// reportProgress shows the number of checks, and returns the function that counts their
// results.
func (c *conformanceCmd) reportProgress(stderr io.Writer, progress *progress) func(conformance.Result) {
	total, done, failed := 0, 0, 0
	for _, check := range conformance.Checks() {
		selects := func(id string) bool { return strings.HasPrefix(check.ID+"-", strings.TrimSuffix(id, "-")+"-") }
		if len(c.Only) == 0 || slices.ContainsFunc(c.Only, selects) {
			total++
		}
	}
	show := func() { progress.show(fmt.Sprintf("%d of %d checks done, %d failed", done, total, failed)) }
	show()
	return func(r conformance.Result) {
		if c.Verbose {
			_, _ = fmt.Fprintf(stderr, "%-4s %s (%d ms) %s\n", r.Result, r.ID, r.Duration, r.Detail)
		}
		done++
		if r.Result == conformance.Fail {
			failed++
		}
		show()
	}
}
