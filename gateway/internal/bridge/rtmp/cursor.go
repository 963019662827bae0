package rtmp

import (
	"fmt"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
)

// cursor reads fields from a message. Past its end, it returns zero values and sets failed.
type cursor struct {
	rest   []byte
	failed bool
}

func (c *cursor) fail() { c.rest, c.failed = nil, true }

// bytes returns the next n bytes without copying them.
func (c *cursor) bytes(n int) []byte {
	if n < 0 || n > len(c.rest) {
		c.fail()
		return nil
	}
	b := c.rest[:n:n]
	c.rest = c.rest[n:]
	return b
}

// number reads a big-endian integer of at most four bytes.
func (c *cursor) number(size int) (n int) {
	for _, b := range c.bytes(size) {
		n = n<<8 | int(b)
	}
	return n
}

// prefixed reads a length of size bytes, and returns that many bytes.
func (c *cursor) prefixed(size int) []byte { return c.bytes(c.number(size)) }

func appendUint24(b []byte, n uint32) []byte { return append(b, byte(n>>16), byte(n>>8), byte(n)) }

// malformed returns an error that wraps bridge.ErrMalformed.
func malformed(format string, args ...any) error {
	return fmt.Errorf("%w: RTMP: %s", bridge.ErrMalformed, fmt.Sprintf(format, args...))
}
