package cluster

import (
	"errors"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
)

func TestLogCacheKeepsOnlySmallEntries(t *testing.T) {
	store, err := openLogStore(filepath.Join(t.TempDir(), logFile), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	cache, err := newLogCache(store)
	if err != nil {
		t.Fatal(err)
	}
	for i, size := range []int{maxCachedEntry, maxCachedEntry + 1} {
		stored := &raft.Log{Index: uint64(i + 1), Term: 1, Data: make([]byte, size)}
		var got raft.Log
		if err := errors.Join(cache.StoreLog(stored), cache.GetLog(stored.Index, &got)); err != nil || len(got.Data) != size {
			t.Fatalf("got %d bytes and %v, want %d", len(got.Data), err, size)
		}
		if isCached, want := &got.Data[0] == &stored.Data[0], size <= maxCachedEntry; isCached != want {
			t.Errorf("%d bytes: cached is %t, want %t", size, isCached, want)
		}
	}
}
