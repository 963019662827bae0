package hls

import (
	"container/list"
	"context"
	"strings"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/internal/base/memory"
)

const (
	// entryOverhead is what the cache counts for an entry besides its body, in bytes.
	entryOverhead = 512
	// minCached is how long an entry stays whatever the allowance. Players at the live edge ask
	// for a part at about the same time, and would otherwise each get a copy.
	minCached = time.Second
)

// cache holds responses within a limit in bytes. It evicts the oldest first, which for a
// live stream are also the least wanted, so a hit changes nothing. It charges each response to its
// room for as long as that is stored or being transferred.
type cache struct {
	limit  int64
	ledger *memory.Ledger

	mu      sync.RWMutex // guards the fields below
	entries map[Request]*list.Element
	order   list.List // of *entry, oldest first
	size    int64
	rooms   map[string]*roomFiles
}

// roomFiles is the account of a room's responses. It is open while there are any.
type roomFiles struct {
	room    string
	account *memory.Account
	count   int
	ended   context.Context //nolint:containedctx // done when the ledger has ended the account
	end     context.CancelFunc
}

type entry struct {
	request         Request
	response        *Response
	stored, expires time.Time
}

// size includes a playlist's compressed copy, which may be made later.
func (e *entry) size() int64 {
	size := int64(len(e.response.Body))
	if e.request.isPlaylist() {
		size *= 2
	}
	return size + entryOverhead
}

func newCache(limit int64, ledger *memory.Ledger) *cache {
	return &cache{limit: limit, ledger: ledger, entries: map[Request]*list.Element{}, rooms: map[string]*roomFiles{}}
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

// put stores a response for a time, unless it exceeds the whole limit.
func (c *cache) put(r Request, response *Response, lifetime time.Duration) {
	now := time.Now()
	e := &entry{r, response, now, now.Add(lifetime)}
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
	c.hold(r.room, response)
	c.trim(response.charged)
}

// pin charges a response to a room until release is called. ended is done if its transfer has to stop.
func (c *cache) pin(room string, response *Response) (ended context.Context, release func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.hold(room, response)
	return response.charged.ended, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.release(response)
	}
}

// hold adds a holder of a response, and charges it for the first. c.mu is held.
func (c *cache) hold(room string, response *Response) {
	response.holders++
	if response.holders > 1 {
		return
	}
	files := c.rooms[room]
	if files == nil {
		files = c.openRoom(strings.Clone(room))
	}
	files.count++
	files.account.Add(int64(len(response.Body)) + entryOverhead)
	response.charged = files
}

// release undoes hold. c.mu is held.
func (c *cache) release(response *Response) {
	response.holders--
	if response.holders > 0 {
		return
	}
	files := response.charged
	response.charged = nil
	files.account.Add(-int64(len(response.Body)) - entryOverhead)
	files.count--
	if files.count == 0 {
		files.account.Close()
		c.closeRoom(files)
	}
}

// openRoom adds the account of a room. c.mu is held.
func (c *cache) openRoom(room string) *roomFiles {
	files := &roomFiles{room: room, account: c.ledger.OpenRoom(room, memory.HLS)}
	files.ended, files.end = context.WithCancel(context.Background()) //nolint:forbidigo // it outlives the request that opens it
	files.account.OnShrink(func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.trim(files)
	})
	files.account.OnEnd(func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.closeRoom(files)
		c.removeIf(func(e *entry) bool { return e.response.charged == files })
	})
	c.rooms[room] = files
	return files
}

// closeRoom stops the transfers of an account, and gives later responses a new one. c.mu is held.
func (c *cache) closeRoom(files *roomFiles) {
	files.end()
	if c.rooms[files.room] == files {
		delete(c.rooms, files.room)
	}
}

// trim removes a room's oldest entries beyond its allowance. It keeps those that are being sent,
// whose memory it would not free. c.mu is held.
func (c *cache) trim(files *roomFiles) {
	exceeds := func() bool { return files.account.Size() > files.account.Allowance() }
	if !exceeds() {
		return
	}
	now := time.Now()
	c.removeIf(func(e *entry) bool {
		return e.response.charged == files && e.response.holders == 1 && now.Sub(e.stored) >= minCached && exceeds()
	})
}

// expire removes the expired entries.
func (c *cache) expire() {
	now := time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.removeIf(func(e *entry) bool { return !now.Before(e.expires) })
}

// removeRoom removes the entries of a room.
func (c *cache) removeRoom(room string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.removeIf(func(e *entry) bool { return e.request.room == room })
}

// removeIf deletes the entries that match, the oldest first. c.mu is held.
func (c *cache) removeIf(matches func(*entry) bool) {
	for element := c.order.Front(); element != nil; {
		next := element.Next()
		if matches(entryOf(element)) {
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
	c.release(e.response)
}

func (c *cache) bytes() int64 {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.size
}

func entryOf(element *list.Element) *entry {
	return element.Value.(*entry) //nolint:forcetypeassert // nothing else is stored
}
