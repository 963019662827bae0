package jsonbody

import (
	"math/bits"
	"sync"
)

// maxSmall is the size in bytes up to which parsing costs about as much as the request around it.
const maxSmall = 1 << 10

// turns has a lock for each power of two of a value's size.
var turns [bits.UintSize]sync.Mutex

// takeTurn waits until no other value of a similar size is being parsed. A large one can take
// milliseconds. Go's scheduler has no priorities, so hundreds at once would delay all media for seconds.
func takeTurn(value []byte) (done func()) {
	if len(value) <= maxSmall {
		return func() {}
	}
	turn := &turns[bits.Len(uint(len(value)))]
	turn.Lock()
	return turn.Unlock
}
