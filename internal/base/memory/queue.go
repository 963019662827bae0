package memory

import "time"

const (
	// block is the precision of SetRounded, in bytes.
	block = 16 << 10
	// MinLag is how far a queue of media may fall behind whatever its allowance, so that a reader
	// that keeps up loses nothing to a burst.
	MinLag = 250 * time.Millisecond
)

// SetRounded is Set for a size that changes with every packet. It charges up to two blocks too
// much, and so mostly writes nothing. Calls must not be concurrent.
func (a *Account) SetRounded(size int) {
	if charged, size := a.Size(), int64(size); size > charged || size < charged-2*block {
		a.Set(size + block)
	}
}

// MustDrop reports whether a queue of size bytes, whose oldest element has waited for lag, has to
// give way.
func (a *Account) MustDrop(size int, lag time.Duration) bool {
	return int64(size) > a.Allowance() && lag > MinLag
}
