package rollup

import (
	"reflect"
	"slices"
	"testing"
	"time"
)

func originsOf(t testing.TB, s *Store) []Origin {
	t.Helper()
	origins, err := s.Origins()
	must(t, err)
	return origins
}

func exportAll(t testing.TB, s *Store, since uint64) (pages [][]byte) {
	t.Helper()
	must(t, s.Checkpoint())
	for _, o := range originsOf(t, s) {
		for cursor := []byte{}; cursor != nil; {
			page, next, err := s.Export(o.ID, since, cursor)
			must(t, err)
			pages, cursor = append(pages, page), next
		}
	}
	return pages
}

func importAll(t *testing.T, s *Store, pages [][]byte) {
	t.Helper()
	for _, page := range pages {
		must(t, s.Import(page))
	}
}

func checkCopy(t *testing.T, copied, source *Store) {
	t.Helper()
	for _, by := range []Grouping{ByRoom, ByNode, ByHour} {
		q := Query{From: epoch, To: epoch.Add(3 * day), By: by}
		if got, want := summarize(t, q, copied), summarize(t, q, source); !reflect.DeepEqual(got, want) || len(want.Items) == 0 {
			t.Fatalf("by %s: got %+v, want %+v", by, got.Totals, want.Totals)
		}
	}
	want := originsOf(t, source)
	for i := range want {
		want[i].Local = false
	}
	if got := originsOf(t, copied); !slices.Equal(got, want) {
		t.Fatalf("got origins %v, want %v", got, want)
	}
}

func TestCopiesCountOnce(t *testing.T) {
	source, holder, heir := open(t, Config{}), open(t, Config{}), open(t, Config{})
	for _, e := range generate(40, 2*day) {
		e.Node = "a"
		source.Put(e)
	}
	first := exportAll(t, source, 0)
	importAll(t, holder, first)
	checkCopy(t, holder, source)

	source.Put(started("room-1", epoch.Add(day)))
	changes := exportAll(t, source, originsOf(t, holder)[0].Version)
	if len(changes[0]) > len(first[0])/4 {
		t.Errorf("the changes take %d bytes, everything %d", len(changes[0]), len(first[0]))
	}
	if heir.Import(changes[0]) == nil {
		t.Error("a store without the earlier rows accepts the changes")
	}
	importAll(t, holder, slices.Concat(changes, changes, first))
	checkCopy(t, holder, source)

	// A copy can be passed on, and does not affect its source.
	importAll(t, heir, exportAll(t, holder, 0))
	importAll(t, source, exportAll(t, holder, 0))
	checkCopy(t, heir, source)

	q := allTime()
	a, err := source.Query(t.Context(), q)
	must(t, err)
	b, err := holder.Query(t.Context(), q)
	must(t, err)
	if a.Merge(b) == nil {
		t.Error("an origin merges with its copy")
	}
	q.Origins = []string{}
	if len(summarize(t, q, holder).Items) != 0 {
		t.Error("a query without origins has items")
	}
}

func TestRowsChangeDuringExport(t *testing.T) {
	source, holder := open(t, Config{}), open(t, Config{})
	loadLargeRows(t, source, 500, time.Minute)
	id := originsOf(t, source)[0].ID
	page, cursor, err := source.Export(id, 0, nil)
	must(t, err)
	must(t, holder.Import(page))
	if version := originsOf(t, holder)[0].Version; version != 0 || cursor == nil {
		t.Fatalf("after the first page: got version %d and cursor %v, want 0 and more pages", version, cursor)
	}
	load(t, source, started("early", epoch), started("late", epoch.Add(day)))
	page, _, err = source.Export(id, 0, cursor)
	must(t, err)
	must(t, holder.Import(page))
	importAll(t, holder, exportAll(t, source, originsOf(t, holder)[0].Version))
	checkCopy(t, holder, source)
}

func TestNewFileIsNewOrigin(t *testing.T) {
	old, replacement := open(t, Config{}), open(t, Config{})
	load(t, old, started("demo", epoch))
	load(t, replacement, started("demo", epoch))
	importAll(t, replacement, exportAll(t, old, 0))
	q := allTime()
	q.By = ByNode
	if items := summarize(t, q, replacement).Items; len(items) != 1 || items[0].ViewerSessions != 2 {
		t.Errorf("got %+v, want one node with two sessions", items)
	}

	must(t, replacement.Close())
	later := open(t, Config{Path: replacement.cfg.Path, Now: clockAt(epoch.Add(2 * DefaultKeep))})
	if got := originsOf(t, later); len(got) != 1 || !got[0].Local {
		t.Errorf("got %v, want the expired copy deleted", got)
	}
}
