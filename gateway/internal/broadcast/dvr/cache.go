package dvr

import (
	"container/list"
	"context"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/internal/base/memory"
)

// entryOverhead is what a cache counts for an entry besides its value, in bytes.
const entryOverhead = 512

// cache keeps the most recently used values within a limit in bytes and its account's allowance.
// Concurrent requests for a missing value wait for one load. It is safe for concurrent use.
type cache[K comparable, V any] struct {
	limit   int64
	account *memory.Account

	mu      sync.Mutex // guards the fields below
	entries map[K]*cacheEntry[K, V]
	order   list.List // of the keys of loaded entries, the least recently used first
	size    int64
}

type cacheEntry[K comparable, V any] struct {
	done chan struct{} // closed when the load has ended; the fields below are then constant
	loaded[V]
	err       error
	cancelled bool // the request that loaded it has ended, which says nothing about the value
	expires   time.Time
	element   *list.Element // nil until it is stored
}

// loaded is the result of a load.
type loaded[V any] struct {
	value    V
	size     int // bytes
	lifetime time.Duration
}

func newCache[K comparable, V any](limit int64, account *memory.Account) *cache[K, V] {
	c := &cache[K, V]{limit: limit, account: account, entries: map[K]*cacheEntry[K, V]{}}
	account.OnShrink(c.expire)
	return c
}

// get returns the value of a key. If that is missing it calls load, which must end with ctx.
// Errors are not kept.
func (c *cache[K, V]) get(ctx context.Context, key K, load func() (loaded[V], error)) (value V, err error) {
	return c.refresh(ctx, key, func(V) bool { return true }, func(V) (loaded[V], error) { return load() })
}

// refresh is like get, but also replaces a value that is not current. load gets that value, or the
// zero value. isCurrent must not block.
func (c *cache[K, V]) refresh(ctx context.Context, key K, isCurrent func(V) bool, load func(previous V) (loaded[V], error)) (value V, err error) {
	for {
		e, replaced, isNew := c.entry(key, isCurrent)
		if isNew {
			c.fill(ctx, key, e, replaced, load)
			return e.value, e.err
		}
		select {
		case <-e.done:
			if !e.cancelled && (e.err != nil || isCurrent(e.value)) {
				return e.value, e.err
			}
		case <-ctx.Done():
			return value, ctx.Err()
		}
	}
}

// entry returns the entry of a key. If that is new, replaced is the unexpired one before it, or nil.
func (c *cache[K, V]) entry(key K, isCurrent func(V) bool) (e, replaced *cacheEntry[K, V], isNew bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e = c.entries[key]
	switch {
	case e == nil:
	case e.element == nil:
		return e, nil, false
	case !time.Now().Before(e.expires):
		c.remove(key)
	case isCurrent(e.value):
		c.order.MoveToBack(e.element)
		return e, nil, false
	default:
		replaced = e
		c.remove(key)
	}
	e = &cacheEntry[K, V]{done: make(chan struct{}), cancelled: true}
	c.entries[key] = e
	return e, replaced, true
}

// fill loads an entry, or puts back the one that it replaced. If load panics, the entry stays cancelled.
func (c *cache[K, V]) fill(ctx context.Context, key K, e, replaced *cacheEntry[K, V], load func(previous V) (loaded[V], error)) {
	defer func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		defer close(e.done)
		switch {
		case !e.cancelled && e.err == nil:
			e.expires = time.Now().Add(e.lifetime)
			c.store(key, e)
		case replaced != nil:
			c.store(key, replaced)
		default:
			delete(c.entries, key)
		}
	}()
	var previous V
	if replaced != nil {
		previous = replaced.value
	}
	e.loaded, e.err = load(previous)
	e.cancelled = ctx.Err() != nil
}

// store adds a loaded entry. c.mu is held.
func (c *cache[K, V]) store(key K, e *cacheEntry[K, V]) {
	c.entries[key], e.element = e, c.order.PushBack(key)
	c.size += int64(e.size) + entryOverhead
	c.trim()
}

// expire removes the entries that have expired, or that exceed the allowance.
func (c *cache[K, V]) expire() { c.forget(func(K) bool { return false }) }

// clear removes all loaded entries.
func (c *cache[K, V]) clear() { c.forget(func(K) bool { return true }) }

// forget is like expire, and also removes the loaded entries whose keys match.
func (c *cache[K, V]) forget(matches func(K) bool) {
	now := time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	for key, e := range c.entries {
		if e.element != nil && (!now.Before(e.expires) || matches(key)) {
			c.remove(key)
		}
	}
	c.trim()
}

// trim removes the least recently used entries beyond the limit. c.mu is held.
func (c *cache[K, V]) trim() {
	for limit := min(c.limit, c.account.Allowance()); c.size > limit && c.order.Len() > 0; {
		c.remove(c.order.Front().Value.(K)) //nolint:forcetypeassert // nothing else is stored
	}
	c.account.Set(c.size)
}

// remove deletes a loaded entry. c.mu is held.
func (c *cache[K, V]) remove(key K) {
	e := c.entries[key]
	c.order.Remove(e.element)
	c.size -= int64(e.size) + entryOverhead
	delete(c.entries, key)
}
