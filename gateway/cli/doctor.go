package cli

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/internal/doctor"
)

// doctorCmd holds the flags of `sluice doctor`.
type doctorCmd struct {
	Target      string `arg:"" optional:"" name:"url" placeholder:"URL" help:"Public URL of a running node, or the WHIP endpoint of any server. If omitted, this machine is checked with the settings of serve."`
	credentials `embed:""`
	Room        string `placeholder:"NAME" env:"-" help:"Room that the token is valid for. If omitted, a room name is generated and media is also tested in that room."`
	Insecure    bool   `env:"-" help:"Continue, and send the token, even if the certificate is invalid."`
	JSON        bool   `name:"json" env:"-" help:"Write the report as JSON."`

	gateway.Config `embed:""`
}

// runDoctor runs `sluice doctor`. The exit status is 1 if it finds a fault, and 2 if it
// cannot complete the checks.
func runDoctor(ctx context.Context, cmd doctorCmd, stdout io.Writer) error {
	report, err := cmd.report(ctx)
	if err != nil {
		return &statusError{statusNotRun, err}
	}
	write := report.WriteText
	if cmd.JSON {
		write = report.WriteJSON
	}
	if err := write(stdout); err != nil {
		return &statusError{statusNotRun, fmt.Errorf("write the report: %w", err)}
	}
	switch {
	case ctx.Err() != nil:
		return &statusError{statusNotRun, errors.New("interrupted")}
	case !report.Well():
		return &statusError{statusFailed, nil}
	case report.Partial:
		return &statusError{statusNotRun, errors.New("most checks could not run")}
	}
	return nil
}

func (cmd *doctorCmd) report(ctx context.Context) (*doctor.Report, error) {
	if cmd.Target == "" {
		if cmd.Room != "" || cmd.TokenFile != "" || cmd.Insecure {
			return nil, errors.New("--room, --token-file and --insecure require a URL: sluice doctor URL")
		}
		return doctor.Examine(ctx, cmd.Examined(ctx)), nil
	}
	token, err := cmd.token()
	if err != nil {
		return nil, err
	}
	return doctor.Visit(ctx, doctor.Target{URL: cmd.Target, Room: cmd.Room, Token: token, Insecure: cmd.Insecure})
}
