package hls

import (
	"sync"

	"github.com/sluicemedia/sluice/cluster"
)

// roomCache keeps the settings of rooms with HLS. Decoding them from the registry for
// every media request took an eighth of the node's CPU time.
type roomCache struct {
	load func(name string) (cluster.Room, bool)

	mu      sync.RWMutex // guards the fields below
	rooms   map[string]cluster.Room
	version uint64 // counts the calls of clear
}

// get returns a room's settings, which the caller must not modify.
func (c *roomCache) get(name string) cluster.Room {
	c.mu.RLock()
	room, cached := c.rooms[name]
	version := c.version
	c.mu.RUnlock()
	if cached {
		return room
	}
	room, _ = c.load(name)
	if room.HLS {
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.version == version { // otherwise the room may have changed since it was read
			c.rooms[room.Name] = room
		}
	}
	return room
}

// clear forgets all rooms. It is called after any of them has changed.
func (c *roomCache) clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	clear(c.rooms)
	c.version++
}
