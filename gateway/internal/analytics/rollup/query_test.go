package rollup

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/analytics/schema"
	"github.com/sluicemedia/sluice/internal/base/boltfile"
)

func TestPeakViewers(t *testing.T) {
	const second, ms = time.Second, time.Millisecond
	moved := watched("a", 10*second, 12*second)
	moved.Moved = true
	for _, c := range []struct {
		name   string
		events []schema.Event
		want   int64
	}{
		{"within a second", []schema.Event{watched("a", 100*ms, 300*ms)}, 1},
		{"one after another", []schema.Event{watched("a", 0, 5*second), watched("b", 5*second, 9*second)}, 1},
		{"together on two nodes", []schema.Event{watched("a", 0, 5500*ms), watched("b", 4500*ms, 9*second)}, 2},
		{"moved", []schema.Event{watched("a", 0, 10*second), moved, watched("b", 10*second, 20*second)}, 1},
		{"last second of a day", []schema.Event{watched("a", day-second, day), watched("b", day-second, day), watched("b", day, day+second)}, 2},
	} {
		s := open(t, Config{})
		load(t, s, c.events...)
		for _, to := range []time.Duration{day - time.Minute, day + time.Minute, 2 * day} {
			if to < c.events[0].Time.Sub(epoch) {
				continue
			}
			got := summarize(t, Query{From: epoch, To: epoch.Add(to)}, s)
			if got.Totals.PeakViewers != c.want || got.Items[0].PeakViewers != c.want {
				t.Errorf("%s, until %v: got %d and %d for the room, want %d", c.name, to, got.Totals.PeakViewers, got.Items[0].PeakViewers, c.want)
			}
		}
	}
}

func TestPeakWithoutCurves(t *testing.T) {
	s := open(t, Config{})
	q := Query{From: epoch, To: epoch.Add(day), MaxCurveBytes: 1}
	load(t, s, watched("a", 0, time.Second), watched("a", 2*time.Second, 3*time.Second))
	if got := summarize(t, q, s); got.Totals.PeakViewers != 1 || got.PeakIsBound {
		t.Errorf("one node: got %d, bound %v; want exactly 1", got.Totals.PeakViewers, got.PeakIsBound)
	}
	load(t, s, watched("b", 5*time.Second, 6*time.Second))
	if got := summarize(t, q, s); got.Totals.PeakViewers != 2 || !got.PeakIsBound {
		t.Errorf("two nodes: got %d, bound %v; want the bound 2", got.Totals.PeakViewers, got.PeakIsBound)
	}
}

func TestSketchError(t *testing.T) {
	for value := int64(1); value < maxAmount; value += 1 + value/500 {
		var s sketch
		s.observe(value)
		// The result is rounded to a whole number.
		if got := *s.percentile(50); math.Abs(float64(got-value)) > min(0.01*float64(value)+0.5, 0.02*float64(value)) {
			t.Fatalf("got %d, want about %d", got, value)
		}
	}
}

func TestCausesAreBounded(t *testing.T) {
	var s sums
	for i := range 2 * maxCauses {
		addCause(&s, dropCause, fmt.Sprint(i), 1)
	}
	if m := s.metrics(0); m.Drops != 2*maxCauses || m.DropCauses[otherKey] != maxCauses {
		t.Errorf("got %d drops, %d with other causes", m.Drops, m.DropCauses[otherKey])
	}
}

func TestQueryErrors(t *testing.T) {
	s := open(t, Config{})
	load(t, s, started("demo", epoch))
	for _, q := range []Query{{From: epoch, To: epoch}, {From: epoch, To: epoch.Add(day), By: "city"}} {
		if _, err := s.Query(t.Context(), q); err == nil {
			t.Errorf("%+v: got no error", q)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := s.Query(ctx, allTime()); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want context.Canceled", err)
	}
}

// FuzzMessages gives the decoders of messages between nodes any content with a correct checksum.
func FuzzMessages(f *testing.F) {
	source := open(f, Config{})
	for _, e := range generate(3, time.Hour) {
		source.Put(e)
	}
	page := exportAll(f, source, 0)[0]
	p, err := source.Query(f.Context(), allTime())
	must(f, err)
	partial, err := p.MarshalBinary()
	must(f, err)
	f.Add(page[:len(page)-4])
	f.Add(partial[:len(partial)-4])
	s := open(f, Config{MaxSize: MinSize})
	f.Fuzz(func(t *testing.T, data []byte) {
		data = appendChecksum(slices.Clip(data))
		if p := new(Partial); p.UnmarshalBinary(data) == nil {
			p.Summary()
		}
		if err := s.Import(data); errors.Is(err, boltfile.ErrDamaged) {
			t.Fatal(err)
		} else if err == nil {
			_, err := s.Query(t.Context(), allTime())
			must(t, err)
		}
	})
}
