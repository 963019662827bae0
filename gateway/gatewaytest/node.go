// Package gatewaytest provides nodes, clusters, clients and emulated networks for
// tests.
package gatewaytest

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/test/inspect"
	"github.com/sluicemedia/sluice/internal/base/hlsjs"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testlog"
)

// Node is a node that runs in this process.
type Node struct {
	*gateway.Gateway
	// Client is an HTTP client whose idle connections are closed when the node stops.
	Client *http.Client

	stop    context.CancelFunc
	stopped chan struct{} // closed when Run has returned
	err     error         // of Run; read after stopped
}

// Start runs a node on free ports of 127.0.0.1 until the test ends. Options
// change its configuration before the start.
func Start(tb testing.TB, options ...func(*gateway.Config)) *Node {
	tb.Helper()
	return StartOn(tb, "127.0.0.1", options...)
}

// StartOn is Start on another address of this machine.
func StartOn(tb testing.TB, host string, options ...func(*gateway.Config)) *Node {
	tb.Helper()
	cfg, err := defaultConfig()
	cfg.Interfaces = slices.Clone(cfg.Interfaces)
	if err != nil {
		tb.Fatal(err)
	}
	cfg.HTTP, cfg.Media, cfg.TURN, cfg.Admin = net.JoinHostPort(host, "0"), net.JoinHostPort(host, "0"), ":0", "127.0.0.1:0"
	cfg.Data, cfg.Open = tb.TempDir(), true
	cfg.OpenAPI = OpenAPI(tb)
	for _, o := range options {
		o(&cfg)
	}
	return Run(tb, cfg, slog.New(slog.NewTextHandler(testlog.Output(tb), &slog.HandlerOptions{Level: slog.LevelDebug})))
}

// Run runs a node with the given configuration and logger. The prepare functions are
// called before the node starts.
func Run(tb testing.TB, cfg gateway.Config, log *slog.Logger, prepare ...func(*gateway.Gateway)) *Node {
	tb.Helper()
	if cfg.Env == nil {
		cfg.Env = sim.NodeEnv(tb)
	}
	if cfg.HLSJSURL == hlsjs.DefaultURL { // a test must not reach the public CDN
		cfg.HLSJSURL = "off"
	}
	if cfg.Env.IsSimulated() { // a child process does not run in virtual time
		cfg.FFmpeg, cfg.RecordFFmpeg = "off", "off"
	}
	g, err := inspect.NewGateway(tb, cfg, log)
	if err != nil {
		tb.Fatal(err)
	}
	for _, p := range prepare {
		p(g)
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(tb.Context()))
	n := &Node{
		Gateway: g,
		Client:  &http.Client{Transport: sim.Transport(tb)},
		stop:    cancel,
		stopped: make(chan struct{}),
	}
	go func() { // Stop waits
		defer close(n.stopped)
		n.err = g.Run(ctx)
	}()
	tb.Cleanup(func() {
		if err := n.Stop(); err != nil {
			tb.Errorf("the node ended with %v", err)
		}
	})
	return n
}

// Stop stops the node as SIGTERM does, and returns the error of Gateway.Run.
func (n *Node) Stop() error {
	n.Client.CloseIdleConnections()
	n.stop()
	<-n.stopped
	return n.err
}

// OpenAPI returns the repository's openapi.yaml.
func OpenAPI(tb testing.TB) []byte {
	tb.Helper()
	dir, err := os.Getwd()
	if err != nil {
		tb.Fatal(err)
	}
	for {
		text, err := os.ReadFile(filepath.Join(dir, "openapi.yaml"))
		if err == nil {
			return text
		}
		parent := filepath.Dir(dir)
		if parent == dir {
			tb.Fatalf("openapi.yaml is not above the working directory: %v", err)
		}
		dir = parent
	}
}

// Waiting returns the settings of a room that viewers may join before a publisher.
func Waiting() sfu.Settings { return sfu.Settings{Wait: true} }

// defaultConfig parses the defaults once for all nodes.
var defaultConfig = sync.OnceValues(gateway.DefaultConfig)
