package rawio

import (
	"net"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// batchSize is below the initial receive window of 64 KiB, so that waiting never slows the peer.
const batchSize = 48 << 10

// Batcher returns a function for one goroutine. For the duration that it is given, a read of c that
// has to wait wakes only for batchSize bytes, the end of the stream or its deadline.
func Batcher(c net.Conn) func(time.Duration) {
	if outer, ok := c.(interface{ NetConn() net.Conn }); ok {
		return Batcher(outer.NetConn())
	}
	tcp, ok := c.(*net.TCPConn)
	if !ok {
		return func(time.Duration) {}
	}
	begin, end := lowWaterSetter(tcp, batchSize), time.AfterFunc(time.Hour, lowWaterSetter(tcp, 1))
	end.Stop() // until the first batch
	return func(d time.Duration) {
		begin()
		end.Reset(d)
	}
}

// lowWaterSetter returns a function that sets SO_RCVLOWAT. Lowering it wakes a reader if there are
// enough bytes. It fails only for a closed socket.
func lowWaterSetter(c *net.TCPConn, size int32) func() {
	set := func(fd uintptr) {
		_, _, _ = unix.RawSyscall6(unix.SYS_SETSOCKOPT, fd, unix.SOL_SOCKET, unix.SO_RCVLOWAT,
			uintptr(unsafe.Pointer(&size)), unsafe.Sizeof(size), 0) //nolint:gosec // for the kernel
	}
	raw, err := c.SyscallConn()
	if err != nil {
		return func() {}
	}
	return func() { _ = raw.Control(set) }
}
