package recording

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/internal/base/objectstore"
)

const (
	catalogTimeout = 5 * time.Second // for reading the manifests of one request
	parallelReads  = 16
)

// Catalog serves the stored recordings that are not in this node's directory, so that
// they outlive the node that recorded them. It keeps only an index in memory and reads
// each manifest that it returns from the store, because any node may have deleted it.
// Without a store it is empty.
type Catalog struct {
	archive *Archive
	cfg     *Config
	queue   chan *scan // capacity 1: the scan that has not started

	mu      sync.Mutex // guards the fields below; never held together with entryTable.mu
	items   map[string]catalogItem
	order   index
	deleted map[string]time.Time // when an id was found to be deleted
	latest  *scan
}

// catalogItem holds the fields of a stored recording that lookup, paging and retention
// need.
type catalogItem struct {
	id, room, node string // node is "" until the manifest has been read
	started, ended Time
	bytes          int64
	recovers       string        // see Manifest.Recovers
	keep           time.Duration // the KeepTime of its node; 0: unlimited or unknown
}

func (i catalogItem) cursor() string { return (&Manifest{ID: i.id, Started: i.started}).Cursor() }

func newCatalog(a *Archive) *Catalog {
	return &Catalog{
		archive: a, cfg: &a.cfg, queue: make(chan *scan, 1),
		items: make(map[string]catalogItem), order: make(index), deleted: make(map[string]time.Time),
	}
}

// Catalog returns the other recordings in the archive's store.
func (a *Archive) Catalog() *Catalog { return a.catalog }

// Info returns a stored recording. The error is ErrNotFound, or ErrStore if the store may have it.
func (c *Catalog) Info(ctx context.Context, id string) (Manifest, error) {
	if c.archive.hidden.has(id) {
		return Manifest{}, ErrNotFound
	}
	r, err := c.lookUp(ctx, id)
	return r.Manifest, err
}

// lookUp is like Info, and also finds a hidden recording.
func (c *Catalog) lookUp(ctx context.Context, id string) (record, error) {
	item, ok := c.item(id)
	if !ok && !c.IsGone(id) {
		err := c.Refresh(ctx, catalogTimeout)
		if item, ok = c.item(id); !ok && err != nil {
			return record{}, err
		}
	}
	if !ok {
		return record{}, ErrNotFound
	}
	ctx, cancel := context.WithTimeout(ctx, catalogTimeout)
	defer cancel()
	return c.read(ctx, item)
}

// IsGone reports whether no node can have the recording, because its id is malformed or it was
// recently seen to be deleted.
func (c *Catalog) IsGone(id string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, deleted := c.deleted[id]
	return deleted || !isValidID(id)
}

// Page returns the first limit recordings of a room after a cursor, from the catalog and from
// known, which holds the same page of each node, by cursor. If the store fails, Page returns the
// rest together with ErrStore.
func (c *Catalog) Page(ctx context.Context, room, after string, limit int, known map[string]Manifest) (page []Manifest, err error) {
	found, err := c.complete(ctx, known, func(found map[string]Manifest) []catalogItem { return c.missing(room, after, limit, found) })
	for _, cursor := range slices.Sorted(maps.Keys(found)) {
		if cursor > after && len(page) < limit {
			page = append(page, found[cursor])
		}
	}
	return page, err
}

// complete returns known together with the recordings that missingFrom names, by cursor.
func (c *Catalog) complete(ctx context.Context, known map[string]Manifest, missingFrom func(found map[string]Manifest) []catalogItem) (found map[string]Manifest, err error) {
	ctx, cancel := context.WithTimeout(ctx, catalogTimeout)
	defer cancel()
	var mu sync.Mutex // guards found
	found = make(map[string]Manifest, len(known))
	maps.Copy(found, known)
	for err == nil { // repeats when a deleted recording makes room for another
		missing := missingFrom(found)
		if len(missing) == 0 {
			break
		}
		err = c.readAll(ctx, missing, func(r record) {
			mu.Lock()
			defer mu.Unlock()
			found[r.Cursor()] = r.summary()
		})
	}
	return found, err
}

// missing returns the items that belong on a page and are not in found.
func (c *Catalog) missing(room, after string, limit int, found map[string]Manifest) (items []catalogItem) {
	var cursors []string
	ids := make(map[string]bool, len(found))
	for cursor, m := range found {
		ids[m.ID] = true
		if cursor > after {
			cursors = append(cursors, cursor)
		}
	}
	slices.Sort(cursors)
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, cursor := range c.order.after(room, after) {
		if before, _ := slices.BinarySearch(cursors, cursor); before+len(items) >= limit {
			break
		}
		if id := cursorID(cursor); !ids[id] && !c.archive.hidden.has(id) {
			items = append(items, c.items[id])
		}
	}
	return items
}

// File is like [Archive.File].
func (c *Catalog) File(ctx context.Context, id string, n int) (*File, error) {
	return c.open(ctx, id, n, mediaFile)
}

// Thumbnail is like [Archive.Thumbnail].
func (c *Catalog) Thumbnail(ctx context.Context, id string, n int) (*File, error) {
	return c.open(ctx, id, n, thumbnailFile)
}

// Composite is like [Archive.Composite].
func (c *Catalog) Composite(ctx context.Context, id string) (*File, error) {
	return c.open(ctx, id, compositePart, composedFile)
}

func (c *Catalog) open(ctx context.Context, id string, n int, kind fileKind) (*File, error) {
	m, err := c.Info(ctx, id)
	if err != nil {
		return nil, err
	}
	f, err := c.archive.openPart(ctx, &m, n, kind)
	if errors.Is(err, ErrDamaged) {
		c.cfg.Log.Error("a recording is damaged", "recording", id, "err", err)
	}
	return f, err
}

// read fetches a manifest and updates the index. An unreadable one yields a placeholder.
func (c *Catalog) read(ctx context.Context, item catalogItem) (record, error) {
	key := objectstore.Key(item.room, item.id, manifestFile)
	data, err := c.cfg.Store.Get(ctx, key, maxManifest)
	var r record
	switch {
	case errors.Is(err, os.ErrNotExist):
		c.drop(item.id)
		return record{}, ErrNotFound
	case isObjectRefusal(err):
	case err != nil:
		return record{}, fmt.Errorf("%w: %w", ErrStore, err)
	default:
		if r, err = decodeRecord(data); err == nil && (r.ID != item.id || r.Room != item.room) {
			err = errors.New("it describes another recording")
		}
	}
	if err != nil {
		if old, ok := c.item(item.id); !ok || old.node != "" {
			c.cfg.Log.Error("a stored manifest cannot be read", "url", c.cfg.Store.URL(key), "err", err)
		}
		r, item.node, item.keep = record{Manifest: placeholder(item.id, item.room, item.started.Time)}, "", 0
	} else {
		r.State, item.node, item.keep = Stored, r.Nodes[len(r.Nodes)-1], time.Duration(r.Keep)*time.Millisecond
	}
	r.Store, item.started, item.ended, item.recovers = c.cfg.Store.URL(key), r.Started, r.Ended, r.Recovers
	item.bytes = r.Bytes
	c.put(item)
	return r, nil
}

// isObjectRefusal reports whether the store refused an object because of its permissions, storage
// class or encryption, so that other objects may still be readable.
func isObjectRefusal(err error) bool {
	refused, ok := errors.AsType[*objectstore.RefusedError](err)
	return ok && (strings.HasPrefix(refused.Code, "KMS.") ||
		slices.Contains([]string{"AccessDenied", "InvalidObjectState", "InvalidRequest"}, refused.Code))
}

// readAll calls found, concurrently, for each item that still exists. It stops at the first error.
func (c *Catalog) readAll(ctx context.Context, items []catalogItem, found func(record)) (first error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var failed sync.Once
	var readers sync.WaitGroup
	for share := range slices.Chunk(items, len(items)/parallelReads+1) {
		readers.Go(func() {
			for _, item := range share {
				if r, err := c.read(ctx, item); err == nil {
					found(r)
				} else if !errors.Is(err, ErrNotFound) {
					failed.Do(func() { first = err; cancel() })
					return
				}
			}
		})
	}
	readers.Wait()
	return first
}

func (c *Catalog) item(id string) (catalogItem, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	item, ok := c.items[id]
	return item, ok
}

func (c *Catalog) snapshot() map[string]catalogItem {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.items)
}

func (c *Catalog) put(item catalogItem) {
	c.mu.Lock()
	defer c.mu.Unlock()
	old, ok := c.items[item.id]
	c.items[item.id] = item
	delete(c.deleted, item.id)
	if ok {
		if old.room == item.room && old.started.Equal(item.started.Time) {
			return
		}
		c.order.remove(old.room, old.cursor())
	}
	c.order.add(item.room, item.cursor())
}

// drop removes a recording that is no longer in the store.
func (c *Catalog) drop(id string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if item, ok := c.items[id]; ok {
		c.order.remove(item.room, item.cursor())
		delete(c.items, id)
	}
	c.deleted[id] = time.Now()
}
