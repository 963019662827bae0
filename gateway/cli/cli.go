package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/internal/base/flagvalue"
	"github.com/sluicemedia/sluice/internal/base/printable"
	"github.com/sluicemedia/sluice/internal/base/version"
)

// Commands is the kong grammar of the command line. Help, completion and the man page
// are generated from it. The first sentence of a command's help is its summary, and the
// tag exit lists its exit statuses, which its subcommands inherit.
type Commands struct {
	ShowVersion kong.VersionFlag `name:"version" env:"-" help:"Print the version."`

	Serve     gateway.Config `cmd:"" default:"withargs" help:"Run a node (the default command)." exit:"0 stopped by a signal, 1 failed, 2 invalid command line"`
	Init      initCmd        `cmd:"" help:"Create a secure configuration and an admin key. It writes sluice.yaml, keys.txt and admin.txt into the current directory, and overwrites nothing." exit:"0 success, 1 a file exists or cannot be written, 2 invalid command line"`
	Rooms     roomsCmd       `cmd:"" help:"Manage the rooms, sessions and invites of a running node. With authentication, a command needs the admin grant for the room, unless it names another." exit:"0 success, 1 rejected or an incomplete list, 2 could not run"`
	Analytics analyticsCmd   `cmd:"" help:"Show how many watched, and how well. The figures cover all nodes, and the rooms for which the token has the admin grant." exit:"0 success, 1 rejected by the node or a node did not respond, 2 could not run"`
	Storage   storageCmd     `cmd:"" help:"Show disk use and stored video. It covers all nodes, and the rooms for which the token has the admin grant." exit:"0 success, 1 rejected or an incomplete list, 2 could not run"`
	Token     tokenCmd       `cmd:"" help:"Create a JSON Web Token with an identity, rooms and grants. It requires --key-file, --identity, --room and at least one grant." exit:"0 success, 2 could not run"`
	Cluster   clusterCmd     `cmd:"" help:"Inspect and manage a cluster. The commands that contact a node need a token with the admin grant on all rooms." exit:"0 success, 1 rejected by the cluster, 2 could not run"`
	Recording recordingCmd   `cmd:"" help:"List, verify and convert recordings without a running node." exit:"0 success, 1 a file was altered, 2 could not run"`
	Backup    backupCmd      `cmd:"" help:"Save the registry, configuration and keys in one file. Video is not in it. Run it in the directory of a running or stopped node, with the same --config, flags and environment variables as serve." exit:"0 success, 1 no backup was written, 2 invalid command line"`
	Restore   restoreCmd     `cmd:"" help:"Restore a backup into the current, empty directory. Video is not in a backup." exit:"0 success, 1 nothing was restored, 2 invalid command line"`
	Config    struct {
		Check  configCheckCmd `cmd:"" help:"Validate a configuration file and the files that it references." exit:"0 valid, 1 invalid, 2 invalid command line"`
		Sample struct{}       `cmd:"" help:"Print a configuration file with every setting and its default."`
	} `cmd:"" help:"Validate a configuration file or print a sample."`
	Health      healthCmd      `cmd:"" help:"Check that a node is running, for container health checks. Without a URL, the node is found from the same environment variables, configuration file and flags as serve uses." exit:"0 healthy, 1 not healthy, 2 invalid command line"`
	Doctor      doctorCmd      `cmd:"" help:"Diagnose why media does not arrive, and suggest fixes. It checks either this machine with the settings of serve, or a URL from a client's view. A token needs the publish and subscribe grants." exit:"0 no fault, 1 fault found, 2 could not run"`
	Bench       benchCmd       `cmd:"" help:"Load-test any WHIP and WHEP server. A token needs the publish and subscribe grants." exit:"0 every viewer was served, 1 a viewer was not served, 2 could not run"`
	Conformance conformanceCmd `cmd:"" help:"Test any WHIP and WHEP server for conformance. A token needs the publish and subscribe grants." exit:"0 no MUST check failed, 1 a MUST check failed, 2 could not run"`
	Completion  completionCmd  `cmd:"" help:"Print the completion script for bash, zsh or fish."`
	Version     struct{}       `cmd:"" help:"Print the version, commit, Go version and module versions."`
	Help        helpCmd        `cmd:"" help:"Show the help of a command, all settings, or the man page."`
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
		fmt.Fprintf(stderr, "sluice: %s\n", explainUsage(usage))
		return statusNotRun
	default:
		fmt.Fprintf(stderr, "sluice: %v\n", err)
		return statusFailed
	}
}

// execute parses args and runs the selected command.
func execute(ctx context.Context, args []string, openAPI []byte, stdout, stderr io.Writer) error {
	if len(args) > 0 && args[0] == completeCommand {
		return writeCompletions(stdout, args[1:])
	}
	cmd, name, err := parse(args, stdout)
	if err != nil || name == "" {
		return err
	}
	// Commands print text from files and servers, so control characters are escaped.
	// The logger escapes its own values, and needs the real stderr to detect a
	// terminal.
	logOutput := stderr
	progress := newProgress(stderr)
	defer progress.stop()
	stdout, stderr = printable.Writer(progress.endedBy(stdout)), printable.Writer(progress)
	switch name {
	case "config check <file>":
		err = cmd.Config.Check.run(ctx, stdout, stderr)
	case "init", "init <host>":
		err = cmd.Init.run(stdout)
	case "backup":
		err = cmd.Backup.run(ctx, stdout, stderr)
	case "restore <file>":
		err = cmd.Restore.run(ctx, stdout, stderr)
	case "config sample":
		_, err = io.WriteString(stdout, gateway.Sample())
	case "conformance":
		err = runConformance(ctx, cmd.Conformance, stdout, stderr, progress)
	case "doctor", "doctor <url>":
		warnUnknownEnvVars(newLogger(logOutput, cmd.Doctor.LogFormat, slog.LevelWarn))
		progress.show("checking")
		err = runDoctor(ctx, cmd.Doctor, stdout)
	case "bench":
		err = runBench(ctx, cmd.Bench, stdout, stderr, progress)
	case "analytics":
		err = cmd.Analytics.run(ctx, stdout, stderr)
	case "storage show":
		err = cmd.Storage.show(ctx, stdout, stderr)
	case "storage adopt":
		err = cmd.Storage.adopt(ctx, stdout)
	case "token":
		err = runToken(cmd.Token, stdout, stderr)
	case "recording ls", "recording verify <file>", "recording export <file>", "recording compose <dir>":
		err = runRecording(ctx, name, &cmd.Recording, stdout, progress)
	case "version":
		_, err = io.WriteString(stdout, versionReport())
	case "help", "help <command>":
		err = cmd.Help.run(stdout)
	case "completion <shell>":
		err = cmd.Completion.run(stdout)
	case "health", "health <url>":
		err = cmd.Health.run(ctx, args, stdout)
	case "serve":
		err = serve(ctx, cmd.Serve, args, openAPI, stdout, logOutput)
	default:
		if subcommand, ok := strings.CutPrefix(name, "rooms "); ok {
			return cmd.Rooms.run(ctx, subcommand, stdout, stderr)
		}
		err = runCluster(ctx, name, &cmd.Cluster, stdout)
	}
	return err
}

// parse parses the command line, the environment and the configuration file that either
// of them names. It returns the name of the selected command, or "" if it has
// printed the help text or the version.
func parse(args []string, stdout io.Writer) (cmd Commands, name string, err error) {
	cmd, name, err = parseQuickly(args, stdout)
	path := map[string]string{"serve": cmd.Serve.File, "doctor": cmd.Doctor.File, "health": cmd.Health.File, "backup": cmd.Backup.File}[name]
	if err != nil || path == "" {
		return cmd, name, err
	}
	file, err := gateway.FileResolver(path)
	if err != nil && name == "doctor" {
		return cmd, name, &statusError{statusNotRun, err}
	}
	if err != nil {
		return cmd, name, err
	}
	return parseQuickly(args, stdout, kong.Resolvers(file))
}

// ParseWith is like parse, but takes additional kong options and does not read
// the configuration file.
func ParseWith(args []string, stdout io.Writer, options ...kong.Option) (cmd Commands, name string, err error) {
	cmd, name, err = parseOnce(args, stdout, slices.Concat(options, []kong.Option{flagvalue.SeparateSwitchValues()}))
	if err == nil {
		return cmd, name, nil
	}
	// The word after a switch may be an argument, as in `cluster remove --force 1`.
	if cmd, name, err := parseOnce(args, stdout, options); err == nil {
		return cmd, name, nil
	}
	return cmd, "", err
}

func parseOnce(args []string, stdout io.Writer, options []kong.Option) (cmd Commands, name string, err error) {
	printed := false
	parser, err := newParser(&cmd, append(options,
		kong.Writers(stdout, io.Discard),
		kong.Exit(func(int) { printed = true }), // only --help and --version call Exit
	)...)
	if err != nil {
		return cmd, "", err
	}
	kctx, err := parser.Parse(args)
	if printed {
		return cmd, "", nil
	}
	if err != nil {
		return cmd, "", err
	}
	return cmd, kctx.Command(), nil
}

// tagVariables returns the variables that the tags of the commands name.
func tagVariables() kong.Vars {
	return kong.Vars{"version": "sluice " + version.String(), "room_settings": strings.Join(roomSettingNames(), ",")}
}

func newParser(cmd *Commands, options ...kong.Option) (*kong.Kong, error) {
	parser, err := kong.New(cmd, append([]kong.Option{
		flagvalue.Tolerant(),
		kong.Name("sluice"),
		kong.Description("A WHIP/WHEP media gateway, with RTMP, SRT, cameras, HLS, recording and DVR."),
		kong.DefaultEnvars(gateway.EnvPrefix),
		tagVariables(),
		kong.Help(printHelp),
	}, options...)...)
	if err != nil {
		return nil, fmt.Errorf("read the command line: %w", err)
	}
	return parser, nil
}
