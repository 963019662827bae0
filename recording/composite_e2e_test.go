//go:build e2e

package recording

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/base/objectstore/storetest"
)

// endlessComposer never finishes.
type endlessComposer struct{}

func (endlessComposer) Check(context.Context) error { return nil }

func (endlessComposer) Compose(ctx context.Context, _ ComposeJob) (Rendering, error) {
	<-ctx.Done()
	return Rendering{}, ctx.Err()
}

func withEndlessComposer(c *Config) { c.Composer = endlessComposer{} }

// addComposing is addOwn for a node that stopped with a composite in progress, and so has the part on disk.
func (b *bucket) addComposing(dir string, edit func(*record)) (id string) {
	b.t.Helper()
	id = b.addOwn(dir, 1)
	name := filepath.Join(dir, id, manifestFile)
	r, err := readRecord(name)
	b.must(err)
	r.queueComposite(Grid)
	edit(&r)
	b.must(r.save(name))
	b.must(os.WriteFile(filepath.Join(dir, id, "0.mp4"), []byte("media"), 0o600))
	return id
}

func TestE2ECompositeAndStore(t *testing.T) {
	b, ctx := newBucket(t), t.Context()
	rendered := func(r *record) {
		r.Unsynced, r.Composite = true, &Composite{State: CompositeReady, Layout: Grid, Attempt: 1, File: compositeFile}
	}

	t.Run("deleted while its node was away", func(t *testing.T) {
		dir := t.TempDir()
		ids := []string{b.addComposing(dir, func(*record) {}), b.addComposing(dir, rendered), b.addComposing(dir, func(r *record) { r.Adopted = true })}
		for _, id := range ids {
			b.remove(id, "0.mp4", manifestFile)
		}
		a := b.open(dir, withEndlessComposer)
		for i, id := range ids {
			_, err := a.Info(id)
			if _, gone := os.Stat(filepath.Join(dir, id, "0.mp4")); !errors.Is(err, ErrNotFound) || gone != nil {
				t.Errorf("recording %d: got %v and %v, want it hidden and its part kept", i, err, gone)
			}
		}
	})

	t.Run("adopted", func(t *testing.T) {
		dir := t.TempDir()
		b.addOwn(dir, 3)
		other := b.add("gone", 2, 0)
		a := b.open(dir, withEndlessComposer)
		// This node is recording the same room again.
		running := &entry{ID: newID(), State: Recording, Room: "demo", holds: 1}
		a.table.change(func() { a.table.insert(running) })
		_, err := a.Catalog().Compose(ctx, other, Grid)
		a.table.forget(running)
		if err != nil {
			t.Fatal(err)
		}
		a.Close() // so that the test alone applies the settings below
		a.cfg.KeepSize = 5
		if got := a.dueForDeletion(a.catalog.snapshot(), time.Now()); len(got) > 0 {
			t.Errorf("got %v, want another node's recording not to displace this node's", got)
		}
	})

	t.Run("deleted during the upload", func(t *testing.T) {
		dir := t.TempDir()
		id := b.addComposing(dir, rendered)
		b.must(os.WriteFile(filepath.Join(dir, id, compositeFile), []byte("video"), 0o600))
		var once sync.Once
		b.Inject(func(r storetest.Request) storetest.Fault {
			if strings.HasSuffix(r.Key, id+"/"+compositeFile) {
				once.Do(func() { b.remove(id, "0.mp4", manifestFile) })
			}
			return storetest.Pass
		})
		a := b.open(dir)
		b.must(a.table.await(ctx, func() bool { e := a.table.entries[id]; return e == nil || e.failures > 0 || !e.Unsynced }))
		if slices.ContainsFunc(b.Objects(), func(key string) bool { return strings.Contains(key, id) }) {
			t.Errorf("got the objects %v, want none of %s", b.Objects(), id)
		}
	})
}
