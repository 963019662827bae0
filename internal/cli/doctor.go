package cli

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/doctor"
	"github.com/sluicemedia/sluice/internal/bounded"
)

// examining is the command line of `sluice doctor`.
type examining struct {
	Target    string `arg:"" optional:"" name:"url" placeholder:"URL" help:"A running node, as its clients write it, or the WHIP endpoint of any server. Without it this machine is judged, with the settings of serve."`
	Token     string `placeholder:"T" help:"Bearer token that may publish and play there. SLUICE_TOKEN keeps it out of the process list."`
	TokenFile string `placeholder:"FILE" env:"-" help:"File with that token."`
	Room      string `placeholder:"NAME" env:"-" help:"Room that the token is good for. Without it one is made up, and media is tried in it, too."`
	Insecure  bool   `env:"-" help:"Go on where the certificate does not hold, and show the token there."`
	JSON      bool   `name:"json" env:"-" help:"Write the report as JSON."`

	gateway.Config `embed:"" group:"Settings of serve, for this machine"`
}

// examine runs `sluice doctor`. Its exit statuses are those of `sluice conformance`.
func examine(ctx context.Context, e examining, stdout io.Writer) error {
	report, err := e.report(ctx)
	if err != nil {
		return &statusError{statusNotRun, err}
	}
	write := report.WriteText
	if e.JSON {
		write = report.WriteJSON
	}
	if err := write(stdout); err != nil {
		return &statusError{statusNotRun, fmt.Errorf("write the report: %w", err)}
	}
	switch {
	case ctx.Err() != nil:
		return &statusError{statusNotRun, errors.New("ended early")}
	case !report.Well():
		return &statusError{statusFailed, nil}
	case report.Partial:
		return &statusError{statusNotRun, errors.New("most of it could not be judged")}
	}
	return nil
}

func (e *examining) report(ctx context.Context) (*doctor.Report, error) {
	if e.Target == "" {
		if e.Room != "" || e.TokenFile != "" || e.Insecure {
			return nil, errors.New("--room, --token-file and --insecure are for a URL: sluice doctor URL")
		}
		return doctor.Examine(ctx, e.Examined(ctx)), nil
	}
	target := doctor.Target{URL: e.Target, Room: e.Room, Token: e.Token, Insecure: e.Insecure}
	if e.TokenFile != "" {
		token, err := bounded.ReadToken(e.TokenFile)
		if err != nil {
			return nil, fmt.Errorf("--token-file: %w", err)
		}
		target.Token = token
	}
	return doctor.Visit(ctx, target)
}
