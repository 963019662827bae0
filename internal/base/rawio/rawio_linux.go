package rawio

import (
	"io"
	"net"
	"os"
	"syscall"
	"time"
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
	return newStream(c, raw)
}

// Pipe wraps an end of an os.Pipe for one goroutine at a time. Any goroutine may close it.
func Pipe(f *os.File) io.ReadWriteCloser {
	raw, err := f.SyscallConn()
	if err != nil || f.SetDeadline(time.Time{}) != nil { // a file without deadlines may block
		return f
	}
	return newStream(f, raw)
}

type stream struct {
	io.ReadWriteCloser
	raw   syscall.RawConn
	try   func(fd uintptr) bool // call; stored, so that nothing is allocated
	burst int

	// The arguments and results of call.
	trap   uintptr
	buffer []byte
	n      uintptr
	errno  syscall.Errno
}

func newStream(c io.ReadWriteCloser, raw syscall.RawConn) *stream {
	s := &stream{ReadWriteCloser: c, raw: raw}
	s.try = s.call
	return s
}

func (s *stream) Read(b []byte) (int, error) {
	if len(b) == 0 {
		return 0, nil
	}
	s.trap, s.buffer = unix.SYS_READ, b
	err := s.raw.Read(s.try)
	s.buffer = nil
	switch {
	case err != nil:
		return s.ReadWriteCloser.Read(b) // fails with the usual error of a deadline or Close
	case s.errno != 0:
		return 0, os.NewSyscallError("read", s.errno)
	case s.n == 0:
		return 0, io.EOF
	}
	return int(s.n), nil
}

// Write leaves errors, and what does not fit at once, to an ordinary call.
func (s *stream) Write(b []byte) (n int, err error) {
	s.trap, s.buffer, s.burst = unix.SYS_WRITE, b, 0
	if len(b) > 0 && s.raw.Write(s.try) == nil && s.errno == 0 {
		n = int(s.n)
	}
	s.buffer = nil
	if n == len(b) {
		return n, nil
	}
	rest, err := s.ReadWriteCloser.Write(b[n:])
	return n + rest, err
}

// call reports false if the system call would block.
func (s *stream) call(fd uintptr) bool {
	data, size := unsafe.Pointer(&s.buffer[0]), uintptr(len(s.buffer)) //nolint:gosec // for the kernel
	for s.errno = unix.EINTR; s.errno == unix.EINTR; {
		if s.burst < maxBurst {
			s.burst++
			s.n, _, s.errno = unix.RawSyscall(s.trap, fd, uintptr(data), size)
		} else {
			s.n, _, s.errno = unix.Syscall(s.trap, fd, uintptr(data), size)
		}
	}
	if s.errno == unix.EAGAIN {
		s.burst = 0
	}
	return s.errno != unix.EAGAIN
}
