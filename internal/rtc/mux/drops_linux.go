package mux

import (
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// The size of the SO_MEMINFO result and the index of its drop counter, from
// linux/sock_diag.h.
const (
	memInfoWords = 9
	memInfoDrops = 8
)

// socketDrops returns how many datagrams the kernel has dropped because the socket's
// receive buffer was full, or 0 if the count is unavailable.
func socketDrops(conn syscall.Conn) (drops uint64) {
	raw, err := conn.SyscallConn()
	if err != nil {
		return 0 // the socket is closed
	}
	_ = raw.Control(func(fd uintptr) { // fails only if the socket is closed
		var words [memInfoWords]uint32
		size := uint32(unsafe.Sizeof(words))
		_, _, errno := unix.Syscall6(unix.SYS_GETSOCKOPT, fd, unix.SOL_SOCKET, unix.SO_MEMINFO,
			uintptr(unsafe.Pointer(&words)), uintptr(unsafe.Pointer(&size)), 0) //nolint:gosec // x/sys has no call for this option
		if errno == 0 && size == uint32(unsafe.Sizeof(words)) {
			drops = uint64(words[memInfoDrops])
		}
	})
	return drops
}
