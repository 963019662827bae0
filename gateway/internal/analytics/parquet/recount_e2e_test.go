//go:build e2e

package parquet

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/analytics/analyticstest"
	"github.com/sluicemedia/sluice/gateway/internal/analytics/rollup"
	"github.com/sluicemedia/sluice/gateway/internal/analytics/schema"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// node has the two sinks of one node.
type node struct {
	rollups  *rollup.Store
	exporter *Exporter
	pending  []schema.Event
}

// flush passes the pending events to both sinks and waits for them, since a month arrives
// faster than their queues allow.
func (n *node) flush(t *testing.T) {
	t.Helper()
	for _, e := range n.pending {
		n.exporter.Put(e)
	}
	must(t, errors.Join(n.rollups.Load(slices.Values(n.pending)), n.exporter.Flush(t.Context())))
	n.pending = n.pending[:0]
}

// month is a generated month in the sinks of several nodes.
type month struct {
	start, end  time.Time
	store       string
	nodes       map[string]*node
	events      int
	busiestRoom string
}

func generateMonth(t *testing.T) *month {
	t.Helper()
	cfg := analyticstest.Month()
	cfg.Sessions = testwait.Size(2000, cfg.Sessions)
	cfg.Rooms = testwait.Size(20, cfg.Rooms)
	m := &month{start: cfg.Start, end: cfg.Start.Add(cfg.Duration), store: newConfig(t).Store, nodes: map[string]*node{}}
	rooms := map[string]int{}
	for e := range analyticstest.Events(cfg) {
		n := m.nodes[e.Node]
		if n == nil {
			data := t.TempDir()
			rollups, err := rollup.Open(rollup.Config{Path: filepath.Join(data, "analytics.db"), Now: func() time.Time { return m.end }})
			must(t, err)
			n = &node{rollups: rollups, exporter: open(t, Config{Store: m.store, Outbox: filepath.Join(data, "outbox")})}
			t.Cleanup(func() { must(t, errors.Join(n.rollups.Close(), n.exporter.Close())) })
			m.nodes[e.Node] = n
		}
		n.pending = append(n.pending, e)
		if len(n.pending) == 20_000 {
			n.flush(t)
		}
		m.events++
		rooms[e.Room]++
		if e.Room != "" && (m.busiestRoom == "" || rooms[e.Room] > rooms[m.busiestRoom]) {
			m.busiestRoom = e.Room
		}
	}
	for _, n := range m.nodes {
		n.flush(t)
	}
	t.Logf("%d sessions and %d events on %d nodes", cfg.Sessions, m.events, len(m.nodes))
	return m
}

// summary merges the roll-ups of all nodes.
func (m *month) summary(t *testing.T, q rollup.Query) rollup.Summary {
	t.Helper()
	var all *rollup.Partial
	for _, name := range slices.Sorted(maps.Keys(m.nodes)) {
		p, err := m.nodes[name].rollups.Query(t.Context(), q)
		must(t, err)
		if all == nil {
			all = p
			continue
		}
		must(t, all.Merge(p))
	}
	return all.Summary()
}

// queries returns every grouping, for all rooms and for one.
func (m *month) queries() (list []rollup.Query) {
	// Minutes are kept for a few days. This range has whole days and parts of two others.
	from, to := m.end.Add(-100*time.Hour-17*time.Minute), m.end.Add(-5*time.Hour-41*time.Minute)
	for _, room := range []string{"", m.busiestRoom} {
		for _, by := range []rollup.Grouping{
			rollup.ByRoom, rollup.ByNode, rollup.ByRegion, rollup.ByCountry, rollup.ByClient, rollup.ByDevice, rollup.ByProtocol, rollup.ByDay,
		} {
			list = append(list, rollup.Query{From: m.start, To: m.end, Room: room, By: by})
		}
		for _, by := range []rollup.Grouping{rollup.ByMinute, rollup.ByHour, rollup.ByCountry} {
			list = append(list, rollup.Query{From: from, To: to, Room: room, By: by})
		}
	}
	return list
}

// recount returns the items that DuckDB computes for each query. For a query without a
// grouping, that is one item with the totals.
func (m *month) recount(t *testing.T, queries []rollup.Query) map[string][]rollup.Item {
	t.Helper()
	template, err := os.ReadFile("testdata/recount.sql")
	must(t, err)
	var script strings.Builder
	script.WriteString(`SET TimeZone = 'UTC'; SET memory_limit = '2GB';
		CREATE TABLE events AS
		SELECT *, (time - to_milliseconds(CASE type WHEN 'session.usage' THEN duration_ms ELSE 0 END))::TIMESTAMP AS t
		FROM read_parquet('events/*/*.parquet', hive_partitioning = true);
		SELECT count(*) AS events, count(DISTINCT id) AS ids, count(*) FILTER (date <> time::DATE) AS misplaced FROM events;
	`)
	var names []string
	for _, q := range queries {
		if slices.Contains(names, describe(q)) {
			continue
		}
		names = append(names, describe(q))
		key := string(q.By)
		switch q.By {
		case "":
			key = "''"
		case rollup.ByMinute, rollup.ByHour, rollup.ByDay:
			key = fmt.Sprintf("strftime(date_trunc('%s', t), '%%Y-%%m-%%dT%%H:%%M:%%SZ')", q.By)
		default:
		}
		filter := fmt.Sprintf("t >= '%s' AND t < '%s'", q.From.Format(time.DateTime), q.To.Format(time.DateTime))
		if q.Room != "" {
			filter += " AND room = '" + strings.ReplaceAll(q.Room, "'", "''") + "'"
		}
		script.WriteString(strings.NewReplacer("$KEY", key, "$FILTER", filter).Replace(string(template)))
	}
	results := duckDB(t, filepath.Dir(m.store), script.String())
	if want := fmt.Sprintf(`[{"events":%d,"ids":%[1]d,"misplaced":0}]`, m.events); string(results[0]) != want {
		t.Fatalf("the files have %s, want %s", results[0], want)
	}
	items := map[string][]rollup.Item{}
	for i, name := range names {
		var rows []struct{ Items []rollup.Item }
		must(t, json.Unmarshal(results[i+1], &rows))
		items[name] = rows[0].Items
		if len(items[name]) == 0 {
			t.Fatalf("%s: the recount is empty", name)
		}
	}
	return items
}

func describe(q rollup.Query) string {
	return fmt.Sprintf("room %q by %q from %s", q.Room, q.By, q.From.Format(time.DateTime))
}

func withoutGrouping(q rollup.Query) rollup.Query {
	q.By = ""
	return q
}

func TestE2ERollupsEqualRecount(t *testing.T) {
	t.Parallel()
	m := generateMonth(t)
	queries := m.queries()
	for _, q := range m.queries() {
		queries = append(queries, withoutGrouping(q))
	}
	recount := m.recount(t, queries)
	c := comparison{t: t, nonZero: map[string]bool{}}
	for _, q := range m.queries() {
		got, want := m.summary(t, q), recount[describe(q)]
		if !got.From.Equal(q.From) || !got.To.Equal(q.To) || got.Truncated || got.PeakIsBound {
			t.Errorf("%s: got %v to %v, truncated %t, peak is bound %t, want an exact summary", describe(q), got.From, got.To, got.Truncated, got.PeakIsBound)
		}
		c.compare(describe(q)+", totals", got.Totals, recount[describe(withoutGrouping(q))][0].Metrics)
		items := map[string]rollup.Metrics{}
		for _, item := range got.Items {
			items[item.Key] = item.Metrics
		}
		if len(got.Items) != len(want) {
			t.Errorf("%s: got %d items, want %d", describe(q), len(got.Items), len(want))
		}
		for _, item := range want {
			c.compare(fmt.Sprintf("%s, item %q", describe(q), item.Key), items[item.Key], item.Metrics)
		}
	}
	for name, nonZero := range c.nonZero {
		if !nonZero {
			t.Errorf("%s is always 0: the month or recount.sql does not cover it", name)
		}
	}
	t.Logf("%d values compared in %d summaries; percentiles differ by at most %.2f %%", c.values, len(m.queries()), 100*c.percentileError)
}

// comparison compares metrics by their JSON, so that it includes any that are added later.
type comparison struct {
	t                   *testing.T
	nonZero             map[string]bool // by metric
	values, differences int
	percentileError     float64 // the largest, relative
}

func (c *comparison) compare(what string, rollups, recount rollup.Metrics) {
	c.t.Helper()
	got, want := flatten(c.t, rollups), flatten(c.t, recount)
	names := maps.Clone(got)
	maps.Copy(names, want)
	for name := range names {
		g, inGot := got[name]
		w, inWant := want[name]
		c.values++
		c.nonZero[name] = c.nonZero[name] || w != 0
		var tolerance float64
		switch {
		case strings.HasPrefix(name, "start_ms.p"):
			tolerance = 0.02
			c.percentileError = max(c.percentileError, math.Abs(g-w)/max(w, 1))
		case strings.HasPrefix(name, "minutes_"), name == "freeze_ratio":
			tolerance = 1e-12 // rounding in the division
		}
		if inGot != inWant || math.Abs(g-w) > tolerance*w {
			c.t.Errorf("%s: %s is %v (present: %t), but the recount gives %v (present: %t)", what, name, g, inGot, w, inWant)
			c.differences++
			if c.differences == 20 {
				c.t.FailNow()
			}
		}
	}
}

// flatten returns the numbers in m by names such as "drops" and "start_ms.p50", without nulls.
func flatten(t *testing.T, m rollup.Metrics) map[string]float64 {
	t.Helper()
	data, err := json.Marshal(m)
	must(t, err)
	var fields map[string]any
	must(t, json.Unmarshal(data, &fields))
	numbers := map[string]float64{}
	for name, value := range fields {
		switch value := value.(type) {
		case float64:
			numbers[name] = value
		case map[string]any:
			for part, value := range value {
				if n, ok := value.(float64); ok {
					numbers[name+"."+part] = n
				}
			}
		}
	}
	return numbers
}
