//go:build long

package rollup

import (
	"fmt"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/analytics/schema"
)

func TestEqualsRecountWithManySeeds(t *testing.T) {
	for seed := range uint64(12) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { checkRecount(t, 10*seed, 600, 100) })
	}
}

func TestRoomsAndItemsAreBounded(t *testing.T) {
	const days, perDay = 3, maxRooms + 500
	s := open(t, Config{})
	load(t, s, watched("a", 0, time.Minute))
	for d := range days {
		var events []schema.Event
		for i := range perDay {
			events = append(events, started(fmt.Sprint(d, "-", i), epoch.Add(time.Duration(d)*day)))
		}
		load(t, s, events...)
	}
	got := summarize(t, Query{From: epoch.Add(day), To: epoch.Add(2 * day)}, s)
	if other := got.Items[0]; len(got.Items) != maxRooms+1 || other.Key != otherKey || other.ViewerSessions != 500 || got.Truncated {
		t.Errorf("one day: got %d items, first %+v, truncated %v", len(got.Items), other, got.Truncated)
	}
	got = summarize(t, allTime(), s)
	if len(got.Items) != MaxItems || !got.Truncated || got.Items[0].Key != "demo" || got.Totals.ViewerSessions != days*perDay {
		t.Errorf("all: got %d items, first %q, truncated %v, %d sessions", len(got.Items), got.Items[0].Key, got.Truncated, got.Totals.ViewerSessions)
	}
}

// TestSmallFileUnderSteadyLoad commits as a running node does, with far more data than fits.
func TestSmallFileUnderSteadyLoad(t *testing.T) {
	s := open(t, Config{MaxSize: MinSize, OnDrop: func(n int) { t.Errorf("dropped %d events", n) }})
	events := generate(20_000, 10*day)
	for i, e := range events {
		s.Put(e)
		if i%50 == 0 {
			must(t, s.Flush())
		}
		if i%1000 == 0 && s.Stats().Size > MinSize {
			t.Fatalf("got a file of %d bytes, want at most %d", s.Stats().Size, MinSize)
		}
	}
	must(t, s.Flush())
	q := Query{From: epoch.Add(9 * day), To: epoch.Add(10 * day)}
	checkSummary(t, q, summarize(t, q, s), events)
}

func TestSizeLimitDeletesOldestDays(t *testing.T) {
	const days = 300
	s := open(t, Config{MaxSize: MinSize, Now: clockAt(epoch.Add(days * day))})
	loadLargeRows(t, s, days, day)
	items := summarize(t, Query{From: epoch, To: epoch.Add(days * day), By: ByDay}, s).Items
	if len(items) < 50 || len(items) == days {
		t.Fatalf("got %d of %d days, want some deleted", len(items), days)
	}
	if want := epoch.Add(time.Duration(days-len(items)) * day).Format(time.RFC3339); items[0].Key != want {
		t.Errorf("got %s first, want %s", items[0].Key, want)
	}
}
