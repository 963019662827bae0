package events

import (
	"strings"
	"time"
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

// splitSender returns the parts of a Draft.Sender. address is empty if it has none.
func splitSender(sender string) (address, person string) {
	if address, person, found := strings.Cut(sender, "\n"); found {
		return address + "\n", person // differs from the key of an anonymous sender at that address
	}
	return "", sender
}

// senderLimiter limits the rate of messages in a room. The log's mutex guards it.
type senderLimiter struct {
	all  *bucket
	each map[string]*bucket
}

// allow reports whether the limits of the sender and of the room permit another
// message, and counts it.
func (s *senderLimiter) allow(sender string, now time.Time) bool {
	if s.all == nil {
		s.all = &bucket{roomBurst, now}
	}
	address, person := splitSender(sender)
	if s.all.refill(roomRate, roomBurst, now); s.all.tokens > roomReserve && s.each[person] != nil {
		address = ""
	}
	// An address at its limit gets no further buckets, and a person at its limit takes
	// nothing from the address.
	if b := s.each[address]; b != nil && !b.refill(addressRate, addressBurst, now) {
		return false
	}
	return s.take(person, senderRate, senderBurst, now) && s.take(address, addressRate, addressBurst, now) &&
		s.all.take(roomRate, roomBurst, now)
}

// take takes a token from the bucket of a key. The empty key has no limit.
func (s *senderLimiter) take(key string, rate, burst float64, now time.Time) bool {
	if key == "" {
		return true
	}
	b := s.each[key]
	if b == nil {
		if len(s.each) >= maxSenders && !s.evictIdle(now) {
			return false
		}
		if s.each == nil {
			s.each = make(map[string]*bucket)
		}
		b = &bucket{burst, now}
		s.each[key] = b
	}
	return b.take(rate, burst, now)
}

// evictIdle removes the senders that have been idle for as long as a sender's bucket takes to
// refill, and reports whether there is space for another.
func (s *senderLimiter) evictIdle(now time.Time) bool {
	for sender, b := range s.each {
		if now.Sub(b.at).Seconds()*senderRate >= senderBurst {
			delete(s.each, sender)
		}
	}
	return len(s.each) < maxSenders
}

// bucket is a token bucket.
type bucket struct {
	tokens float64
	at     time.Time
}

// refill adds the tokens that are due, and reports whether there is one.
func (b *bucket) refill(rate, burst float64, now time.Time) bool {
	b.tokens = min(burst, b.tokens+max(0, now.Sub(b.at).Seconds())*rate)
	b.at = now
	return b.tokens >= 1
}

func (b *bucket) take(rate, burst float64, now time.Time) bool {
	if !b.refill(rate, burst, now) {
		return false
	}
	b.tokens--
	return true
}
