package bench

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// poller reads the sockets of all viewers on one thread, with epoll and recvmmsg. It
// sleeps between rounds to get larger batches. That does not affect the measured
// latency, because sampled viewers use kernel receive timestamps.
type poller struct {
	fleet   *fleet
	epoll   int
	closing atomic.Bool
	running sync.WaitGroup
	err     error // set by run; read after running.Wait

	byFD map[int32]*pollSocket // guarded by fleet.mu

	whole, stamped, heads *receiver // used by run alone
}

// Pauses between polling rounds. The pause is shorter during joins, because each of a
// join's round trips may have to wait for one.
const (
	pollPause        = time.Millisecond
	pollPauseJoining = 100 * time.Microsecond
	// pollTimeout is the longest time that run takes to notice close.
	pollTimeout = 50 * time.Millisecond
)

func newNetwork(f *fleet) (network, error) {
	epoll, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("bench: create epoll instance: %w", err)
	}
	p := &poller{
		fleet: f, epoll: epoll, byFD: map[int32]*pollSocket{},
		whole: newReceiver(maxDatagram, false), stamped: newReceiver(maxDatagram, true), heads: newReceiver(headLen, false),
	}
	p.running.Go(p.run)
	return p, nil
}

func (p *poller) close() error {
	p.closing.Store(true)
	p.running.Wait()
	return errors.Join(p.err, unix.Close(p.epoll))
}

func (p *poller) run() {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	events := make([]unix.EpollEvent, 1024)
	for !p.closing.Load() {
		n, err := unix.EpollWait(p.epoll, events, int(pollTimeout/time.Millisecond))
		if err != nil && !errors.Is(err, unix.EINTR) {
			p.err = fmt.Errorf("bench: wait for datagrams: %w", err)
			return
		}
		if n <= 0 {
			continue
		}
		pause := pollPause
		p.fleet.mu.Lock()
		now := time.Now()
		for i := range events[:n] {
			if s := p.byFD[events[i].Fd]; s != nil {
				p.drain(s, now)
			}
		}
		if p.fleet.joining > 0 {
			pause = pollPauseJoining
		}
		p.fleet.mu.Unlock()
		sleepExactly(pause)
	}
}

// drain reads until nothing is left: epoll is edge-triggered.
func (p *poller) drain(s *pollSocket, now time.Time) {
	for {
		r := p.heads
		switch {
		case s.viewer.readsWhole():
			r = p.stamped
		case !s.viewer.connected:
			r = p.whole
		}
		n := r.receive(s.fd)
		for i := range n {
			b, wire := r.datagram(i)
			s.viewer.handle(b, wire, r.arrival(i), now)
		}
		if n < batchLen {
			return
		}
	}
}

// sleepExactly sleeps without Go's timers, which round up to a millisecond in an idle
// process.
func sleepExactly(d time.Duration) {
	ts := unix.NsecToTimespec(int64(d))
	for unix.Nanosleep(&ts, &ts) == unix.EINTR {
		continue
	}
}

type pollSocket struct {
	poller *poller
	viewer *viewer
	fd     int
	addr   netip.AddrPort
}

func (p *poller) open(bind netip.Addr, v *viewer) (socket, error) {
	s, err := openPollSocket(bind, v.readsWhole())
	if err != nil {
		return nil, fmt.Errorf("open a socket: %w", err)
	}
	s.poller, s.viewer = p, v
	p.fleet.mu.Lock()
	defer p.fleet.mu.Unlock()
	event := unix.EpollEvent{Events: unix.EPOLLIN | unix.EPOLLET, Fd: int32(s.fd)}
	if err := unix.EpollCtl(p.epoll, unix.EPOLL_CTL_ADD, s.fd, &event); err != nil {
		return nil, errors.Join(os.NewSyscallError("epoll_ctl", err), unix.Close(s.fd))
	}
	p.byFD[int32(s.fd)] = s
	return s, nil
}

func openPollSocket(bind netip.Addr, timestamps bool) (*pollSocket, error) {
	family := unix.AF_INET
	if bind.Is6() {
		family = unix.AF_INET6
	}
	fd, err := unix.Socket(family, unix.SOCK_DGRAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, os.NewSyscallError("socket", err)
	}
	fail := func(call string, err error) (*pollSocket, error) {
		return nil, errors.Join(os.NewSyscallError(call, err), unix.Close(fd))
	}
	if err := unix.Bind(fd, sockaddr(netip.AddrPortFrom(bind, 0))); err != nil {
		return fail("bind", err)
	}
	// Without the privilege for SO_RCVBUFFORCE, the kernel caps the size.
	if unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, recvBufferSize) != nil {
		if err := unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUF, recvBufferSize); err != nil {
			return fail("setsockopt", err)
		}
	}
	if timestamps {
		if err := unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_TIMESTAMPNS, 1); err != nil {
			return fail("setsockopt", err)
		}
	}
	name, err := unix.Getsockname(fd)
	if err != nil {
		return fail("getsockname", err)
	}
	port := 0
	switch a := name.(type) {
	case *unix.SockaddrInet4:
		port = a.Port
	case *unix.SockaddrInet6:
		port = a.Port
	}
	return &pollSocket{fd: fd, addr: netip.AddrPortFrom(bind, uint16(port))}, nil
}

func sockaddr(a netip.AddrPort) unix.Sockaddr {
	if a.Addr().Is4() {
		return &unix.SockaddrInet4{Port: int(a.Port()), Addr: a.Addr().As4()}
	}
	return &unix.SockaddrInet6{Port: int(a.Port()), Addr: a.Addr().As16()}
}

func (s *pollSocket) local() netip.AddrPort { return s.addr }

func (s *pollSocket) connect(to netip.AddrPort) error {
	return os.NewSyscallError("connect", unix.Connect(s.fd, sockaddr(to)))
}

func (s *pollSocket) send(datagram []byte) error {
	_, err := unix.Write(s.fd, datagram)
	return os.NewSyscallError("write", err)
}

// drops returns the kernel's drop counter (sock_diag(7), SK_MEMINFO_DROPS), or 0 on
// error.
func (s *pollSocket) drops() uint64 {
	const infoLen, dropsIndex = 9, 8
	var info [infoLen]uint32
	size := uint32(unsafe.Sizeof(info))
	_, _, errno := unix.Syscall6(unix.SYS_GETSOCKOPT, uintptr(s.fd), unix.SOL_SOCKET, unix.SO_MEMINFO,
		uintptr(unsafe.Pointer(&info)), uintptr(unsafe.Pointer(&size)), 0) //nolint:gosec // G103: x/sys has no call for it
	if errno != 0 {
		return 0
	}
	return uint64(info[dropsIndex])
}

// close unregisters the descriptor from the poller before its number can be reused.
func (s *pollSocket) close() error {
	s.poller.fleet.mu.Lock()
	defer s.poller.fleet.mu.Unlock()
	delete(s.poller.byFD, int32(s.fd))
	return unix.Close(s.fd)
}
