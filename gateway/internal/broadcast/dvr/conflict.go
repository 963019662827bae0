package dvr

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"io/fs"

	"github.com/sluicemedia/sluice/internal/base/objectstore"
	"github.com/sluicemedia/sluice/internal/base/osfile"
)

// A disk that was restored from a snapshot may hold an earlier state of a stored chunk. A media file
// only grows, so of two states one is a prefix of the other, and an upload may only extend it.

// storedState is what the store has under the ID of a chunk that is about to be uploaded.
type storedState struct {
	differs  bool // neither media file is a prefix of the other
	hasMedia bool // the stored media begins with all of the local one
	indexes  []chunk
}

// covering returns a stored chunk that has all the pieces of c, or else c and false.
func (s storedState) covering(c chunk) (chunk, bool) {
	for _, stored := range s.indexes {
		if s.hasMedia && stored.count >= c.count {
			return stored, true
		}
	}
	return c, false
}

func (u *uploader) readStoredState(ctx context.Context, f folder, c chunk) (s storedState, err error) {
	stored, err := u.store.Open(ctx, storeKey(f, c.mediaName()))
	if errors.Is(err, fs.ErrNotExist) {
		return s, nil
	} else if err != nil {
		return s, err
	}
	defer func() { _ = stored.Close() }() // it was only read
	local, err := osfile.Open(u.disk.path(f, c.mediaName()))
	if err != nil {
		return s, err
	}
	defer func() { _ = local.Close() }() // it was only read
	info, err := local.Stat()
	if err != nil {
		return s, err
	}
	isSame, err := haveSamePrefix(local, stored, min(info.Size(), stored.Size))
	if err != nil {
		return s, err
	}
	s.differs, s.hasMedia = !isSame, isSame && stored.Size >= info.Size()
	err = u.store.Walk(ctx, f.seriesName(), f.day, func(o objectstore.Listed) error {
		if other, ok := parseChunk(o.Name); ok && other.chunkID == c.chunkID {
			s.indexes = append(s.indexes, other)
		}
		return nil
	})
	return s, err
}

func haveSamePrefix(a, b io.Reader, size int64) (bool, error) {
	x, y := sha256.New(), sha256.New()
	if _, err := io.CopyN(x, a, size); err != nil {
		return false, err
	}
	_, err := io.CopyN(y, b, size)
	return bytes.Equal(x.Sum(nil), y.Sum(nil)), err
}
