package scavenger

import (
	"os"
	"runtime/debug"
	"testing"
)

func TestHeadroom(t *testing.T) { // not parallel: the setting is process-wide
	defer debug.SetGCPercent(debug.SetGCPercent(defaultPercent))
	media := heapStats{live: 200 << 20, scannable: 20 << 20}
	check := func(r *headroom, when string, h heapStats, want uint64) {
		t.Helper()
		r.update(h)
		if got := readHeap().percent; got != want {
			t.Errorf("%s: got a growth of %d %%, want %d", when, got, want)
		}
	}
	t.Setenv("GOGC", "100")
	check(newHeadroom(), "GOGC is set", media, 100)
	if err := os.Unsetenv("GOGC"); err != nil {
		t.Fatal(err)
	}
	r := newHeadroom()
	check(r, "a small heap", heapStats{live: 20 << 20, scannable: 2 << 20}, 100)
	check(r, "a heap of media", media, 50)
	check(r, "a heap of stored streams", heapStats{live: 200 << 20, scannable: 55 << 20}, 50)
	check(r, "a heap of sessions", heapStats{live: 200 << 20, scannable: 120 << 20}, 100)
	debug.SetGCPercent(400)
	check(r, "the program has chosen", media, 400)
}
