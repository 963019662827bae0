package session

import (
	"context"
	"errors"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// newAdmittingTable returns a Table without sockets, which supports only Admit.
func newAdmittingTable() *Table {
	table := &Table{quit: make(chan struct{})}
	table.admission.init()
	return table
}

// After a few slow offers, a burst that takes almost 2 s still waits instead of being refused.
func TestAdmitLetsBurstWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := newAdmittingTable()
		answer := func(takes time.Duration) {
			release, err := table.Admit(t.Context(), RoleViewer)
			if err != nil {
				t.Errorf("got %v, want a slot", err)
				return
			}
			time.Sleep(takes)
			release()
		}
		for range 10 {
			answer(time.Second)
		}
		const rounds, takes = 20, 100 * time.Millisecond
		start := time.Now()
		var offers sync.WaitGroup
		for range rounds * 2 * runtime.GOMAXPROCS(0) {
			offers.Go(func() { answer(takes) })
		}
		offers.Wait()
		if got := time.Since(start); got != rounds*takes {
			t.Errorf("got %v for the burst, want %v with two offers per processor", got, rounds*takes)
		}
	})
}

func TestAdmitGivesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := newAdmittingTable()
		for range 2 * runtime.GOMAXPROCS(0) {
			if _, err := table.Admit(t.Context(), RoleViewer); err != nil {
				t.Fatal(err)
			}
		}
		refusedAfter := func(ctx context.Context, want time.Duration) {
			t.Helper()
			start := time.Now()
			if _, err := table.Admit(ctx, RolePublisher); !errors.Is(err, ErrTooMany) || time.Since(start) != want {
				t.Errorf("got %v after %v, want ErrTooMany after %v", err, time.Since(start), want)
			}
		}
		refusedAfter(t.Context(), 2*time.Second)
		ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
		defer cancel()
		refusedAfter(ctx, 300*time.Millisecond)
		time.AfterFunc(500*time.Millisecond, func() { close(table.quit) })
		refusedAfter(t.Context(), 500*time.Millisecond)
	})
}
