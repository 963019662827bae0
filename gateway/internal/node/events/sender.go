package events

import (
	"strings"
	"time"

	"golang.org/x/time/rate"
)

// Rate limits in messages per second, and their bursts, for one sender, for the claimed
// identities of one address, and for a whole room.
const (
	senderRate, senderBurst   = 20, 60
	addressRate, addressBurst = 250, 1000
	roomRate, roomBurst       = 1000, 2000
	maxSenders                = 4096 // senders and addresses tracked per room

	// While a room has more than roomReserve of its burst left, an address is charged only for
	// the first message of each identity.
	roomReserve = roomBurst * 3 / 4
)

// limitKey names what a limit applies to. The zero value is a sender without limits.
type limitKey struct {
	kind keyKind
	name string
}

// keyKind keeps equal names apart, such as an address and the anonymous sender at that address.
type keyKind uint8

const (
	personKey keyKind = iota
	addressKey
	roomKey
)

// splitSender returns the keys of a Draft.Sender. address is zero if it has none.
func splitSender(sender string) (address, person limitKey) {
	if host, name, found := strings.Cut(sender, "\n"); found {
		return limitKey{addressKey, host}, limitKey{personKey, name}
	}
	return limitKey{}, limitKey{personKey, sender}
}

// senderLimiter limits the rate of messages in a room. The log's mutex guards it.
type senderLimiter struct {
	all  *rate.Limiter
	each map[limitKey]*bucket
}

// bucket is the token bucket of a sender or an address.
type bucket struct {
	*rate.Limiter
	used time.Time // of the last message, even if it was refused
}

// allow reports whether the limits of the sender and of the room permit another
// message, and counts it.
func (s *senderLimiter) allow(sender string, now time.Time) bool {
	if s.all == nil {
		s.all = rate.NewLimiter(roomRate, roomBurst)
	}
	address, person := splitSender(sender)
	if s.all.TokensAt(now) > roomReserve && s.each[person] != nil {
		address = limitKey{}
	}
	// An address at its limit gets no further buckets, and a person at its limit takes
	// nothing from the address.
	if b := s.each[address]; b != nil {
		b.used = now
		if b.TokensAt(now) < 1 {
			return false
		}
	}
	return s.take(person, senderRate, senderBurst, now) && s.take(address, addressRate, addressBurst, now) && s.all.AllowN(now, 1)
}

// take takes a token from the bucket of a key. The zero key has no limit.
func (s *senderLimiter) take(key limitKey, limit rate.Limit, burst int, now time.Time) bool {
	if key == (limitKey{}) {
		return true
	}
	b := s.each[key]
	if b == nil {
		if len(s.each) >= maxSenders && !s.evictIdle(now) {
			return false
		}
		if s.each == nil {
			s.each = make(map[limitKey]*bucket)
		}
		b = &bucket{Limiter: rate.NewLimiter(limit, burst)}
		s.each[key] = b
	}
	b.used = now
	return b.AllowN(now, 1)
}

// evictIdle removes the senders that have been idle for as long as a sender's bucket takes to
// refill, and reports whether there is space for another.
func (s *senderLimiter) evictIdle(now time.Time) bool {
	for sender, b := range s.each {
		if now.Sub(b.used).Seconds()*senderRate >= senderBurst {
			delete(s.each, sender)
		}
	}
	if len(s.each) == 0 {
		s.each = nil // an empty map keeps its memory
	}
	return len(s.each) < maxSenders
}
