package cli

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/sluicemedia/sluice/gateway"
)

// configCheckCmd holds the flags of `sluice config check`.
type configCheckCmd struct {
	File   string `arg:"" placeholder:"FILE" help:"Configuration file."`
	Strict bool   `env:"-" help:"Fail if serve would not start with this file and the current environment. By default, problems in referenced files are only warnings."`
}

func (c configCheckCmd) run(ctx context.Context, stdout, stderr io.Writer) error {
	cfg, err := c.load()
	if err != nil {
		return err
	}
	warnings, refusals := cfg.Preflight(ctx)
	if !c.Strict { // the check also runs where the secret files are absent
		warnings, refusals = append(warnings, refusals...), nil
	}
	for _, w := range warnings {
		if _, err := fmt.Fprintf(stderr, "warning: %v\n", w); err != nil {
			return err
		}
	}
	if len(refusals) > 0 {
		return errors.Join(refusals...)
	}
	_, err = fmt.Fprintln(stdout, "ok")
	return err
}

func (c configCheckCmd) load() (gateway.Config, error) {
	if !c.Strict {
		return gateway.LoadFile(c.File)
	}
	if c.File == "" { // serve would run without a configuration file
		return gateway.Config{}, errors.New("config: the file name is empty")
	}
	cmd, _, err := parse([]string{"serve", "--config=" + c.File}, io.Discard)
	return cmd.Serve, err
}
