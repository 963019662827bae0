package rtmp

import (
	"bufio"
	"encoding/binary"
	"io"
	"net"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
)

const (
	// setupTimeout and maxSetupSize limit what precedes the response to the publish command.
	setupTimeout = 10 * time.Second
	maxSetupSize = 64 << 10
	// setupBufferSize is the most that is read at once until then.
	setupBufferSize = 4 << 10
	// closeTimeout limits the delivery of the last messages.
	closeTimeout = time.Second
	// bufferSize is the most that is read or written at once.
	bufferSize = 32 << 10
	// minWindow keeps a peer from asking for an acknowledgement of every byte.
	minWindow = 4 << 10
)

// conn exchanges messages and handles those that control the protocol. One goroutine may receive
// while others send.
type conn struct {
	socket net.Conn
	// setup is set while a client is not accepted: maxSetupSize applies, and writes leave the
	// socket's deadline alone.
	setup bool

	chunks chunkReader
	// The counts are in bytes and wrap. window is 0 until the peer asks for acknowledgements.
	received, acknowledged, window uint32

	// sending guards the fields below. It is a channel because it is held during writes, and
	// virtual time does not advance while a goroutine waits for a mutex.
	sending   chan struct{}
	chunkSize int
	out       []byte
	sendErr   error // of the first failed write, which may have ended inside a message
}

func newConn(socket net.Conn) *conn { return newConnWithBuffer(socket, bufferSize) }

// newSetupConn returns the connection of a client that is not accepted yet.
func newSetupConn(socket net.Conn) *conn {
	c := newConnWithBuffer(socket, setupBufferSize)
	c.setup = true
	return c
}

func newConnWithBuffer(socket net.Conn, size int) *conn {
	c := &conn{socket: socket, sending: make(chan struct{}, 1), chunkSize: defaultChunkSize}
	c.chunks = chunkReader{in: bufio.NewReaderSize(c, size), size: defaultChunkSize, streams: map[int]*chunkStream{}, report: func(int) {}}
	return c
}

// endSetup lets the client send media.
func (c *conn) endSetup() {
	c.setup, c.chunks.accepted = false, true
	unread := io.LimitReader(c.chunks.in, int64(c.chunks.in.Buffered()))
	c.chunks.in = bufio.NewReaderSize(io.MultiReader(unread, c), bufferSize)
}

// Read counts the bytes that the chunk reader takes from the socket.
func (c *conn) Read(b []byte) (int, error) {
	if c.setup {
		if c.received >= maxSetupSize {
			return 0, malformed("more than %d KiB before the publish command", maxSetupSize>>10)
		}
		b = b[:min(len(b), maxSetupSize-int(c.received))]
	}
	n, err := c.socket.Read(b)
	c.received += uint32(n)
	return n, err
}

// receive returns the next message that does not control the protocol.
func (c *conn) receive() (message, error) {
	for {
		m, complete, err := c.chunks.read()
		if err != nil {
			return m, err
		}
		// A peer may stop sending at the end of its window, so do not wait for that.
		if c.window > 0 && c.received-c.acknowledged >= c.window/2 {
			c.acknowledged = c.received
			c.respond(controlMessage(typeAck, c.received))
		}
		if !complete {
			continue
		}
		if m.kind > typePeerBandwidth {
			return m, nil
		}
		if err := c.control(m); err != nil {
			return m, err
		}
	}
}

func (c *conn) control(m message) error {
	body := cursor{rest: m.body}
	switch m.kind {
	case typeChunkSize:
		c.chunks.size = int(int32(body.number(4)))
		if c.chunks.size < 1 {
			return malformed("invalid chunk size")
		}
	case typeAbort:
		c.chunks.release(c.chunks.streams[body.number(4)])
	case typeWindowSize:
		c.window = max(uint32(body.number(4)), minWindow)
	case typeUserControl:
		if body.number(2) == eventPing {
			c.respond(eventMessage(eventPong, uint32(body.number(4))))
		}
	}
	return nil
}

// respond sends a message whose failure must not end reading: the last frames of a peer that has
// closed may still be buffered. The next send returns the error.
func (c *conn) respond(m message) { _ = c.send(m) }

// send writes messages. One that sets the chunk size applies to those after it.
func (c *conn) send(messages ...message) error {
	c.sending <- struct{}{}
	defer func() { <-c.sending }()
	return c.write(bridge.SilenceTimeout, messages)
}

// sendLast sends messages unless that would have to wait for another write.
func (c *conn) sendLast(messages ...message) {
	select {
	case c.sending <- struct{}{}:
		_ = c.write(closeTimeout, messages) // the connection is closed anyway
		<-c.sending
	default:
	}
}

// write fails if the peer does not accept bufferSize bytes within the timeout. The caller must
// hold sending.
func (c *conn) write(timeout time.Duration, messages []message) error {
	c.out = c.out[:0]
	for _, m := range messages {
		c.out = appendChunks(c.out, m, c.chunkSize)
		if m.kind == typeChunkSize {
			c.chunkSize = int(binary.BigEndian.Uint32(m.body))
		}
	}
	for part := range slices.Chunk(c.out, bufferSize) {
		if c.sendErr != nil {
			break
		}
		if !c.setup {
			_ = c.socket.SetWriteDeadline(time.Now().Add(timeout)) // Write reports a closed socket
		}
		_, c.sendErr = c.socket.Write(part)
	}
	return c.sendErr
}
