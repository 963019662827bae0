package dvr

import (
	"context"
	"crypto/rand"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/internal/base/objectstore"
)

// Providers charge most for listings, so that of a folder is reused for as long as it is complete.
// A chunk reaches the store only from a disk, and is listed there until it is removed. So each node
// reports a version of the folder that changes with every removal, and the store is listed again,
// after the nodes, when a version has changed. Timers only catch changes by others.

const (
	// The finished days of a series take turns in being listed again, one in each slot.
	refreshSlot  = 2 * time.Minute
	refreshSlots = 33

	// storeListingLifetime is how long a listing is kept, for the case that the next one fails.
	storeListingLifetime = 2 * time.Hour
)

// storeListing is what the store has in a folder.
type storeListing struct {
	listing // its versions are those that the nodes had before the last attempt

	refreshAt  time.Time
	isComplete bool // no chunk has left a disk since the last attempt that succeeded
}

// ofStore returns the store's listing of a folder, which has all chunks that had left the disks when
// the nodes were listed. storedDays, unless nil, saves the requests for empty folders.
func (l *lister) ofStore(ctx context.Context, f folder, nodes listing, storedDays func() ([]string, error)) (listing, error) {
	isCurrent := func(s storeListing) bool {
		return time.Now().Before(s.refreshAt) && maps.Equal(s.versions, nodes.versions)
	}
	result, err := l.stored.refresh(ctx, f, isCurrent, func(previous storeListing) (loaded[storeListing], error) {
		now := time.Now()
		isToday := f.day >= millisOf(now).day()
		hasVersions := !slices.Contains(slices.Collect(maps.Values(nodes.versions)), "")
		if isToday || len(previous.chunks) > 0 {
			storedDays = nil
		}
		chunks, err := l.loadFromStore(ctx, f, storedDays)
		next := storeListing{listing{chunks: chunks, versions: nodes.versions}, now.Add(listingLifetime), true}
		if err != nil {
			next.chunks, next.refreshAt = previous.chunks, time.Now().Add(failureLifetime)
			next.isComplete = previous.isComplete && hasVersions && maps.Equal(previous.versions, nodes.versions)
			next.absent = absences{{holder: storeName}}
			if !next.isComplete {
				next.absent = absences{absenceFrom(storeName, f)}
			}
		} else if !isToday && hasVersions {
			next.refreshAt = nextRefresh(f, len(chunks) == 0, now)
		}
		return loaded[storeListing]{next, next.memory(), storeListingLifetime}, ctx.Err()
	})
	return result.listing, err
}

// nextRefresh returns the next slot of a finished day. All empty days have the first, because they
// share one request.
func nextRefresh(f folder, isEmpty bool, now time.Time) time.Time {
	const period = refreshSlots * refreshSlot
	var offset time.Duration
	if !isEmpty {
		number := int64(f.start()) / day.Milliseconds()
		offset = time.Duration(1+number%(refreshSlots-1)) * refreshSlot
	}
	return now.Add(period - now.Sub(now.Add(-offset).Truncate(period).Add(offset)))
}

func (l *lister) loadFromStore(ctx context.Context, f folder, storedDays func() ([]string, error)) (chunks []heldChunk, err error) {
	if storedDays != nil {
		if days, err := storedDays(); err != nil || !slices.Contains(days, f.day) {
			return nil, err
		}
	}
	err = retryStalled(ctx, []time.Duration{listTimeout, listTimeout}, func(ctx context.Context) error {
		chunks = nil
		return l.store.Walk(ctx, f.seriesName(), f.day, func(o objectstore.Listed) error {
			if c, ok := parseChunk(o.Name); ok {
				chunks = append(chunks, newHeldChunk(c, storeName))
			}
			return nil
		})
	})
	sortChunks(chunks)
	return chunks, err
}

// storedDays returns the days of a series that have an object in the store.
func (l *lister) storedDays(ctx context.Context, s series) (days []string, err error) {
	err = retryStalled(ctx, []time.Duration{listTimeout, listTimeout}, func(ctx context.Context) (err error) {
		days, err = l.store.IDs(ctx, s.seriesName())
		return err
	})
	return days, err
}

// folderVersions has the versions of this node's folders. The zero value is ready.
type folderVersions struct {
	mu      sync.Mutex // guards the fields below
	initial string     // differs with each run
	changed map[folder]folderVersion
}

type folderVersion struct {
	name  string
	since time.Time
}

// change gives a folder a new version. Call it before a chunk is removed.
func (v *folderVersions) change(f folder) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.changed == nil {
		v.changed = map[folder]folderVersion{}
	}
	if _, known := v.changed[f]; !known {
		maps.DeleteFunc(v.changed, func(_ folder, old folderVersion) bool { return time.Since(old.since) > 2*storeListingLifetime })
	}
	v.changed[f] = folderVersion{rand.Text(), time.Now()}
}

func (v *folderVersions) of(f folder) string {
	v.mu.Lock()
	defer v.mu.Unlock()
	if version, ok := v.changed[f]; ok {
		return version.name
	}
	if v.initial == "" {
		v.initial = rand.Text()
	}
	return v.initial
}
