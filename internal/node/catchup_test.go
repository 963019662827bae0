package node

import (
	"log/slog"
	"sync"
	"testing"

	"github.com/sluicemedia/sluice/internal/testwait"
)

// Callers that arrive during a round cannot use its result, but need only one more.
func TestCatchUpSharesRounds(t *testing.T) {
	n, err := Open(t.Context(), Config{ID: "n1", Dir: t.TempDir(), Listen: "127.0.0.1:0", Expect: 1, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	testwait.Eventually(t, "the node has started", n.Started)

	n.rounds.turn <- struct{}{}
	round := n.rounds.started.Add(1)
	const callers = 100
	var running sync.WaitGroup
	for range callers {
		running.Go(func() {
			if err := n.CatchUp(t.Context()); err != nil {
				t.Error(err)
			}
		})
	}
	testwait.Eventually(t, "all callers wait", func() bool { return n.CatchingUp() == callers })
	n.rounds.succeeded = round
	<-n.rounds.turn
	running.Wait()
	if got := n.rounds.started.Load() - round; got != 1 {
		t.Errorf("got %d more rounds, want 1", got)
	}
}
