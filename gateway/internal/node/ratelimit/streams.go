package ratelimit

import (
	"net/netip"
	"sync"

	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
)

const (
	maxSubnetStreams = 200 // loopback is exempt
	maxRoomStreams   = 5000
	maxStreams       = 20_000
)

// Streams limits open event streams per subnet, per room and in total.
type Streams struct {
	mu       sync.Mutex // guards the fields below
	total    int
	bySubnet map[netip.Addr]int
	byRoom   map[string]int
}

// NewStreams returns a Streams.
func NewStreams() *Streams {
	return &Streams{bySubnet: map[netip.Addr]int{}, byRoom: map[string]int{}}
}

// Open counts a stream until release is called, or returns an error if a limit is reached.
func (s *Streams) Open(subnet netip.Addr, room string) (release func(), err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.total >= maxStreams || s.byRoom[room] >= maxRoomStreams || s.bySubnet[subnet] >= maxSubnetStreams && !subnet.IsLoopback() {
		return nil, problem.New("too-many-listeners")
	}
	s.total++
	s.bySubnet[subnet]++
	s.byRoom[room]++
	return sync.OnceFunc(func() { s.release(subnet, room) }), nil
}

func (s *Streams) release(subnet netip.Addr, room string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.total--
	s.bySubnet[subnet]--
	if s.bySubnet[subnet] == 0 {
		delete(s.bySubnet, subnet)
	}
	s.byRoom[room]--
	if s.byRoom[room] == 0 {
		delete(s.byRoom, room)
	}
}
