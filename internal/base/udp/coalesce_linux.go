package udp

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// coalesceTick is the pause between two reads of a busy socket.
	coalesceTick = 2 * time.Millisecond
	// trafficPeriod is how often the way of waiting is chosen.
	trafficPeriod = 500 * time.Millisecond
	// minCoalesceBuffer holds a tick of 4 Gbit/s, with the kernel's overhead.
	minCoalesceBuffer = 2 << 20
)

// Coalesce makes a Reader take datagrams every 2 ms while they arrive all the time, instead of
// waking for each. It does nothing if the receive buffer is too small to wait that long.
//
// Call it before any other use of c. It replaces c.Socket, which only a Reader can read afterwards.
// The old socket and c.UDPConn must no longer be used.
func (c *Conn) Coalesce() error {
	if c.UDPConn == nil {
		return nil
	}
	var size int // 0 if unknown
	err := c.sender.raw.Control(func(fd uintptr) { size, _ = unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RCVBUF) })
	if size < minCoalesceBuffer {
		return err
	}
	return c.coalesce()
}

func (c *Conn) coalesce() error {
	unwatched, err := duplicate(c.UDPConn)
	if err != nil {
		return err
	}
	c.Socket = &coalescer{Socket: c.Socket, unwatched: unwatched, watched: c.UDPConn, raw: c.sender.raw, traffic: traffic{start: time.Now()}}
	c.sender.raw = unwatched.sender.raw
	return nil
}

// coalescer is a socket that leaves the runtime's poller while it is busy. The poller would wake
// a thread for every datagram, even if no goroutine waits for one.
type coalescer struct {
	Socket    // the first watched descriptor, for its address
	unwatched *SendOnly

	// Used only by the Reader.
	raw     syscall.RawConn // of watched; nil while reading by the clock
	traffic traffic

	mu      sync.Mutex // guards watched, and orders opening it with Close
	watched io.Closer
}

// wait calls b.drain whenever there may be datagrams, until it returns true.
func (c *coalescer) wait(b *batch) error {
	var done bool
	drain := func(fd uintptr) {
		before := b.received
		done = b.drain(fd)
		c.traffic.add(time.Now(), b.received != before)
	}
	untilBusy := func(fd uintptr) bool { drain(fd); return done || c.traffic.busy }
	for {
		if c.raw != nil {
			if err := c.raw.Read(untilBusy); err != nil || done {
				return closedIf(err)
			}
			c.raw = nil
			c.unwatch()
		}
		if err := c.unwatched.sender.raw.Control(drain); err != nil || done {
			return closedIf(err)
		}
		if c.traffic.busy || !c.watch() {
			time.Sleep(coalesceTick)
		}
	}
}

// closedIf translates the only error of a descriptor without deadlines. Package os has its own for it.
func closedIf(err error) error {
	if err != nil {
		return net.ErrClosed
	}
	return nil
}

// watch adds a descriptor to the poller. It fails if the process has none to spare.
func (c *coalescer) watch() (ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	fd, err := dup(c.unwatched.sender.raw)
	if err != nil {
		return false
	}
	file := os.NewFile(uintptr(fd), "udp")
	raw, err := file.SyscallConn()
	if err != nil || file.SetReadDeadline(time.Time{}) != nil { // the latter fails if the poller refused the file
		_ = file.Close() // only one of two descriptors
		return false
	}
	c.watched, c.raw = file, raw
	return true
}

func (c *coalescer) unwatch() {
	c.mu.Lock()
	watched := c.watched
	c.watched = nil
	c.mu.Unlock()
	if watched != nil {
		_ = watched.Close() // only one of two descriptors
	}
}

// WriteToUDPAddrPort is SendOnly.WriteToUDPAddrPort.
func (c *coalescer) WriteToUDPAddrPort(b []byte, to netip.AddrPort) (int, error) {
	return c.unwatched.WriteToUDPAddrPort(b, to)
}

// SyscallConn implements syscall.Conn.
func (c *coalescer) SyscallConn() (syscall.RawConn, error) { return c.unwatched.SyscallConn() }

// Close closes the socket.
func (c *coalescer) Close() error {
	defer c.unwatch() // watch fails by then
	err := c.unwatched.Close()
	if errors.Is(err, os.ErrClosed) {
		return net.ErrClosed
	}
	return err
}

// traffic decides whether reading by the clock saves enough wake-ups to be worth its delay.
type traffic struct {
	busy bool

	// Of the current period, counting only reads that found datagrams.
	start        time.Time
	reads, ticks int
	lastTick     int
}

// add counts a read. A socket becomes busy at two reads per tick, and stays so while half of the
// ticks have input. A few streams do not reach that, because their frames arrive in bursts.
func (t *traffic) add(now time.Time, found bool) {
	tick := int(now.Sub(t.start) / coalesceTick)
	if found {
		t.reads++
		if tick != t.lastTick {
			t.ticks, t.lastTick = t.ticks+1, tick
		}
	}
	if tick >= int(trafficPeriod/coalesceTick) {
		*t = traffic{start: now, busy: 2*t.ticks >= tick && (t.busy || t.reads >= 2*tick)}
	}
}
