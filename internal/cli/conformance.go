package cli

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/sluicemedia/sluice/conformance"
)

// conformanceCmd holds the flags of `sluice conformance`.
type conformanceCmd struct {
	WHIP     string   `name:"whip" placeholder:"URL" env:"-" help:"WHIP endpoint of a room that the suite may publish to. The suite replaces {room} with room names of its choice."`
	WHEP     string   `name:"whep" placeholder:"URL" env:"-" help:"WHEP endpoint of the same room."`
	Token    string   `placeholder:"T" help:"Bearer token with the publish and subscribe grants. Set SLUICE_TOKEN instead to keep it out of the process list."`
	JSON     bool     `name:"json" xor:"format" env:"-" help:"Write the report as JSON."`
	JUnit    bool     `name:"junit" xor:"format" env:"-" help:"Write the report as JUnit XML."`
	Only     []string `placeholder:"ID,..." env:"-" help:"Run only the checks with these IDs (WHIP-POST-01) or ID prefixes (WHEP-SSE)."`
	Strict   bool     `env:"-" help:"Where the standards allow several behaviors, accept only Sluice's."`
	Insecure bool     `env:"-" help:"Accept any TLS certificate."`
	Parallel int      `default:"8" placeholder:"N" env:"-" help:"Number of checks to run concurrently."`
	Verbose  bool     `short:"v" env:"-" help:"Report each check when it finishes."`
}

// runConformance runs the conformance suite and writes the report.
func runConformance(ctx context.Context, c conformanceCmd, stdout, stderr io.Writer) error {
	target := conformance.Target{
		WHIP: c.WHIP, WHEP: c.WHEP, Token: c.Token, Only: c.Only,
		Strict: c.Strict, Insecure: c.Insecure, Parallel: c.Parallel,
	}
	if c.Verbose {
		target.Progress = func(r conformance.Result) {
			_, _ = fmt.Fprintf(stderr, "%-4s %s (%d ms) %s\n", r.Result, r.ID, r.Duration, r.Detail)
		}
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
