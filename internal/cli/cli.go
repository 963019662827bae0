// Package cli parses the command line of sluice and runs its subcommands.
package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"

	"github.com/alecthomas/kong"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/internal/flagvalue"
	"github.com/sluicemedia/sluice/internal/printable"
)

// Commands is the kong grammar of the command line.
type Commands struct {
	Serve  gateway.Config `cmd:"" default:"withargs" help:"Run a node. This is the default command."`
	Config struct {
		Check  configCheckCmd `cmd:"" help:"Validate a configuration file and the files that it references."`
		Sample struct{}       `cmd:"" help:"Print a configuration file with every setting and its default."`
	} `cmd:"" help:"Validate a configuration file or print a sample."`
	Conformance conformanceCmd `cmd:"" help:"Test any WHIP and WHEP server for conformance. Exit status: 0 no MUST check failed, 1 a MUST check failed, 2 could not run."`
	Doctor      doctorCmd      `cmd:"" help:"Diagnose why media does not arrive and suggest fixes, either on this machine with the settings of serve, or at a URL from a client's view. Exit status: 0 no fault, 1 fault found, 2 could not run."`
	Bench       benchCmd       `cmd:"" help:"Load-test any WHIP and WHEP server. Exit status: 0 every viewer was served, 1 a viewer was not served, 2 could not run."`
	Token       tokenCmd       `cmd:"" help:"Create and print a JSON Web Token with an identity, rooms and grants."`
	Cluster     clusterCmd     `cmd:"" help:"Inspect and manage a cluster. Exit status: 0 success, 1 rejected by the cluster, 2 could not run."`
	Recording   recordingCmd   `cmd:"" help:"List, verify and convert recordings without a running node. Exit status: 0 success, 1 a file was altered, 2 could not run."`
	Version     struct{}       `cmd:"" help:"Print the version, commit, Go version and module versions."`
}

// Run executes the command in args, reports any error on stderr and returns
// the exit status. A node serves openAPI at /openapi.yaml, and shuts down when
// ctx is done.
func Run(ctx context.Context, args []string, openAPI []byte, stdout, stderr io.Writer) int {
	err := execute(ctx, args, openAPI, stdout, stderr)
	stderr = printable.Writer(stderr)
	var usage *kong.ParseError
	var status *statusError
	switch {
	case err == nil:
		return 0
	case errors.As(err, &status):
		if status.err != nil {
			fmt.Fprintf(stderr, "sluice: %v\n", err)
		}
		return status.status
	case errors.As(err, &usage):
		fmt.Fprintf(stderr, "sluice: %v\nRun sluice --help for usage.\n", err)
		return statusNotRun
	default:
		fmt.Fprintf(stderr, "sluice: %v\n", err)
		return statusFailed
	}
}

// execute parses args and runs the selected command.
func execute(ctx context.Context, args []string, openAPI []byte, stdout, stderr io.Writer) error {
	cmd, name, err := parse(args, stdout)
	if err != nil || name == "help" {
		return err
	}
	// Commands print text from files and servers, so control characters are escaped.
	// The logger escapes its own values, and needs the real stderr to detect a
	// terminal.
	logOutput := stderr
	stdout, stderr = printable.Writer(stdout), printable.Writer(stderr)
	switch name {
	case "config check <file>":
		err = cmd.Config.Check.run(ctx, stdout, stderr)
	case "config sample":
		_, err = io.WriteString(stdout, gateway.Sample())
	case "conformance":
		err = runConformance(ctx, cmd.Conformance, stdout, stderr)
	case "doctor", "doctor <url>":
		warnUnknownEnvVars(newLogger(logOutput, cmd.Doctor.LogFormat, slog.LevelWarn))
		err = runDoctor(ctx, cmd.Doctor, stdout)
	case "bench":
		err = runBench(ctx, cmd.Bench, stdout, stderr)
	case "token":
		err = runToken(cmd.Token, stdout, stderr)
	case "recording ls", "recording verify <file>", "recording export <file>":
		err = runRecording(ctx, name, &cmd.Recording, stdout)
	case "version":
		_, err = io.WriteString(stdout, version())
	case "serve":
		err = serve(ctx, cmd.Serve, args, openAPI, stdout, logOutput)
	default:
		err = runCluster(ctx, name, &cmd.Cluster, stdout)
	}
	return err
}

// parse parses the command line, the environment and the configuration file that either
// of them names. It returns the name of the selected command, or "help" if it has
// printed the help text.
func parse(args []string, stdout io.Writer) (cmd Commands, name string, err error) {
	cmd, name, err = ParseWith(args, stdout)
	path := cmd.Serve.File
	if name == "doctor" {
		path = cmd.Doctor.File
	}
	if err != nil || path == "" || name != "serve" && name != "doctor" {
		return cmd, name, err
	}
	file, err := gateway.FileResolver(path)
	if err != nil && name == "doctor" {
		return cmd, name, &statusError{statusNotRun, err}
	}
	if err != nil {
		return cmd, name, err
	}
	return ParseWith(args, stdout, kong.Resolvers(file))
}

// ParseWith is like parse, but takes additional kong options and does not read
// the configuration file.
func ParseWith(args []string, stdout io.Writer, options ...kong.Option) (cmd Commands, name string, err error) {
	helpShown := false
	options = append(options,
		flagvalue.Tolerant(),
		kong.Name("sluice"),
		kong.Description("A WebRTC media gateway: WHIP in, WHEP out."),
		kong.DefaultEnvars(gateway.EnvPrefix),
		kong.Writers(stdout, io.Discard),
		kong.Exit(func(int) { helpShown = true }), // only --help calls Exit
		kong.ConfigureHelp(kong.HelpOptions{Compact: true}),
	)
	parser, err := kong.New(&cmd, options...)
	if err != nil {
		return cmd, "", fmt.Errorf("read the command line: %w", err)
	}
	kctx, err := parser.Parse(args)
	if helpShown {
		return cmd, "help", nil
	}
	if err != nil {
		return cmd, "", err
	}
	return cmd, kctx.Command(), nil
}
