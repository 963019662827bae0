package rollup

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"path/filepath"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/analytics/analyticstest"
	"github.com/sluicemedia/sluice/gateway/internal/analytics/schema"
)

const day = 24 * time.Hour

var (
	epoch     = time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)
	groupings = []Grouping{ByRoom, ByNode, ByRegion, ByCountry, ByClient, ByDevice, ByProtocol, ByMinute, ByHour, ByDay}
)

func clockAt(t time.Time) func() time.Time { return func() time.Time { return t } }

// open opens a store that does not sync, by default in a new file and three days after epoch.
func open(t testing.TB, cfg Config) *Store {
	t.Helper()
	if cfg.Path == "" {
		cfg.Path = filepath.Join(t.TempDir(), "analytics.db")
	}
	if cfg.Now == nil {
		cfg.Now = clockAt(epoch.Add(3 * day))
	}
	s, err := Open(cfg)
	must(t, err)
	s.file.db.NoSync, s.file.db.NoGrowSync = true, true
	t.Cleanup(func() { s.Close() })
	return s
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// summarize merges the stores' results, after sending each through JSON.
func summarize(t testing.TB, q Query, stores ...*Store) Summary {
	t.Helper()
	var merged *Partial
	for _, s := range stores {
		p, err := s.Query(t.Context(), q)
		must(t, err)
		message, err := json.Marshal(p)
		must(t, err)
		received := new(Partial)
		must(t, json.Unmarshal(message, received))
		if merged == nil {
			merged = received
		} else {
			must(t, merged.Merge(received))
		}
	}
	return merged.Summary()
}

func eventStart(e *schema.Event) time.Time {
	if e.Type == schema.SessionUsage {
		return e.Time.Add(-time.Duration(e.DurationMS) * time.Millisecond)
	}
	return e.Time
}

func eventKey(e *schema.Event, by Grouping) string {
	if length := by.interval(); length > 0 {
		return eventStart(e).Truncate(time.Duration(length) * time.Minute).Format(time.RFC3339)
	}
	return map[Grouping]string{
		ByRoom: e.Room, ByNode: e.Node, ByRegion: e.Region, ByCountry: e.Country, ByClient: e.Client, ByDevice: e.Device, ByProtocol: e.Protocol,
	}[cmp.Or(by, ByRoom)]
}

// recount computes exact metrics straight from their definitions.
func recount(events []*schema.Event) Metrics {
	m := Metrics{DropCauses: map[string]int64{}, TroubleCauses: map[string]int64{}, LayerCauses: map[string]int64{}}
	var watched, published, played, frozen int64
	var starts []int64
	viewers := map[int64]int64{} // by Unix second
	for _, e := range events {
		isViewer := e.Role == schema.Viewer
		switch {
		case e.Type == schema.SessionStarted && !e.Moved && isViewer:
			m.ViewerSessions++
		case e.Type == schema.SessionStarted && !e.Moved:
			m.PublisherSessions++
		case e.Type == schema.SessionUsage && isViewer:
			watched, played, frozen = watched+e.DurationMS, played+e.PlayedMS, frozen+e.FreezeMS
			m.BytesSent, m.Freezes, m.PeakViewers = m.BytesSent+e.Bytes, m.Freezes+e.Freezes, max(m.PeakViewers, 1)
			if e.FirstFrameMS > 0 {
				starts = append(starts, e.FirstFrameMS)
			}
			from, to := eventStart(e).UnixMilli(), e.Time.UnixMilli()
			for second := from / 1000; second*1000 < to && !e.Moved; second++ {
				if second*1000 >= from {
					viewers[second]++
				}
			}
		case e.Type == schema.SessionUsage:
			published, m.BytesReceived = published+e.DurationMS, m.BytesReceived+e.Bytes
		case e.Type == schema.SessionSummary && e.Dropped && !e.Moved:
			m.Drops++
			m.DropCauses[e.Cause]++
		case e.Type == schema.LayerChanged:
			m.LayerChanges++
			m.LayerCauses[e.Cause]++
		case e.Type == schema.QualityChanged && e.After != "ok":
			m.TroubleCauses[e.Cause]++
		}
	}
	for _, n := range viewers {
		m.PeakViewers = max(m.PeakViewers, n)
	}
	m.MinutesWatched, m.MinutesPublished = float64(watched)/60000, float64(published)/60000
	if played > 0 {
		m.FreezeRatio = new(float64(frozen) / float64(played))
	}
	if n := len(starts); n > 0 {
		slices.Sort(starts)
		rank := func(percent int) *int64 { return &starts[(n*percent+99)/100-1] }
		m.StartMS = Percentiles{int64(n), rank(50), rank(95), rank(99)}
	}
	return m
}

func checkMetrics(t *testing.T, name string, got, want Metrics) {
	t.Helper()
	for _, pair := range [][2]**int64{{&got.StartMS.P50, &want.StartMS.P50}, {&got.StartMS.P95, &want.StartMS.P95}, {&got.StartMS.P99, &want.StartMS.P99}} {
		if g, w := *pair[0], *pair[1]; g != nil && w != nil && math.Abs(float64(*g-*w)) <= 0.02*float64(*w) {
			*pair[0] = w
		}
	}
	if !reflect.DeepEqual(got, want) {
		g, _ := json.Marshal(got)
		w, _ := json.Marshal(want)
		t.Fatalf("%s:\ngot  %s\nwant %s", name, g, w)
	}
}

// checkSummary compares a summary with a recount of the range that it reports.
func checkSummary(t *testing.T, q Query, got Summary, events []schema.Event) {
	t.Helper()
	name := fmt.Sprintf("%v to %v, room %q, by %s", q.From, q.To, q.Room, q.By)
	if got.From.After(q.From) || got.To.Before(q.To) || got.Truncated || got.PeakIsBound {
		t.Fatalf("%s: got %v to %v, truncated %v, bound %v", name, got.From, got.To, got.Truncated, got.PeakIsBound)
	}
	by := q.By
	if got.Resolution == "day" && by.interval() > 0 {
		by = ByDay
	}
	var all []*schema.Event
	groups := map[string][]*schema.Event{}
	for i := range events {
		e := &events[i]
		if at := eventStart(e); !at.Before(got.From) && at.Before(got.To) && (q.Room == "" || e.Room == q.Room) && (q.Allow == nil || q.Allow(e.Room)) {
			key := eventKey(e, by)
			all, groups[key] = append(all, e), append(groups[key], e)
		}
	}
	checkMetrics(t, name+", totals", got.Totals, recount(all))
	for _, item := range got.Items {
		checkMetrics(t, name+", item "+item.Key, item.Metrics, recount(groups[item.Key]))
		delete(groups, item.Key)
	}
	for key, rest := range groups {
		checkMetrics(t, name+", missing item "+key, recount(nil), recount(rest))
	}
}

// checkRecount runs random queries on three stores that got their events in different ways.
func checkRecount(t *testing.T, seed uint64, sessions, queries int) {
	t.Helper()
	// Sessions crowd around two midnights, so that they overlap and cross days.
	var events []schema.Event
	for i := range 2 {
		events = slices.AppendSeq(events, analyticstest.Events(analyticstest.Config{
			Seed: seed + uint64(i), Start: epoch.Add(time.Duration(i+1)*day - 10*time.Minute), Duration: 20 * time.Minute, Sessions: sessions / 2, Rooms: 5,
		}))
	}
	random := rand.New(rand.NewPCG(seed, 1))
	random.Shuffle(len(events), func(i, j int) { events[i], events[j] = events[j], events[i] })
	cfg := Config{KeepMinutes: 36 * time.Hour} // the first midnight has only days
	stores := []*Store{open(t, cfg), open(t, cfg), open(t, cfg)}
	for i, e := range events {
		s := stores[e.Node[len(e.Node)-1]-'1']
		s.Put(e)
		if random.IntN(len(events)/20) == 0 {
			must(t, s.Flush())
			if s == stores[0] || s == stores[1] && i < len(events)/2 {
				must(t, s.Checkpoint())
			}
		}
	}
	for _, s := range stores {
		must(t, s.Flush())
	}
	must(t, stores[0].Checkpoint())
	instant := func() time.Time {
		return epoch.Add(time.Duration(random.IntN(4))*day + time.Duration(random.IntN(1200)-600)*time.Second)
	}
	for i := range queries {
		ends := []time.Time{instant(), instant()}
		slices.SortFunc(ends, time.Time.Compare)
		q := Query{From: ends[0], To: ends[1].Add(time.Second), By: groupings[i%len(groupings)]}
		switch random.IntN(4) {
		case 0:
			q.Room = fmt.Sprint("room-", 1+random.IntN(5))
		case 1:
			q.Allow = func(room string) bool { return room != "room-2" }
		}
		got := summarize(t, q, stores...)
		if q.From.After(epoch.Add(36*time.Hour)) && (got.Resolution != "minute" || got.To.Sub(got.From) >= q.To.Sub(q.From)+2*time.Minute) {
			t.Fatalf("%v to %v: got %v to %v by %s, want whole minutes", q.From, q.To, got.From, got.To, got.Resolution)
		}
		checkSummary(t, q, got, events)
		if q.By.interval() > 0 { // a chart must cover the same range as the table beside it
			if table := summarize(t, Query{From: q.From, To: q.To}, stores...); !table.From.Equal(got.From) || !table.To.Equal(got.To) {
				t.Fatalf("got %v to %v by %s, but %v to %v by room", got.From, got.To, q.By, table.From, table.To)
			}
		}
	}
}

func TestEqualsRecount(t *testing.T) { checkRecount(t, 1, 80, 30) }
