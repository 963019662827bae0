// Command paired benchmarks Sluice against the forwarder in internal/bench/naive and against an
// earlier commit. It prints the cost of each, their ratio, and whether the ratio meets its
// target. With -check it fails if a comparison with that commit misses its target by more
// than the commit differs from itself. The other targets apply only with SLUICE_REFERENCE=1.
//
//	paired [-full] [-only NAME,...] [-rounds N] [-base COMMIT] [-out DIR] [-check]
//
// It builds the servers from this repository. In each scenario the server runs
// alone on one core and the load generator on another. The servers alternate in every
// round, or run at the same time, so drift in the machine's speed favours neither. Absolute figures depend on
// the machine; ratios are comparable between machines. It needs Linux, two cores and
// taskset, and no privileges; the shaped link needs user namespaces, ip and tc.
//
// It stops every process that it starts, also when interrupted, and every step has a
// timeout.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"
)

type options struct {
	window     time.Duration // measured time of one run
	rounds     int
	base       string   // commit
	only       []string // scenario names; empty selects all scenarios of the mode
	full       bool
	reference  bool   // every target applies
	out        string // directory for the results; empty prints them only
	serverCore int
	loadCore   int
}

// errMissed reports that a target was not met.
var errMissed = errors.New("paired: a target was missed")

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	o, check, err := parse(os.Args[1:], os.Stderr)
	switch {
	case errors.Is(err, flag.ErrHelp):
		return
	case err != nil:
		os.Exit(2)
	}
	o.reference = os.Getenv("SLUICE_REFERENCE") == "1"
	met, err := run(ctx, o, os.Stdout, os.Stderr)
	if err == nil && check && !met {
		err = errMissed
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		if errors.Is(err, errMissed) {
			os.Exit(1)
		}
		os.Exit(2)
	}
}

// parse parses the arguments. It writes any error to usage and also returns it.
func parse(args []string, usage io.Writer) (o options, check bool, err error) {
	flags := flag.NewFlagSet("paired", flag.ContinueOnError)
	flags.SetOutput(usage)
	var only string
	flags.BoolVar(&o.full, "full", false, "every scenario, with long windows")
	flags.DurationVar(&o.window, "window", 0, "measured `time` of a run (default 5s, with -full 20s)")
	flags.IntVar(&o.rounds, "rounds", 3, "number of runs per server and scenario")
	flags.StringVar(&o.base, "base", "e2c85941", "`commit` to compare with; the default is the last release")
	flags.StringVar(&only, "only", "", "scenarios to run, by `name`: "+strings.Join(names(), ","))
	flags.StringVar(&o.out, "out", "", "`folder` for the results as JSON, Markdown and a plot")
	flags.IntVar(&o.serverCore, "server-core", 0, "core of the server")
	flags.IntVar(&o.loadCore, "load-core", 1, "core of the load generator")
	flags.BoolVar(&check, "check", false, "exit 1 when a target that applies was missed")
	if err := flags.Parse(args); err != nil {
		return o, false, err
	}
	if only != "" {
		o.only = strings.Split(only, ",")
	}
	if o.window == 0 {
		o.window = 5 * time.Second
		if o.full {
			o.window = 20 * time.Second
		}
	}
	if err := o.validate(flags.Args()); err != nil {
		fmt.Fprintln(usage, err)
		return o, false, err
	}
	return o, check, nil
}

func (o options) validate(rest []string) error {
	switch {
	case len(rest) > 0:
		return fmt.Errorf("paired: unexpected argument %q", rest[0])
	case o.window < time.Second:
		return fmt.Errorf("paired: a window of %v is too short; the minimum is 1s", o.window)
	case o.rounds < 1:
		return fmt.Errorf("paired: %d rounds; at least 1 is required", o.rounds)
	case o.serverCore == o.loadCore:
		return errors.New("paired: server and load generator need a core each")
	}
	_, err := choose(o)
	return err
}
