package ratelimit

import (
	"net/netip"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
)

const (
	// Far more failures than a real client has, and far fewer than guessing a
	// secret needs (RFC 9725 section 5).
	failureBurst = 300
	failureRate  = 50 // per second

	roomBurst = 100
	roomRate  = 10 // per second
)

// Failures limits failed requests per subnet. Successful requests are neither
// counted nor refused, so one client cannot lock out others at the same address.
type Failures struct{ buckets buckets[netip.Addr] }

// NewFailures returns a Failures.
func NewFailures() *Failures {
	return &Failures{buckets[netip.Addr]{burst: failureBurst, rate: failureRate}}
}

// Allow counts a failure and reports whether the subnet is within its limit.
func (f *Failures) Allow(subnet netip.Addr) bool { return f.buckets.take(subnet, time.Now()) }

// Rooms limits requests that write a new room to the registry's log.
type Rooms struct{ buckets buckets[string] }

// NewRooms returns a Rooms.
func NewRooms() *Rooms { return &Rooms{buckets[string]{burst: roomBurst, rate: roomRate}} }

// Take counts a new room for the identity or, if that is empty, for the subnet. It
// returns an error if the limit is exceeded. Anonymous loopback callers are exempt.
func (r *Rooms) Take(subnet netip.Addr, identity string) error {
	key := "token " + identity
	if identity == "" {
		if subnet.IsLoopback() {
			return nil
		}
		key = "address " + subnet.String()
	}
	if !r.buckets.take(key, time.Now()) {
		return problem.New("too-many-rooms")
	}
	return nil
}
