// Command sluice is a WebRTC media gateway: WHIP in, WHEP out.
package main

import (
	"context"
	_ "embed"
	"os"
	"os/signal"
	"syscall"

	"github.com/sluicemedia/sluice/gateway/cli"
)

//go:embed openapi.yaml
var openAPI []byte

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	// The first signal starts a graceful shutdown and restores the default
	// handler, so a second signal kills the process.
	context.AfterFunc(ctx, stop)
	os.Exit(cli.Run(ctx, os.Args[1:], openAPI, os.Stdout, os.Stderr))
}
