package hls

import (
	"container/list"
	"sync"
	"time"
)

// entryOverhead is what the cache counts for an entry besides its body, in bytes.
const entryOverhead = 512

// cache holds responses within a limit in bytes. It evicts the oldest first, which for a
// live stream are also the least wanted, so a hit changes nothing.
type cache struct {
	limit int64

	mu      sync.RWMutex // guards the fields below
	entries map[Request]*list.Element
	order   list.List // of *entry, oldest first
	size    int64
}

type entry struct {
	request  Request
	response *Response
	expires  time.Time
}

// size includes a playlist's compressed copy, which may be made later.
func (e *entry) size() int64 {
	size := int64(len(e.response.Body))
	if e.request.IsPlaylist() {
		size *= 2
	}
	return size + entryOverhead
}

func newCache(limit int64) *cache {
	return &cache{limit: limit, entries: map[Request]*list.Element{}}
}

// get returns an unexpired response, or nil.
func (c *cache) get(r Request) *Response {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if element := c.entries[r]; element != nil {
		if e := entryOf(element); time.Now().Before(e.expires) {
			return e.response
		}
	}
	return nil
}

// put stores a response for the lifetime of its request, unless it exceeds the whole limit.
func (c *cache) put(r Request, response *Response) {
	e := &entry{r, response, time.Now().Add(r.lifetime())}
	if e.size() > c.limit {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if old := c.entries[r]; old != nil {
		c.remove(old)
	}
	for c.size+e.size() > c.limit {
		c.remove(c.order.Front())
	}
	c.entries[r] = c.order.PushBack(e)
	c.size += e.size()
}

// expire removes the expired entries.
func (c *cache) expire() {
	now := time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	for element := c.order.Front(); element != nil; {
		next := element.Next()
		if !now.Before(entryOf(element).expires) {
			c.remove(element)
		}
		element = next
	}
}

// remove deletes an entry. c.mu is held.
func (c *cache) remove(element *list.Element) {
	e := entryOf(element)
	c.order.Remove(element)
	delete(c.entries, e.request)
	c.size -= e.size()
}

func (c *cache) bytes() int64 {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.size
}

func entryOf(element *list.Element) *entry {
	return element.Value.(*entry) //nolint:forcetypeassert // nothing else is stored
}
