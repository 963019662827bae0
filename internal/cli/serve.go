package cli

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"syscall"

	"github.com/sluicemedia/sluice/gateway"
)

// serve runs a node until ctx is done. On a reload, it parses args again.
func serve(ctx context.Context, cfg gateway.Config, args []string, openAPI []byte, stdout, stderr io.Writer) error {
	level := new(slog.LevelVar)
	setLevel(level, cfg.LogLevel)
	log := newLogger(stderr, cfg.LogFormat, level)
	warnUnknownEnvVars(log)
	cfg.OpenAPI = openAPI
	g, err := gateway.New(cfg, log) //nolint:contextcheck // the released signature has no context
	if err != nil {
		return cfg.Explain(err)
	}
	hangup := make(chan os.Signal, 1) // pending signals coalesce into one reload
	signal.Notify(hangup, syscall.SIGHUP)
	defer signal.Stop(hangup)
	g.ReloadOn(func() (gateway.Config, error) {
		cmd, _, err := parse(args, io.Discard)
		if err == nil {
			setLevel(level, cmd.Serve.LogLevel)
			err = cmd.Serve.Explain(cmd.Serve.Check())
		}
		cmd.Serve.OpenAPI = openAPI
		return cmd.Serve, err
	}, hangup)
	if err := g.Announce(stdout); err != nil {
		return errors.Join(err, g.Close()) //nolint:contextcheck // likewise
	}
	return g.Run(ctx)
}
