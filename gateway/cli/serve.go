package cli

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"sync"
	"syscall"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/internal/base/env"
	"github.com/sluicemedia/sluice/internal/base/systemd"
)

// serve runs a node until ctx is done. On a reload, it parses args again.
func serve(ctx context.Context, cfg gateway.Config, args []string, openAPI []byte, stdout, stderr io.Writer) error {
	// Until it is handled, SIGHUP ends the process, and opening the node can take seconds.
	hangup := make(chan os.Signal, 1) // pending signals coalesce into one reload
	signal.Notify(hangup, syscall.SIGHUP)
	defer signal.Stop(hangup)
	level := new(slog.LevelVar)
	setLevel(level, cfg.LogLevel)
	log := newLogger(stderr, cfg.LogFormat, level)
	warnUnknownEnvVars(log)
	if err := checkRestored(&cfg, log); err != nil {
		return err
	}
	cfg.OpenAPI = openAPI
	sockets := systemd.Inherit(log)
	if sockets != nil {
		cfg.Env = &env.Env{Sockets: sockets}
	}
	g, err := gateway.New(cfg, log) //nolint:contextcheck // the released signature has no context
	if err != nil {
		return cfg.Explain(err)
	}
	sockets.Settle(g.ClusterAddress() == "") // in a cluster, a closed port sends clients to the other nodes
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
	ctx, cancel := context.WithCancel(ctx)
	var notifier sync.WaitGroup
	defer notifier.Wait()
	defer cancel()
	notifier.Go(func() { notifySystemd(ctx, g.Ready(), log) })
	return g.Run(ctx)
}
