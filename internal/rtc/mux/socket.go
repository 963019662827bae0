package mux

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"runtime"

	"github.com/sluicemedia/sluice/internal/base/env"
	"github.com/sluicemedia/sluice/internal/base/udp"
	"github.com/sluicemedia/sluice/internal/rtc/egress"
)

// SocketBuffer is the send and receive buffer size requested from the kernel, in bytes.
// It absorbs a burst of keyframes to many viewers, or a brief stall of the process.
const SocketBuffer = 8 << 20

// mediaSockets holds the sockets that share the media address. The first receives all
// datagrams and sends check responses, DTLS and all traffic to publishers. Where the
// system allows it, each shard of the egress plane has its own sender socket.
type mediaSockets struct {
	first   udp.Socket
	senders []sendSocket
}

// sendSocket is the socket of one shard.
type sendSocket interface {
	egress.PacketWriter
	io.Closer
}

// openMedia opens the media sockets. An unspecified address listens for IPv4 and
// IPv6.
func openMedia(e *env.Env, at netip.AddrPort, log *slog.Logger) (mediaSockets, error) {
	network := "udp4"
	if at.Addr().Is6() {
		network = "udp6"
	}
	if !at.Addr().IsValid() || at.Addr().IsUnspecified() {
		network = "udp"
	}
	// Bind without SO_REUSEPORT first, so that an address in use by another process is
	// refused instead of shared.
	socket, err := e.ListenUDP(network, at)
	if err != nil {
		return mediaSockets{}, fmt.Errorf("session: listen for media: %w", err)
	}
	s := mediaSockets{first: socket}
	first, ok := socket.(*net.UDPConn)
	if !ok {
		return s, nil
	}
	senders, err := openSenders(network, at, first, runtime.GOMAXPROCS(0))
	if err != nil {
		log.Info("using one media socket for all cores", "err", err)
	}
	err = errors.Join(udp.Buffers{Conn: first}.SetReadBuffer(SocketBuffer), setUpSending(first))
	for _, c := range senders {
		err = errors.Join(err, setUpSending(c), reportDrops(c))
		sender, failed := leavePoller(c)
		if err = errors.Join(err, failed); failed == nil {
			s.senders = append(s.senders, sender)
		}
	}
	if err != nil {
		log.Warn("cannot set media socket options", "err", err)
	}
	return s, nil
}

func setUpSending(c *net.UDPConn) error {
	return errors.Join(udp.Buffers{Conn: c}.SetWriteBuffer(SocketBuffer), allowFragments(c))
}

// writers returns one writer per core for the shards of the egress plane. It repeats
// the first socket if there are no senders.
func (s mediaSockets) writers() []egress.PacketWriter {
	var w []egress.PacketWriter
	for _, c := range s.senders {
		w = append(w, c)
	}
	for len(w) < runtime.GOMAXPROCS(0) {
		w = append(w, s.first)
	}
	return w
}

func (s mediaSockets) close() error {
	err := s.first.Close()
	for _, c := range s.senders {
		err = errors.Join(err, c.Close())
	}
	return err
}
