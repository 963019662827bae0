package rawio

import (
	"io"
	"net"
	"os"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// maxBurst is the number of reads without waiting after which the monitor must run, so that it
// preempts the reader of a flood.
const maxBurst = 4

// Reader returns a reader of c for one goroutine at a time. Deadlines and Close apply to it.
func Reader(c net.Conn) io.Reader {
	tcp, ok := c.(*net.TCPConn)
	if !ok {
		return c
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return c
	}
	r := &reader{raw: raw}
	r.try = r.read
	return r
}

type reader struct {
	raw   syscall.RawConn
	try   func(fd uintptr) bool // read; stored, so that Read does not allocate
	burst int

	// The argument and results of read.
	buffer []byte
	n      uintptr
	errno  syscall.Errno
}

func (r *reader) Read(b []byte) (int, error) {
	if len(b) == 0 {
		return 0, nil
	}
	r.buffer = b
	err := r.raw.Read(r.try)
	switch r.buffer = nil; {
	case err != nil:
		return 0, err
	case r.errno != 0:
		return 0, os.NewSyscallError("read", r.errno)
	case r.n == 0:
		return 0, io.EOF
	}
	return int(r.n), nil
}

// read reports false if the socket is empty.
func (r *reader) read(fd uintptr) bool {
	data, size := unsafe.Pointer(&r.buffer[0]), uintptr(len(r.buffer)) //nolint:gosec // for the kernel
	for r.errno = unix.EINTR; r.errno == unix.EINTR; {
		if r.burst < maxBurst {
			r.burst++
			r.n, _, r.errno = unix.RawSyscall(unix.SYS_READ, fd, uintptr(data), size)
		} else {
			r.n, _, r.errno = unix.Syscall(unix.SYS_READ, fd, uintptr(data), size)
		}
	}
	if r.errno == unix.EAGAIN {
		r.burst = 0
	}
	return r.errno != unix.EAGAIN
}
