package rtspout

import (
	"net/netip"
	"slices"
	"sync"

	"github.com/sluicemedia/sluice/internal/node/ratelimit"
)

// maxPending limits the connections without a session.
const maxPending = 512

// pendingSet holds the connections without a session. The zero value is empty.
type pendingSet struct {
	mu    sync.Mutex // guards conns
	conns []*conn    // oldest first
}

// add adds c. Above the limit it removes and returns the oldest connection of the subnet that
// has the most, so that one caller cannot keep others out.
func (s *pendingSet) add(c *conn) (evicted *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.conns = append(s.conns, c); len(s.conns) <= maxPending {
		return nil
	}
	counts, most, at := map[netip.Addr]int{}, 0, 0
	for i, other := range slices.Backward(s.conns) {
		subnet := ratelimit.Subnet(other.remote)
		if counts[subnet]++; counts[subnet] >= most {
			evicted, most, at = other, counts[subnet], i
		}
	}
	s.conns = slices.Delete(s.conns, at, at+1)
	return evicted
}

func (s *pendingSet) remove(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.conns = slices.DeleteFunc(s.conns, func(other *conn) bool { return other == c })
}
