package relay

import (
	"net"

	"golang.org/x/sys/unix"
)

// maxUnsent limits the unsent bytes in the kernel's buffer, where packets of higher
// priority cannot overtake them.
const maxUnsent = 32 << 10

// tune sets socket options for media. Options that the kernel lacks are ignored.
func tune(conn *net.TCPConn) {
	raw, err := conn.SyscallConn()
	if err != nil {
		return
	}
	_ = raw.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, maxUnsent)
		// BBR does not treat every lost packet as congestion.
		_ = unix.SetsockoptString(int(fd), unix.IPPROTO_TCP, unix.TCP_CONGESTION, "bbr")
	})
}
