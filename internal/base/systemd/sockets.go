// Package systemd takes listening sockets from a service manager, and gives them to its file
// descriptor store. The sockets then stay open between two processes (sd_listen_fds(3), sd_notify(3)).
package systemd

import (
	"cmp"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/coreos/go-systemd/v22/activation"
	"github.com/coreos/go-systemd/v22/daemon"

	"github.com/sluicemedia/sluice/internal/base/errno"
)

// The service manager closes a socket some time after it was asked to.
const (
	releaseTimeout = 2 * time.Second
	releasePoll    = 10 * time.Millisecond
)

// Sockets opens the listening sockets of a process. It is safe for concurrent use.
type Sockets struct {
	notifySocket string // "" without a service manager that listens
	log          *slog.Logger

	mu        sync.Mutex // guards the fields below
	isSettled bool
	inherited map[address]*inheritedSocket
	opened    map[address]syscall.Conn
}

// address identifies a socket. All unspecified IP addresses are the zero value.
type address struct {
	network string // "tcp" or "udp"
	at      netip.AddrPort
}

func addressOf(network string, at netip.AddrPort) address {
	ip := at.Addr().Unmap()
	if ip.IsUnspecified() {
		ip = netip.Addr{}
	}
	return address{network, netip.AddrPortFrom(ip, at.Port())}
}

// name returns the name of a socket in the store, which must not contain a colon.
func (a address) name() string {
	ip, _ := a.at.Addr().MarshalText() // never fails
	return fmt.Sprintf("%s-%s-%d", a.network, cmp.Or(strings.ReplaceAll(string(ip), ":", "_"), "any"), a.at.Port())
}

type inheritedSocket struct {
	file   *os.File
	isUsed bool
}

// Inherit takes the sockets in LISTEN_FDS. It returns nil if the process has no service manager.
func Inherit(log *slog.Logger) *Sockets {
	notifySocket := os.Getenv("NOTIFY_SOCKET") //nolint:forbidigo // set by the service manager, and not a setting
	files := activation.Files(true)
	if len(files) == 0 && notifySocket == "" {
		return nil
	}
	return newSockets(files, notifySocket, log)
}

func newSockets(files []*os.File, notifySocket string, log *slog.Logger) *Sockets {
	s := &Sockets{notifySocket: notifySocket, log: log, inherited: map[address]*inheritedSocket{}, opened: map[address]syscall.Conn{}}
	for _, file := range files {
		a, err := addressOfFile(file)
		if err != nil {
			log.Warn("an inherited descriptor is not a TCP or UDP socket", "name", file.Name(), "err", err)
			s.release(file)
			continue
		}
		s.inherited[a] = &inheritedSocket{file: file}
	}
	return s
}

func addressOfFile(file *os.File) (address, error) {
	conn, err := net.FileConn(file)
	if err != nil {
		return address{}, err
	}
	defer func() { _ = conn.Close() }() // only a duplicate
	at, err := netip.ParseAddrPort(conn.LocalAddr().String())
	return addressOf(conn.LocalAddr().Network(), at), err
}

// ListenTCP is like net.Listen, but prefers an inherited socket.
func (s *Sockets) ListenTCP(hostPort string) (net.Listener, error) {
	resolved, err := net.ResolveTCPAddr("tcp", hostPort)
	if err != nil {
		return nil, err
	}
	return listen(s, addressOf("tcp", resolved.AddrPort()), net.FileListener, func() (net.Listener, error) { return net.Listen("tcp", hostPort) })
}

// ListenUDP is like net.ListenUDP, but prefers an inherited socket.
func (s *Sockets) ListenUDP(network string, at netip.AddrPort) (*net.UDPConn, error) {
	bind := func() (net.PacketConn, error) { return net.ListenUDP(network, net.UDPAddrFromAddrPort(at)) }
	conn, err := listen(s, addressOf("udp", at), net.FilePacketConn, bind)
	if err != nil {
		return nil, err
	}
	return conn.(*net.UDPConn), nil //nolint:forcetypeassert // its address is one of UDP
}

func listen[T any](s *Sockets, a address, adopt func(*os.File) (T, error), bind func() (T, error)) (T, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if found := s.inherited[a]; found != nil {
		found.isUsed = true
		return adopt(found.file)
	}
	socket, err := bind()
	if errno.Is(err, syscall.EADDRINUSE) && s.releasePort(a) {
		for start := time.Now(); errno.Is(err, syscall.EADDRINUSE) && time.Since(start) < releaseTimeout; {
			time.Sleep(releasePoll)
			socket, err = bind()
		}
	}
	if err == nil && !s.isSettled && a.at.Port() != 0 {
		s.opened[a] = any(socket).(syscall.Conn) //nolint:forcetypeassert // all sockets of package net are
	}
	return socket, err
}

// releasePort releases the unused inherited sockets on the port of a, whose setting now has another IP
// address. It reports whether there were any. The caller holds s.mu.
func (s *Sockets) releasePort(a address) (found bool) {
	for other, socket := range s.inherited {
		hasSamePort := other.network == a.network && other.at.Port() == a.at.Port()
		if hasSamePort && !socket.isUsed {
			s.release(socket.file)
			delete(s.inherited, other)
			found = true
		}
	}
	return found
}

// release closes an inherited socket, and removes it from the store if it is there.
func (s *Sockets) release(file *os.File) {
	_ = file.Close() // it was not written to
	if _, err := daemon.SdNotify(false, "FDSTOREREMOVE=1\nFDNAME="+file.Name()); err != nil {
		s.log.Warn("cannot take a socket back from systemd", "name", file.Name(), "err", err)
	}
}

// Settle ends the start of the process, and releases the inherited sockets that it has not used. If keep
// is set, the service manager holds all others for the next process, and otherwise none. A nil
// *Sockets does nothing.
func (s *Sockets) Settle(keep bool) {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, socket := range s.inherited {
		if socket.isUsed && keep {
			_ = socket.file.Close() // only a duplicate
		} else {
			s.release(socket.file)
		}
	}
	if keep && s.notifySocket != "" {
		for a, socket := range s.opened {
			if err := store(s.notifySocket, a.name(), socket); err != nil {
				s.log.Warn("cannot give a socket to systemd", "name", a.name(), "err", err)
			}
		}
	}
	s.isSettled = true
	s.inherited = nil
	s.opened = nil
}
