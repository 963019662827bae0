package dvr

import (
	"context"
	"math"

	"github.com/sluicemedia/sluice/internal/base/memory"
)

const (
	maxIndexLoads = 16
	// usualIndexSize exceeds the index of five minutes with several renditions, in bytes.
	usualIndexSize = 512 << 10
)

// indexLoader limits the bytes of the indexes that are being read and parsed. Publishers decide how
// large those are, so only one at a time may exceed usualIndexSize.
type indexLoader struct {
	usual, large semaphore
	account      *memory.Account
}

func newIndexLoader(account *memory.Account) *indexLoader {
	return &indexLoader{make(semaphore, maxIndexLoads), make(semaphore, 1), account}
}

// load parses an index. read returns it up to a limit in bytes, and may be called twice.
func (l *indexLoader) load(ctx context.Context, read func(limit int64) ([]byte, error)) (*index, error) {
	x, err := l.loadWithin(ctx, l.usual, usualIndexSize, read)
	if x == nil && err == nil {
		return l.loadWithin(ctx, l.large, maxIndexSize, read)
	}
	return x, err
}

// loadWithin returns nil without an error if the index needs a higher limit.
func (l *indexLoader) loadWithin(ctx context.Context, slots semaphore, limit int64, read func(limit int64) ([]byte, error)) (*index, error) {
	if err := slots.acquire(ctx); err != nil {
		return nil, err
	}
	defer slots.release()
	b, err := read(limit)
	if err != nil || int64(len(b)) == limit && limit < maxIndexSize {
		return nil, err
	}
	size := 2 * int64(cap(b)) // with what is parsed from it
	l.account.Add(size)
	defer l.account.Add(-size)
	return parseIndex(b, math.MaxInt64), nil
}
