package events

import (
	"bufio"
	"net"
	"net/http"

	"github.com/sluicemedia/sluice/internal/base/chanlock"
)

// corkHijacker wraps a hijacked connection in a corkConn. Without it, every WebSocket
// message would be a separate write.
type corkHijacker struct {
	http.ResponseWriter
	conn *corkConn // set by Hijack
}

// Hijack implements http.Hijacker.
func (c *corkHijacker) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	conn, rw, err := http.NewResponseController(c.ResponseWriter).Hijack()
	if err != nil {
		return nil, nil, err
	}
	c.conn = &corkConn{Conn: conn}
	rw.Writer.Reset(c.conn)
	return c.conn, rw, nil
}

// maxCorked is the most bytes that a corkConn buffers.
const maxCorked = 32 << 10

// corkConn is a connection that buffers writes between cork and uncork.
type corkConn struct {
	net.Conn

	mu  chanlock.Mutex // guards buf; held during writes to keep them in order
	buf []byte         // nil while uncorked
}

// Write implements net.Conn.
func (c *corkConn) Write(b []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.buf == nil {
		return c.Conn.Write(b)
	}
	if len(c.buf)+len(b) > maxCorked {
		if err := c.flush(); err != nil {
			return 0, err
		}
	}
	if len(b) > maxCorked {
		return c.Conn.Write(b)
	}
	c.buf = append(c.buf, b...)
	return len(b), nil
}

// cork starts buffering writes.
func (c *corkConn) cork() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.buf = make([]byte, 0, 4096)
}

// uncork flushes the buffer and stops buffering.
func (c *corkConn) uncork() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	err := c.flush()
	c.buf = nil
	return err
}

// flush writes the buffer. The caller must hold c.mu.
func (c *corkConn) flush() error {
	if len(c.buf) == 0 {
		return nil
	}
	_, err := c.Conn.Write(c.buf)
	c.buf = c.buf[:0]
	return err
}
