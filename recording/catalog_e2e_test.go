//go:build e2e

package recording

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/fstest"
	"time"

	"github.com/sluicemedia/sluice/internal/base/objectstore"
	"github.com/sluicemedia/sluice/internal/base/objectstore/storetest"
)

// bucket is an S3 server with recordings that no running archive has uploaded.
type bucket struct {
	*storetest.Server
	t     *testing.T
	store *objectstore.Store
}

func newBucket(t *testing.T) *bucket {
	t.Helper()
	b := &bucket{Server: storetest.Start(t), t: t}
	cfg := objectstore.DefaultConfig()
	cfg.URL, cfg.AccessKey, cfg.SecretKey = b.URL, b.AccessKey, b.SecretKey
	var err error
	b.store, err = objectstore.Open(cfg)
	b.must(err)
	t.Cleanup(b.store.Close)
	return b
}

func (b *bucket) must(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

func (b *bucket) put(key, content string) {
	b.t.Helper()
	file := filepath.Join(b.t.TempDir(), "object")
	b.must(os.WriteFile(file, []byte(content), 0o600))
	_, err := b.store.Put(b.t.Context(), objectstore.Upload{Key: key, File: file})
	b.must(err)
}

// add stores a recording of five bytes. Its age and its node's KeepTime are in hours.
func (b *bucket) add(node string, age, keep int) (id string) {
	b.t.Helper()
	id = newID()
	at, err := json.Marshal(Time{time.Now().Add(-time.Duration(age) * time.Hour)})
	b.must(err)
	b.put("demo/"+id+"/0.mp4", "media")
	b.put("demo/"+id+"/recording.json", fmt.Sprintf(
		`{"id":%q,"state":"stored","room":"demo","started":%s,"ended":%[2]s,"bytes":5,"nodes":[%q],"keep_ms":%d,"parts":[{"file":"0.mp4","bytes":5}]}`,
		id, at, node, keep*3_600_000))
	return id
}

// addOwn stores a recording and leaves its manifest in dir, as an upload does.
func (b *bucket) addOwn(dir string, age int) (id string) {
	b.t.Helper()
	id = b.add("self", age, 0)
	key := objectstore.Key("demo", id, manifestFile)
	r, err := decodeRecord(b.Object(key))
	b.must(err)
	r.Store = b.store.URL(key)
	b.must(os.Mkdir(filepath.Join(dir, id), 0o700))
	b.must(r.save(filepath.Join(dir, id, manifestFile)))
	return id
}

func (b *bucket) remove(id string, names ...string) {
	b.t.Helper()
	for _, name := range names {
		b.must(b.store.Delete(b.t.Context(), objectstore.Key("demo", id, name)))
	}
}

// open returns the archive of the node "self" after its first scan.
func (b *bucket) open(dir string, options ...func(*Config)) *Archive {
	b.t.Helper()
	cfg := Config{Dir: dir, Node: "self", Store: b.store, Rotate: time.Hour, Log: slog.New(slog.DiscardHandler), OnChange: func(Manifest) {}}
	for _, o := range options {
		o(&cfg)
	}
	a, err := Open(cfg)
	b.must(err)
	b.t.Cleanup(a.Close)
	b.must(a.Catalog().Refresh(b.t.Context(), 30*time.Second))
	return a
}

func TestE2ECatalogRetention(t *testing.T) {
	b := newBucket(t)
	var old []string
	for _, node := range []string{"self", "removed"} { // another deployment may also have a "self"
		old = append(old, b.add(node, 9, 2))
		b.add(node, 3, 2)
		b.add(node, 9, 0)
		b.add(node, 9, 20)
	}
	slices.Sort(old)
	b.add("alive", 9, 2)
	b.put("demo/"+newID()+"/recording.json", "{")
	a := b.open(t.TempDir())
	a.Close() // so that the test alone applies the settings below
	a.cfg.ActsFor = func(node string) bool { return node != "alive" }
	for _, c := range []struct {
		age  time.Duration
		size int64
		want []string
	}{{5 * time.Hour, 0, old}, {5 * time.Hour, 1, old}, {0, 1, nil}} {
		a.cfg.KeepTime, a.cfg.KeepSize = c.age, c.size
		if got := slices.Sorted(maps.Keys(a.dueForDeletion(a.catalog.snapshot(), time.Now()))); !slices.Equal(got, c.want) {
			t.Errorf("keeping %v and %d bytes: got %v, want %v", c.age, c.size, got, c.want)
		}
	}
}

func TestE2ECatalogPageReadsOnlyItsManifests(t *testing.T) {
	b := newBucket(t)
	var ids []string
	for age := 8; age > 0; age-- {
		ids = append(ids, b.add("gone", age, 0))
	}
	a, other := b.open(t.TempDir()), b.open(t.TempDir())
	b.must(other.Catalog().Delete(t.Context(), ids[0]))
	b.Inject(func(r storetest.Request) storetest.Fault {
		if slices.Contains(ids[3:], filepath.Base(filepath.Dir(r.Key))) {
			t.Errorf("%s is not on the page", r.Key)
		}
		return storetest.Pass
	})
	page, err := a.Catalog().Page(t.Context(), "demo", "", 2, nil)
	if err != nil || len(page) != 2 || page[0].ID != ids[1] || page[1].ID != ids[2] {
		t.Errorf("got %+v, %v; want %v", page, err, ids[1:3])
	}
}

func TestE2ECatalogDamage(t *testing.T) {
	b, ctx, dir := newBucket(t), t.Context(), t.TempDir()
	intact, short, garbled, copied, nested := b.add("self", 1, 0), b.add("gone", 1, 0), b.add("gone", 1, 0), b.add("gone", 1, 0), newID()
	b.put("demo/"+short+"/0.mp4", "me")
	b.put("demo/"+garbled+"/recording.json", "{")
	b.put("demo/"+copied+"/recording.json", string(b.Object("demo/"+intact+"/recording.json")))
	b.put("other-cluster/demo/"+nested+"/recording.json", "{")
	b.must(os.CopyFS(dir, fstest.MapFS{intact + "/recording.json": {}}))
	a := b.open(dir)
	c := a.Catalog()
	if _, err := c.File(ctx, short, 0); !errors.Is(err, ErrDamaged) {
		t.Errorf("a truncated object: got %v, want ErrDamaged", err)
	}
	if _, err := c.Info(ctx, nested); !errors.Is(err, ErrNotFound) {
		t.Errorf("below another prefix: got %v, want ErrNotFound", err)
	}
	for _, id := range []string{garbled, copied} {
		if m, err := c.Info(ctx, id); err != nil || m.State != Failed || m.Room != "demo" {
			t.Errorf("got %+v, %v; want it failed", m, err)
		}
		b.must(c.Delete(ctx, id))
		if slices.Contains(b.Objects(), "demo/"+id+"/0.mp4") {
			t.Errorf("the media of %s is left", id)
		}
	}
	f, err := a.File(ctx, intact, 0)
	b.must(err)
	f.Close()
	if list, err := Read(dir); err != nil || len(list) != 1 || len(a.Page("demo", "", 9)) != 1 {
		t.Errorf("got %+v, %v; want the local manifest restored from the store", list, err)
	}
}

func TestE2ECatalogScanRemovesNoLocalFiles(t *testing.T) {
	b, dir := newBucket(t), t.TempDir()
	lost, restored := b.addOwn(dir, 1), b.addOwn(dir, 1)
	b.remove(lost, "0.mp4", manifestFile)
	b.remove(restored, "0.mp4", manifestFile)
	b.must(os.WriteFile(filepath.Join(dir, restored, "0.mp4"), []byte("media"), 0o600))
	a := b.open(dir)
	if list, err := Read(dir); err != nil || len(list) != 2 {
		t.Errorf("got %+v, %v; want both manifests on disk", list, err)
	}
	if list := a.List(""); len(list) != 1 || list[0].ID != restored {
		t.Errorf("got %+v, want only the restored recording listed", list)
	}
	f, err := a.File(t.Context(), restored, 0)
	b.must(err)
	f.Close()
}

func TestE2ECatalogDeletedRecordingTakesNoSpace(t *testing.T) {
	b, dir := newBucket(t), t.TempDir()
	b.addOwn(dir, 2)
	newer := b.addOwn(dir, 1)
	a := b.open(dir)
	b.remove(newer, "0.mp4", manifestFile)
	a.catalog.expireScan()
	// A copy has the limit, so that the archive's own retention stays off.
	limited := Config{KeepSize: 5}
	a.applyRetention(t.Context())
	if got := limited.overLimit(a.table.records((*entry).isVisible), time.Now()); len(got) > 0 {
		t.Errorf("got %v, want retention to wait for the scan and delete nothing", got)
	}
}

func TestE2ECatalogDeletionIsNotDamage(t *testing.T) {
	b, ctx, dir := newBucket(t), t.Context(), t.TempDir()
	deleted, damaged := b.addOwn(dir, 1), b.addOwn(dir, 1)
	uploader := b.open(dir)
	b.must(b.open(t.TempDir()).Catalog().Delete(ctx, deleted))
	b.remove(damaged, "0.mp4")
	if _, err := uploader.File(ctx, deleted, 0); !errors.Is(err, ErrNotFound) || errors.Is(err, ErrDamaged) || !uploader.Catalog().IsGone(deleted) {
		t.Errorf("deleted by another node: got %v, want ErrNotFound", err)
	}
	if _, err := uploader.File(ctx, damaged, 0); !errors.Is(err, ErrDamaged) {
		t.Errorf("only the media is missing: got %v, want ErrDamaged", err)
	}
	if list := uploader.List(""); len(list) != 1 || list[0].ID != damaged {
		t.Errorf("got %+v, want only the damaged recording", list)
	}
}

func TestE2ECatalogRefusedManifest(t *testing.T) {
	b := newBucket(t)
	denied := b.add("gone", 1, 0)
	b.add("gone", 2, 0)
	b.Inject(func(r storetest.Request) storetest.Fault {
		if filepath.Base(filepath.Dir(r.Key)) == denied {
			return storetest.Deny
		}
		return storetest.Pass
	})
	c := b.open(t.TempDir()).Catalog()
	if page, err := c.Page(t.Context(), "demo", "", 9, nil); err != nil || len(page) != 2 || page[0].State != Stored || page[1].State != Failed {
		t.Errorf("got %+v, %v; want a stored and a failed recording", page, err)
	}
	b.Inject(nil)
	if m, err := c.Info(t.Context(), denied); err != nil || m.State != Stored {
		t.Errorf("once access is granted: got %+v, %v; want it stored", m, err)
	}
}

// expireScan outdates the last scan and returns when it would have expired.
func (c *Catalog) expireScan() (expires time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	expires, c.latest.expires = c.latest.expires, time.Unix(1, 0)
	return expires
}

func TestE2ECatalogFailedScansBackOff(t *testing.T) {
	b := newBucket(t)
	c := b.open(t.TempDir()).Catalog()
	b.Inject(func(storetest.Request) storetest.Fault { return storetest.Deny })
	c.expireScan()
	for _, seconds := range []int{1, 2, 4, 8, 16, 30, 30} {
		before, want := time.Now(), time.Duration(seconds)*time.Second
		err := c.Refresh(t.Context(), 30*time.Second)
		if next := c.expireScan(); !errors.Is(err, ErrStore) || next.Sub(before) < want || time.Until(next) > want {
			t.Fatalf("got %v and a retry after %v, want ErrStore and %v", err, next.Sub(before), want)
		}
	}
}
