package noderpc

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// Logs and webhook events are limited by their size without HTML escapes. With them, a moved
// log could exceed maxRequest, and a peer would store six times as much.
func TestCallDoesNotEscapeMarkup(t *testing.T) {
	log, received := slog.New(slog.DiscardHandler), make(chan int, 1)
	start := func(cfg node.Config) (*node.Node, *RPC) {
		cfg.Dir, cfg.Listen, cfg.Log = t.TempDir(), "127.0.0.1:0", log
		n, err := node.Open(t.Context(), cfg)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { n.Close() })
		rpc := New(n, log)
		Handle(rpc, "/node/test", func(_ context.Context, text json.RawMessage) error {
			received <- len(text)
			return nil
		})
		n.Attach(rpc.Handler(http.NotFoundHandler(), "http://"+cfg.ID))
		n.SetAccepting(true)
		testwait.Eventually(t, cfg.ID+" joins", n.Started)
		return n, rpc
	}
	first, rpc := start(node.Config{ID: "a", Expect: 1})
	start(node.Config{ID: "b", Join: []string{first.ClusterAddress()}})
	testwait.Eventually(t, "the peer is up", func() bool { return len(first.Peers()) == 1 })

	text := json.RawMessage(`"` + strings.Repeat("<", maxRequest/5) + `"`)
	if err := rpc.Call(t.Context(), "b", "/node/test", text); err != nil {
		t.Fatal(err)
	}
	if got := <-received; got != len(text) {
		t.Errorf("got %d bytes, want %d", got, len(text))
	}
}
