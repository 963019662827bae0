package rtmp

import "crypto/rand"

const (
	protocolVersion = 3
	handshakeSize   = 1536 // of C1, C2, S1 and S2
)

// hello returns C0 and C1, or S0 and S1 (section 5.2). Their zero field tells the peer not to
// expect the digests of Flash Player.
func hello() []byte {
	b := make([]byte, 1+handshakeSize)
	b[0] = protocolVersion
	rand.Read(b[9:])
	return b
}

// readHello checks the peer's version and returns the size bytes after it, which are valid until
// the next read.
func (c *conn) readHello(size int) ([]byte, error) {
	version, err := c.chunks.in.ReadByte()
	if err != nil {
		return nil, err
	}
	if version != protocolVersion {
		return nil, malformed("the peer uses another protocol")
	}
	b, err := c.chunks.take(size)
	return b.rest, err
}

func (c *conn) serverHandshake() error {
	c1, err := c.readHello(handshakeSize)
	if err != nil {
		return err
	}
	if _, err := c.socket.Write(append(hello(), c1...)); err != nil {
		return err
	}
	_, err = c.chunks.take(handshakeSize) // not all clients repeat S1 in it
	return err
}

func (c *conn) clientHandshake() error {
	if _, err := c.socket.Write(hello()); err != nil {
		return err
	}
	s1s2, err := c.readHello(2 * handshakeSize)
	if err != nil {
		return err
	}
	_, err = c.socket.Write(s1s2[:handshakeSize])
	return err
}
