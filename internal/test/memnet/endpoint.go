package memnet

import (
	"net/netip"
	"os"
	"time"
)

// packet is a datagram, or the data of one write to a connection.
type packet struct {
	data []byte // nil marks the end of a connection
	from netip.AddrPort
	due  time.Time
}

// endpoint is what TCP and UDP sockets have in common. The network's mutex guards it.
type endpoint struct {
	network *Network
	at      netip.AddrPort

	inbox   []packet
	size    int    // bytes in inbox
	err     error  // of all further reads and writes
	changed signal // of any field, or of the room in the peer's inbox

	readDeadline, writeDeadline time.Time
}

// awaitPacket waits until the first packet has arrived and isOpen returns true.
func (e *endpoint) awaitPacket(isOpen func() bool) error {
	for {
		now := time.Now()
		var due time.Time
		if len(e.inbox) > 0 {
			due = e.inbox[0].due
		}
		switch {
		case e.err != nil:
			return e.err
		case hasCome(e.readDeadline):
			return os.ErrDeadlineExceeded
		case hasCome(due) && isOpen():
			return nil
		}
		e.network.wait(now, e.changed.next(), due, e.readDeadline)
	}
}

func (e *endpoint) setDeadlines(at time.Time, deadlines ...*time.Time) error {
	e.network.mu.Lock()
	defer e.network.mu.Unlock()
	for _, d := range deadlines {
		*d = at
	}
	e.changed.notify()
	return nil
}

func (e *endpoint) SetDeadline(at time.Time) error {
	return e.setDeadlines(at, &e.readDeadline, &e.writeDeadline)
}

func (e *endpoint) SetReadDeadline(at time.Time) error { return e.setDeadlines(at, &e.readDeadline) }

func (e *endpoint) SetWriteDeadline(at time.Time) error { return e.setDeadlines(at, &e.writeDeadline) }
