package dvr

import (
	"cmp"
	"context"
	"errors"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"
	"time"
	"unique"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/internal/base/objectstore"
	"github.com/sluicemedia/sluice/internal/base/retry"
)

const (
	pathList = "/node/dvr/list" // a wire format, as is holding

	// How long a listing is reused: of today in the store or of a past day on the nodes, of a day
	// that may still grow on the nodes, and after a failure.
	listingLifetime = time.Minute
	openLifetime    = time.Second
	failureLifetime = 10 * time.Second

	listTimeout = 3 * time.Second
	maxListings = 8 // at a time, for one request
	// listingCopies is how often a request holds each chunk: as listed, merged, and in its span.
	listingCopies = 3

	// storeName stands for the store in a list of unreachable nodes.
	storeName = "(store)"
)

// heldChunk is a chunk with its location.
type heldChunk struct {
	chunk
	holder string // a node, or storeName
}

// newHeldChunk returns a chunk that does not refer to the name from which it was parsed.
func newHeldChunk(c chunk, holder string) heldChunk {
	c.stream = unique.Make(c.stream).Value()
	return heldChunk{chunk: c, holder: holder}
}

// listing is what is known about some folders of a series. It is shared and must not be modified.
type listing struct {
	chunks   []heldChunk
	open     []stream // those that may get more pieces
	absent   absences
	versions map[string]string // of one folder, by the nodes that have responded
}

func (l listing) memory() int { return sliceMemory(l.chunks) + sliceMemory(l.absent) }

// holding is a node's part of a listing.
type holding struct {
	Chunks []string `json:"chunks"`
	Open   []string `json:"open"`
	// Version changes when a chunk leaves the folder.
	Version string `json:"version,omitempty"`
}

// lister lists the chunks of all nodes and of the store. It is safe for concurrent use.
type lister struct {
	node    *node.Node
	rpc     *noderpc.RPC
	disk    *disk
	writers *writers
	store   *objectstore.Store      // nil without one
	cache   *cache[folder, listing] // of the nodes
	stored  *cache[folder, storeListing]
	holders *cache[struct{}, map[string]holderRecord] // by node
}

// apply forgets the listings that a registry change has outdated.
func (l *lister) apply(c cluster.Change) {
	switch {
	case c.Kind == cluster.MemberChanged, c.Kind == cluster.Reloaded: // a node's chunks may have come or gone
		l.holders.clear()
		l.cache.clear()
		l.stored.clear()
	case c.Kind == cluster.EntryDeleted && c.Entry.Table == holderTable:
		l.holders.clear()
		l.cache.clear()
	case c.Kind == cluster.RoomUpdated && c.Before != nil && c.Before.DVR != nil && c.Room.DVR != nil && c.Room.DVR.Keep > c.Before.DVR.Keep:
		l.stored.forget(func(f folder) bool { return f.room == c.Room.Name }) // they would show what has expired
	}
}

// list returns the listings of the days that have chunks between two times. It charges each as it
// arrives, with the copies that a request makes of its chunks.
func (l *lister) list(ctx context.Context, s series, from, to millis, charge func(bytes int) error) ([]listing, error) {
	var folders []folder
	for at := from.add(-chunkLength - maxPieceLength).time().Truncate(day); !at.After(to.time()); at = at.Add(day) {
		folders = append(folders, folder{s, millisOf(at).day()})
	}
	nodes := make([]listing, len(folders))
	err := forEach(ctx, len(folders), maxListings, func(i int) (err error) {
		nodes[i], err = l.ofNodes(ctx, folders[i])
		return cmp.Or(err, charge(listingCopies*nodes[i].memory()))
	})
	if err != nil || l.store == nil {
		return nodes, err
	}
	var storedDays func() ([]string, error)
	if len(folders) > 2 {
		once, turn := sync.OnceValues(func() ([]string, error) { return l.storedDays(ctx, s) }), make(semaphore, 1)
		storedDays = func() ([]string, error) {
			if err := turn.acquire(ctx); err != nil { // waiting inside once would stop virtual time
				return nil, err
			}
			defer turn.release()
			return once()
		}
	}
	stored := make([]listing, len(folders))
	err = forEach(ctx, len(folders), maxListings, func(i int) (err error) {
		stored[i], err = l.ofStore(ctx, folders[i], nodes[i], storedDays)
		return cmp.Or(err, charge(listingCopies*stored[i].memory()))
	})
	return append(nodes, stored...), err
}

func sortChunks(list []heldChunk) {
	slices.SortStableFunc(list, func(a, b heldChunk) int { return compareChunks(a.chunk, b.chunk) })
}

func countChunks(parts []listing) (count int) {
	for _, part := range parts {
		count += len(part.chunks)
	}
	return count
}

// merge joins the listings of days. The chunks of the result are sorted and distinct.
func merge(parts []listing) (all listing) {
	all.chunks = make([]heldChunk, 0, countChunks(parts))
	for _, part := range parts {
		all.chunks, all.open = append(all.chunks, part.chunks...), append(all.open, part.open...)
		all.absent = append(all.absent, part.absent...)
	}
	// Of two copies of a chunk the longer one counts, and then that of a node.
	slices.SortStableFunc(all.chunks, func(a, b heldChunk) int {
		if order := compareChunks(a.chunk, b.chunk); order != 0 {
			return order
		}
		return b.count - a.count
	})
	all.chunks = slices.CompactFunc(all.chunks, func(a, b heldChunk) bool { return a.chunkID == b.chunkID })
	return all
}

// find returns a chunk for reading its piece with a number. Another node's playlist may
// name a piece that this node's listing does not have yet, so it then waits for the next one.
func (l *lister) find(ctx context.Context, s series, id chunkID, number int) (found heldChunk, err error) {
	found, err = l.locate(ctx, s, id)
	if mayGrow := time.Since(id.from.time()) < 2*chunkLength; number < found.count || !mayGrow || !l.node.Clustered() {
		return found, err
	}
	if err := retry.Sleep(ctx, openLifetime); err != nil {
		return found, err
	}
	return l.locate(ctx, s, id)
}

// locate returns the longest copy of a chunk on a node, or else that in the store.
func (l *lister) locate(ctx context.Context, s series, id chunkID) (found heldChunk, err error) {
	f := folder{s, id.from.day()}
	nodes, err := l.ofNodes(ctx, f)
	found = nodes.longest(id)
	var stored listing
	if err == nil && found.count == 0 && l.store != nil {
		stored, err = l.ofStore(ctx, f, nodes, nil)
		found = stored.longest(id)
	}
	if err != nil || found.count > 0 {
		return found, err
	}
	return found, cmp.Or(slices.Concat(nodes.absent, stored.absent).check(id.from, id.from+1), errGone)
}

// relocate is like locate, for a chunk that has left the node on which it was listed.
func (l *lister) relocate(ctx context.Context, s series, c heldChunk) (heldChunk, error) {
	l.cache.forget(func(f folder) bool { return f == c.folder(s) })
	return l.locate(ctx, s, c.chunkID)
}

// longest returns the longest copy of a chunk. Its count is 0 if there is none.
func (l listing) longest(id chunkID) (found heldChunk) {
	i, _ := slices.BinarySearchFunc(l.chunks, chunk{chunkID: id}, func(a heldChunk, b chunk) int { return compareChunks(a.chunk, b) })
	for ; i < len(l.chunks) && l.chunks[i].chunkID == id; i++ {
		if l.chunks[i].count > found.count {
			found = l.chunks[i]
		}
	}
	return found
}

// ofNodes returns what all nodes have in a folder.
func (l *lister) ofNodes(ctx context.Context, f folder) (listing, error) {
	return l.cache.get(ctx, f, func() (loaded[listing], error) {
		members := l.node.Registry.Members()
		away, err := l.awayFrom(ctx, f, members)
		if err != nil {
			return loaded[listing]{}, err
		}
		limited, cancel := context.WithTimeout(ctx, listTimeout)
		defer cancel()
		result, lifetime := l.loadFromNodes(limited, f, members)
		result.absent = append(result.absent, away...)
		sortChunks(result.chunks)
		return loaded[listing]{result, result.memory(), lifetime}, ctx.Err()
	})
}

func (l *lister) loadFromNodes(ctx context.Context, f folder, members []cluster.Member) (result listing, lifetime time.Duration) {
	lifetime = listingLifetime
	if millisOf(time.Now().Add(-3*chunkLength)).day() <= f.day {
		lifetime = openLifetime
	}
	own, err := l.holding(ctx, f) // first, because a silent node uses up the time
	holdings, silent := noderpc.GatherFrom[holding](ctx, l.rpc, members, pathList, url.Values{"series": {f.seriesName()}, "day": {f.day}})
	if err == nil {
		holdings[l.node.ID] = own
	} else {
		silent = append(silent, l.node.ID)
	}
	if len(silent) > 0 {
		lifetime = min(lifetime, failureLifetime)
	}
	for _, id := range silent {
		result.absent = append(result.absent, absenceFrom(id, f))
	}
	result.versions = make(map[string]string, len(holdings))
	for id, h := range holdings {
		result.versions[id] = h.Version
		for _, name := range h.Chunks {
			if c, ok := parseChunk(name); ok {
				result.chunks = append(result.chunks, newHeldChunk(c, id))
			}
		}
		for _, name := range h.Open {
			if st, ok := parseStream(name); ok && lifetime == openLifetime { // otherwise it may be outdated
				result.open = append(result.open, st)
			}
		}
	}
	return result, lifetime
}

// holding returns what this node has in a folder.
func (l *lister) holding(ctx context.Context, f folder) (h holding, err error) {
	open, streams := l.writers.unfinished(f.series) // first, because the chunk may be closed meanwhile
	chunks, err := l.disk.list(ctx, f)
	h.Version = l.disk.versions.of(f) // last, so that it covers every chunk that has left
	if open.count > 0 && open.folder(f.series) == f {
		chunks = append(chunks, open)
	}
	for _, c := range chunks {
		h.Chunks = append(h.Chunks, c.name())
	}
	for _, st := range streams {
		h.Open = append(h.Open, st.streamName())
	}
	return h, err
}

// serveList answers loadFromNodes.
func (l *lister) serveList(ctx context.Context, query url.Values) (any, error) {
	f, ok := parseFolder(query.Get("series"), query.Get("day"))
	if !ok {
		return nil, errPeerRequest
	}
	return l.holding(ctx, f)
}

// forEach calls do for the numbers below n, up to limit at a time, until one fails. It joins their errors.
func forEach(ctx context.Context, n, limit int, do func(i int) error) error {
	var running sync.WaitGroup
	var failed atomic.Bool
	slots, errs := make(semaphore, limit), make([]error, n)
	for i := range n {
		errs[i] = slots.acquire(ctx)
		if errs[i] != nil || failed.Load() {
			break
		}
		running.Go(func() {
			defer slots.release()
			errs[i] = do(i)
			if errs[i] != nil {
				failed.Store(true)
			}
		})
	}
	running.Wait()
	return errors.Join(errs...)
}
