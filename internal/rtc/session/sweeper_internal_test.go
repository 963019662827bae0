package session

import (
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"strconv"
	"testing"
	"time"
)

// countVisits runs one full sweep of w and returns how often each session was visited.
func countVisits(w *wheel, between func()) map[*Session]int {
	taken := map[*Session]int{}
	for range w.slots {
		slot := w.advance()
		var batch [4]*Session
		for from := len(w.slots[slot]); from > 0; {
			var n int
			n, from = w.nextBatch(slot, from, batch[:])
			for _, s := range batch[:n] {
				taken[s]++
			}
			between()
		}
	}
	return taken
}

func TestWheel(t *testing.T) {
	w := newWheel(time.Second)
	if len(w.slots) != 50 || w.step != 20*time.Millisecond {
		t.Fatalf("got %d slots, %v apart, want 50 and 20ms", len(w.slots), w.step)
	}
	if narrow := newWheel(5 * time.Millisecond); len(narrow.slots) != 1 || narrow.step != 5*time.Millisecond {
		t.Errorf("got %d slots, %v apart, want one of the whole time", len(narrow.slots), narrow.step)
	}
	var all []*Session
	enter := func() {
		s := &Session{}
		w.add(s)
		all = append(all, s)
	}
	for range 1000 {
		enter()
	}
	for i, slot := range w.slots {
		if want := min(max(1000-i*sweepBatch, 0), sweepBatch); len(slot) != want {
			t.Errorf("slot %d has %d sessions, want %d", i, len(slot), want)
		}
	}
	random := rand.New(rand.NewPCG(1, 2))
	leave := func() {
		i := random.IntN(len(all))
		w.remove(all[i])
		all[i] = all[len(all)-1]
		all = all[:len(all)-1]
	}
	for range 300 {
		leave()
	}
	for range 200 {
		enter()
	}
	taken := countVisits(&w, func() {})
	if len(taken) != 900 {
		t.Errorf("got %d sessions visited, want 900", len(taken))
	}
	for _, s := range all {
		if taken[s] != 1 {
			t.Fatalf("got %d visits of a session, want 1", taken[s])
		}
	}
	// Removing sessions during a sweep does not skip the remaining ones.
	taken = countVisits(&w, func() { leave(); leave() })
	for _, s := range all {
		if taken[s] == 0 {
			t.Fatal("a session was skipped")
		}
	}
	for len(all) > 0 {
		leave()
	}
	if taken := countVisits(&w, func() {}); len(taken) != 0 {
		t.Errorf("got %d sessions in an empty wheel", len(taken))
	}
}

// Ended sessions expire after a minute, oldest first and in batches.
func TestExpireEnded(t *testing.T) {
	table, err := NewTable(Config{Node: "n1", Media: netip.MustParseAddrPort("127.0.0.1:0")}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := table.Close(); err != nil {
			t.Error(err)
		}
	})
	now := time.Now()
	left := func() int {
		table.mu.Lock()
		defer table.mu.Unlock()
		if len(table.order) != len(table.ended) {
			t.Fatalf("got %d IDs in order and %d in ended, want equal numbers", len(table.order), len(table.ended))
		}
		return len(table.ended)
	}
	table.mu.Lock()
	for i := range 2*expireBatch + 1 {
		id := strconv.Itoa(i)
		table.ended[id] = endedSession{at: now.Add(time.Duration(i))}
		table.order = append(table.order, id)
	}
	table.mu.Unlock()
	for _, c := range []struct {
		after time.Duration
		want  int
	}{
		{0, 2*expireBatch + 1},
		{endedRetention + 9, 2*expireBatch + 1 - 10},
		{2 * endedRetention, expireBatch + 1 - 10},
		{2 * endedRetention, 0},
		{2 * endedRetention, 0},
	} {
		table.expireEnded(now.Add(c.after))
		if got := left(); got != c.want {
			t.Errorf("got %d left after %v, want %d", got, c.after, c.want)
		}
	}
}

func TestWheelSpreadsManySessions(t *testing.T) {
	w := newWheel(time.Second)
	for range 5000 {
		w.add(&Session{})
	}
	for i, slot := range w.slots {
		if len(slot) != 100 {
			t.Errorf("slot %d has %d sessions, want 100", i, len(slot))
		}
	}
}

// The sweeper wakes only for slots with sessions and for ended sessions that expire.
func TestNextSweep(t *testing.T) {
	table := &Table{wheel: newWheel(time.Second), ended: map[string]endedSession{}}
	now := time.Now()
	expect := func(when string, want time.Duration) {
		t.Helper()
		if got := table.nextSweep(now).Sub(now); got != want {
			t.Errorf("%s: got %v, want %v", when, got, want)
		}
	}
	if got := table.nextSweep(now); !got.IsZero() {
		t.Errorf("without sessions: got %v, want the zero time", got)
	}
	table.ended["a"], table.order = endedSession{at: now}, []string{"a"}
	expect("an ended session", endedRetention)
	for range sweepBatch {
		table.wheel.add(&Session{})
	}
	if len(table.wheel.wake) == 0 {
		t.Error("the first session did not wake the sweeper")
	}
	table.wheel.advance()
	expect("one batch", time.Second)
	table.wheel.add(&Session{})
	expect("a second batch", slotTime)
	table.wheel.advance()
	table.ended["a"] = endedSession{at: now.Add(-2 * endedRetention)}
	expect("an overdue expiry", slotTime)
}
