package cluster

import (
	"slices"

	"github.com/hashicorp/raft"
)

// maxCachedEntry limits the memory of a logCache, whose entries stay until newer ones replace them.
const maxCachedEntry = 4 << 10

// logCache keeps the recent small entries of a log in memory.
type logCache struct {
	*raft.LogCache

	store *logStore
}

func newLogCache(store *logStore) (logCache, error) {
	cache, err := raft.NewLogCache(4*maxBatch, store)
	return logCache{cache, store}, err
}

// StoreLog implements raft.LogStore.
func (c logCache) StoreLog(l *raft.Log) error { return c.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore. The cache cannot have other entries with these indexes, because
// raft deletes those first, which empties it.
func (c logCache) StoreLogs(logs []*raft.Log) error {
	if slices.ContainsFunc(logs, func(l *raft.Log) bool { return len(l.Data) > maxCachedEntry }) {
		return c.store.StoreLogs(logs)
	}
	return c.LogCache.StoreLogs(logs)
}
