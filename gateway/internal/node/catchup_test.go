package node

import (
	"context"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/internal/test/testwait"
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

// The caller that has waited longest starts the next round, and has the least time left.
func TestRoundOutlastsItsCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const roundTime, patience = 600 * time.Millisecond, time.Second
		distantLeader := func(ctx context.Context) error {
			select {
			case <-time.After(roundTime):
				return nil
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		const callers = 200
		r, served := newSyncRounds(), make(chan bool, callers)
		for range callers {
			go func() {
				ctx, cancel := context.WithTimeout(t.Context(), patience)
				defer cancel()
				served <- r.wait(ctx, distantLeader) == nil
			}()
			time.Sleep(23 * time.Millisecond)
		}
		got := 0
		for range callers {
			if <-served {
				got++
			}
		}
		if got < callers/2 { // those that arrive in the last 400 ms of a round have enough time
			t.Errorf("%d of %d callers caught up, want at least half", got, callers)
		}
		r.close()
	})
}
