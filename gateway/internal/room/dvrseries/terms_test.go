package dvrseries

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// second returns a time for the tests of Terms, and the zero time for 0.
func second(n int) time.Time {
	if n == 0 {
		return time.Time{}
	}
	return time.Unix(1_900_000_000+int64(n), 0)
}

func TestTerms(t *testing.T) {
	const written, keep = 1000, 600 // of the chunk
	change := func(at, from, to int) KeepChange { return KeepChange{At: second(at), From: from, To: to} }
	takenBack := func(spared int) KeepChange {
		return KeepChange{At: second(500), From: keep, To: 60, Original: second(2000), Spared: second(spared)}
	}
	for rule, c := range map[string]struct {
		changes                []KeepChange
		now                    int
		ordered, expired, keep int
	}{
		"without a change, the chunk's keep applies":          {nil, 3000, 0, 0, keep},
		"a change does not apply to later video":              {[]KeepChange{change(written, 900, 60)}, 3000, 0, 0, keep},
		"a lower keep is an order":                            {[]KeepChange{change(2000, keep, 60)}, 3000, 1940, 0, 60},
		"a lower keep does not lengthen that of the chunk":    {[]KeepChange{change(2000, 1000, 900)}, 3000, 1100, 0, keep},
		"an order in the future reaches only the present":     {[]KeepChange{change(5000, keep, 60)}, 3000, 2940, 0, 60},
		"a raise brings nothing back that had expired":        {[]KeepChange{change(2000, keep, 900)}, 3000, 0, 1400, 900},
		"a raise does not undo an order":                      {[]KeepChange{change(2000, keep, 60), change(2010, 60, 900)}, 3000, 1940, 1950, 900},
		"a raise from a restored value hides nothing":         {[]KeepChange{change(2000, 60, 900)}, 3000, 0, 0, 900},
		"a raise does not shorten the chunk's keep":           {[]KeepChange{change(2000, 60, 120)}, 3000, 0, 0, keep},
		"a recovered raise only protects":                     {[]KeepChange{change(2000, 0, 900)}, 3000, 0, 0, 900},
		"a raise in the future only protects":                 {[]KeepChange{change(5000, keep, 900)}, 3000, 0, 0, 900},
		"an order that was taken back spares later video":     {[]KeepChange{takenBack(900)}, 1500, 0, 0, keep},
		"it holds again when the clock has skipped its date":  {[]KeepChange{takenBack(900)}, 3000, 1940, 0, 60},
		"but not for the time that the clock has run through": {[]KeepChange{takenBack(1100)}, 3000, 0, 0, keep},
	} {
		got := Record{Keeps: c.changes}.Terms(second(written), keep, second(c.now))
		if want := (Terms{second(c.ordered), second(c.expired), c.keep}); got != want {
			t.Errorf("%s: got %+v, want %+v", rule, got, want)
		}
	}
}

func TestRaiseDeletesNoMoreAndUndoesNoOrder(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	for range 2000 {
		var r Record
		from, written, now := second(1+random.IntN(1000)), 1+random.IntN(1000), 1000
		for range random.IntN(6) {
			now += random.IntN(500)
			r.Keeps = append(r.Keeps, KeepChange{At: second(now), From: 1 + random.IntN(1000), To: 1 + random.IntN(1000)})
		}
		now += random.IntN(500)
		old := 1 + random.IntN(1000)
		raised := Record{Keeps: append(slices.Clone(r.Keeps), KeepChange{At: second(now), From: old, To: old + 1 + random.IntN(1000)})}
		before, after := r.Terms(from, written, second(now)), raised.Terms(from, written, second(now))
		hadExpired := later(before.Expired, second(now-max(before.Keep, old)))
		if after.Ordered != before.Ordered || after.Keep < before.Keep || after.Expired.After(hadExpired) || after.Expired.Before(before.Expired) {
			t.Fatalf("got %+v after the last of %+v, and %+v before it", after, raised.Keeps, before)
		}
	}
}
