package egress

import (
	"encoding/binary"
	"os"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// poller makes the Go runtime poll the network. The runtime does so only when a processor
// has nothing to run, or every 10 ms, so runtime.Gosched does not wake a goroutine that
// waits for a datagram. Waiting for an eventfd(2) that is already signaled does.
type poller struct {
	file      *os.File
	conn      syscall.RawConn
	increment [8]byte
	signaled  bool
	signal    func(fd uintptr) bool // created once, so that poll does not allocate
}

// newPoller returns nil if the system refuses an eventfd.
func newPoller() *poller {
	fd, err := unix.Eventfd(0, unix.EFD_NONBLOCK|unix.EFD_CLOEXEC)
	if err != nil {
		return nil
	}
	p := &poller{file: os.NewFile(uintptr(fd), "eventfd")}
	p.conn, err = p.file.SyscallConn()
	if err != nil {
		p.close()
		return nil
	}
	binary.NativeEndian.PutUint64(p.increment[:], 1)
	// The runtime's epoll is edge-triggered and reports every write, so the counter is
	// never read.
	p.signal = func(fd uintptr) (done bool) {
		if p.signaled {
			return true
		}
		p.signaled = true
		_, _, errno := unix.RawSyscall(unix.SYS_WRITE, fd, uintptr(unsafe.Pointer(&p.increment)), uintptr(len(p.increment))) //nolint:gosec // for the kernel
		return errno != 0
	}
	return p
}

// poll blocks until the runtime has polled the network. p may be nil.
func (p *poller) poll() {
	if p != nil {
		p.signaled = false
		_ = p.conn.Read(p.signal) // after a failure, the runtime polls at its own pace
	}
}

// close releases the descriptor. p may be nil.
func (p *poller) close() {
	if p != nil {
		_ = p.file.Close() // it holds no data
	}
}
