//go:build e2e

package objectstore_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/base/objectstore"
	"github.com/sluicemedia/sluice/internal/base/objectstore/storetest"
)

// anyAge makes Sweep abort every upload, however the server rounds times.
const anyAge = -time.Hour

func (r *fixture) sweep(s *objectstore.Store, age time.Duration, want int) {
	r.t.Helper()
	if got, err := s.Sweep(r.t.Context(), age); got != want || err != nil {
		r.t.Errorf("swept %d uploads, %v; want %d", got, err, want)
	}
}

func TestE2ESweep(t *testing.T) {
	r := newFixture(t, twoParts)
	r.interrupt(1)
	r.sweep(r.store, time.Hour, 0)
	r.cfg.URL = strings.TrimSuffix(r.URL, "fix")
	r.sweep(open(t, r.cfg), anyAge, 0)

	r.upload.Key = "active"
	r.Inject(func(q storetest.Request) storetest.Fault {
		if q.Part == 2 {
			r.sweep(r.store, anyAge, 1)
		}
		return storetest.Pass
	})
	r.put()
	r.wantCount(storetest.AbortUpload, 1)
	t.Log("1 abandoned upload aborted; recent ones, active ones and those of another prefix kept")
}

func TestE2EForget(t *testing.T) {
	r := newFixture(t, twoParts)
	keys := []string{"a", "ab"} // a listing of the first includes the second
	for _, r.upload.Key = range keys {
		r.interrupt(1)
	}
	r.Down()
	if r.store.Forget(t.Context(), "a", r.upload.File) == nil {
		t.Error("Forget succeeded without the server")
	}
	r.Up()
	for i, key := range keys {
		for range 2 {
			must(t, r.store.Forget(t.Context(), key, r.upload.File))
			r.wantUploads(1 - i)
		}
	}
	r.wantNoNote()
	t.Logf("%d uploads aborted, each by its own key", r.Count(storetest.AbortUpload))
}

// TestE2EOddKeys checks that any name stays below the prefix, and is stored, listed, read and deleted.
func TestE2EOddKeys(t *testing.T) {
	r := newFixture(t, 0)
	names := []string{"", ".", "..", "../../x", "%2e%2e", "a/b", "a%2Fb", "a b+c", "?#&=", "\x00\n", `\`, "日本語", "\xff", ".sgwtmp", strings.Repeat("é", 2048)}
	var keys []string
	for _, name := range names {
		r.upload.Key = objectstore.Key(name, name, name)
		keys = append(keys, r.upload.Key)
		r.fill(100)
		r.put()
		r.wantRest(r.reader(), 0)
	}
	slices.Sort(keys)
	if got := r.Objects(); !slices.Equal(got, keys) {
		t.Errorf("got objects %q, want %q", got, keys)
	}
	for _, key := range slices.Concat(keys, keys) {
		must(t, r.store.Delete(t.Context(), key))
	}
	if got := r.Objects(); len(got) != 0 {
		t.Errorf("not deleted: %q", got)
	}
	t.Logf("%d odd names stored, read and deleted", len(names))
}

// TestE2EOddKeysInParts checks that keys with percent signs survive the listing of uploads.
func TestE2EOddKeysInParts(t *testing.T) {
	r := newFixture(t, twoParts)
	r.upload.Key = objectstore.Key("../a b+%2F", "", strings.Repeat("é", 2048))
	r.interrupt(1)
	r.sweep(r.store, anyAge, 1)
	r.wantUploads(0)
	r.once(storetest.CreateUpload, 2, storetest.LoseResponse)
	r.put()
	r.wantCount(storetest.AbortUpload, 2)
	t.Logf("a key of %d bytes: 2 orphan uploads found and aborted", len(r.upload.Key))
}
