package gateway_test

import (
	"context"
	"log/slog"
	"os"
	"os/signal"

	"github.com/sluicemedia/sluice/gateway"
)

// This example runs a node inside another program, until that is interrupted.
func Example() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()

	cfg, err := gateway.DefaultConfig()
	if err != nil {
		slog.Error("cannot read the default settings", "error", err)
		return
	}
	cfg.Data = "/var/lib/myapp/sluice"
	cfg.AuthTokenFile = "/etc/myapp/keys.txt"

	node, err := gateway.New(cfg, slog.Default())
	if err != nil {
		slog.Error("cannot start the node", "error", err)
		return
	}
	if err := node.Run(ctx); err != nil {
		slog.Error("the node failed", "error", err)
	}
}
