package recording

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/base/objectstore"
)

// storedBackup is a listing of the objects of one recording ID.
type storedBackup struct {
	store    *objectstore.Store
	room, id string
	chunks   []storedChunk        // in order
	files    []objectstore.Listed // the other objects
}

// storedChunk is a chunk in a listing.
type storedChunk struct {
	chunkID
	size     int64
	modified time.Time
}

// version tells the chunk from a later one with the same name.
func (c storedChunk) version() string {
	return fmt.Sprintf("%s %d %d", c.chunkID, c.size, c.modified.Unix())
}

func (c chunkID) compare(other chunkID) int {
	return cmp.Or(cmp.Compare(c.leg, other.leg), cmp.Compare(c.number, other.number))
}

func listBackup(ctx context.Context, s *objectstore.Store, room, id string) (*storedBackup, error) {
	b := &storedBackup{store: s, room: room, id: id}
	err := s.Walk(ctx, room, id, func(o objectstore.Listed) error {
		if c, ok := parseChunkID(o.Name); ok {
			b.chunks = append(b.chunks, storedChunk{c, o.Size, o.Modified})
		} else {
			b.files = append(b.files, o)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	slices.SortFunc(b.chunks, func(x, y storedChunk) int { return x.compare(y.chunkID) })
	return b, nil
}

// find returns the index that a chunk has, or would have, in b.chunks.
func (b *storedBackup) find(id chunkID) (i int, found bool) {
	return slices.BinarySearchFunc(b.chunks, id, storedChunk.compare)
}

func (b *storedBackup) has(id chunkID) bool {
	_, found := b.find(id)
	return found
}

// cutAtLeg removes the chunks of a leg and of the later ones from the listing, and returns them.
func (b *storedBackup) cutAtLeg(leg int) (rest []storedChunk) {
	i, _ := b.find(chunkID{leg: leg})
	b.chunks, rest = b.chunks[:i], b.chunks[i:]
	return rest
}

// hasManifest reports whether a recording is stored under the ID.
func (b *storedBackup) hasManifest() bool {
	return slices.ContainsFunc(b.files, func(o objectstore.Listed) bool { return o.Name == manifestFile })
}

// newest returns the time of the last upload. The backup must have a chunk.
func (b *storedBackup) newest() time.Time {
	return slices.MaxFunc(b.chunks, func(x, y storedChunk) int { return x.modified.Compare(y.modified) }).modified
}

func (b *storedBackup) key(name string) string { return objectstore.Key(b.room, b.id, name) }

func (b *storedBackup) open(ctx context.Context, c chunkID) (*objectstore.Reader, error) {
	return b.store.Open(ctx, b.key(c.String()))
}

// header reads the header of a chunk. Its errors are those of a chunkReader.
func (b *storedBackup) header(ctx context.Context, c chunkID) (chunkHeader, error) {
	object, err := b.open(ctx, c)
	if err != nil {
		return chunkHeader{}, err
	}
	defer func() { _ = object.Close() }() // it was only read
	return newChunkReader(object).header(b.room, b.id)
}

// limits returns the retention limits of the node that wrote the backup, or nil if they are unknown.
func (b *storedBackup) limits(ctx context.Context) (*retentionLimits, error) {
	for _, c := range slices.Backward(b.chunks) {
		if h, err := b.header(ctx, c.chunkID); !errors.Is(err, errDamagedChunk) {
			return h.Limits, err
		}
	}
	return nil, nil
}
