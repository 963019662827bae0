// Package testledger runs a memory ledger for the test of one component.
package testledger

import (
	"log/slog"
	"sync"
	"testing"

	"github.com/sluicemedia/sluice/internal/base/memory"
)

// Small is a node's memory limit in bytes at which its ledger holds 64 MiB.
const Small = 128 << 20

// Start runs the ledger of a node with a memory limit until the test ends.
func Start(t testing.TB, limit int64) *memory.Ledger {
	t.Helper()
	l := memory.New(memory.Config{
		Limits: func() memory.Limits { return memory.Limits{Total: limit, Process: limit} },
		Log:    slog.New(slog.DiscardHandler),
	})
	var running sync.WaitGroup
	running.Go(func() { l.Run(t.Context()) })
	t.Cleanup(running.Wait)
	return l
}

// capacity returns the bytes of heap that fill a ledger.
func capacity(l *memory.Ledger) int64 { return l.ProcessLimit() / 2 }

// MakeShort charges so much to a room that it has to shrink and is refused new work, but loses
// none. Closing the returned account ends the shortage.
func MakeShort(t testing.TB, l *memory.Ledger, room string) *memory.Account {
	t.Helper()
	a := l.OpenRoom(room, memory.Sessions)
	a.Set(capacity(l) / 100 * 81)
	t.Cleanup(a.Close)
	return a
}

// Fill charges more than the limit to a room, which then loses its work.
func Fill(t testing.TB, l *memory.Ledger, room string) *memory.Account {
	t.Helper()
	a := l.OpenRoom(room, memory.Sessions)
	a.Set(capacity(l) + 1)
	t.Cleanup(a.Close)
	return a
}
