package rtsp

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"sync"
	"time"

	"github.com/bluenviron/gortsplib/v5/pkg/base"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/base/udp"
)

const (
	maxDatagram = 9 << 10 // bytes; a jumbo frame
	// socketBuffer is the bytes that the kernel may queue for a track. A keyframe arrives at once.
	socketBuffer = 1 << 20
	portAttempts = 20
	// reportInterval is the time between receiver reports. Some cameras stop after 10 s without one.
	reportInterval = 4 * time.Second
)

var errNoDatagrams = fmt.Errorf("TCP has failed, and a firewall or NAT may block UDP: %w", os.ErrDeadlineExceeded)

// datagrams receives media over UDP. It joins that with the messages of the connection, as if they
// were interleaved.
type datagrams struct {
	dialer        bridge.Dialer
	local, server netip.Addr
	sockets       []udp.Socket // by channel
	incoming      chan incoming
	closed        chan struct{}
	reading       sync.WaitGroup

	targets  map[int]netip.AddrPort // the server's ports that the node may reach, by channel
	reported time.Time
	hasMedia bool
}

type incoming struct {
	message any
	err     error
}

func newDatagrams(d bridge.Dialer, control net.Conn) *datagrams {
	return &datagrams{
		dialer: d, local: addressOf(control.LocalAddr()).Addr(), server: addressOf(control.RemoteAddr()).Addr(),
		incoming: make(chan incoming), closed: make(chan struct{}), targets: map[int]netip.AddrPort{},
	}
}

func addressOf(a net.Addr) netip.AddrPort {
	parsed, _ := netip.ParseAddrPort(a.String()) // it is that of a socket
	return parsed
}

// listen opens the next two channels: an even port for RTP, which it returns, and the next for RTCP.
func (d *datagrams) listen() (port uint16, err error) {
	env := bridge.EnvOf(d.dialer)
	for range portAttempts {
		var first, second udp.Socket
		if first, err = env.ListenUDP("udp", netip.AddrPortFrom(d.local, 0)); err != nil {
			break
		}
		port = addressOf(first.LocalAddr()).Port()
		if second, err = env.ListenUDP("udp", netip.AddrPortFrom(d.local, port^1)); err != nil {
			_ = first.Close()
			continue
		}
		if port%2 == 1 {
			first, second = second, first
		}
		if c, ok := first.(*net.UDPConn); ok {
			_ = c.SetReadBuffer(socketBuffer) // the default may do
		}
		d.sockets = append(d.sockets, first, second)
		return port &^ 1, nil
	}
	return 0, fmt.Errorf("open UDP ports: %w", err)
}

// openPath sends an empty packet from both sockets of a track, so that a NAT or firewall lets the
// server's packets in. It skips ports that the node may not reach.
func (d *datagrams) openPath(ctx context.Context, channel int, serverPort uint16) {
	for i := range 2 {
		if to, err := d.dialer.Resolve(ctx, netip.AddrPortFrom(d.server, serverPort+uint16(i)).String()); err == nil {
			d.targets[channel+i] = to
			d.sendEmpty(channel + i)
		}
	}
}

// sendEmpty sends RTP without a payload or, on a channel of RTCP, a receiver report without blocks.
func (d *datagrams) sendEmpty(channel int) {
	packet := []byte{0x80, 11: 0}
	if channel%2 == 1 {
		packet = []byte{0x80, 201, 0, 1, 7: 0}
	}
	if to, ok := d.targets[channel]; ok {
		_, _ = d.sockets[channel].WriteToUDPAddrPort(packet, to) // most servers need none
	}
}

// start begins to read the sockets, and the connection with control.
func (d *datagrams) start(control func() (any, error)) {
	d.reading.Go(func() { d.forward(control) })
	for channel := range d.sockets {
		buffer := make([]byte, maxDatagram+1)
		d.reading.Go(func() { d.forward(func() (any, error) { return d.readPacket(channel, buffer) }) })
	}
}

// readPacket returns the next packet from the server's address. Its port may differ from the one
// that the server has named.
func (d *datagrams) readPacket(channel int, buffer []byte) (*base.InterleavedFrame, error) {
	for {
		n, from, err := d.sockets[channel].ReadFromUDPAddrPort(buffer)
		switch {
		case err != nil:
			return nil, err
		case from.Addr().Unmap() != d.server.Unmap():
		case n > maxDatagram:
			return nil, malformed("a UDP packet exceeds 9 KiB")
		default:
			return &base.InterleavedFrame{Channel: channel, Payload: bytes.Clone(buffer[:n])}, nil
		}
	}
}

// forward passes on the results of read, up to the first error.
func (d *datagrams) forward(read func() (any, error)) {
	for in := (incoming{}); in.err == nil; {
		in.message, in.err = read()
		if packet, ok := in.message.(*base.InterleavedFrame); ok && packet != nil {
			in.message = new(*packet) // the connection reuses its own
		}
		select {
		case d.incoming <- in:
		case <-d.closed:
			return
		}
	}
}

// receive returns the next packet or message. The connection's deadline applies.
func (d *datagrams) receive() (any, error) {
	select {
	case in := <-d.incoming:
		if errors.Is(in.err, os.ErrDeadlineExceeded) && !d.hasMedia {
			return nil, errNoDatagrams
		}
		_, isPacket := in.message.(*base.InterleavedFrame)
		d.hasMedia = d.hasMedia || isPacket
		if time.Since(d.reported) >= reportInterval {
			d.reported = time.Now()
			for channel := 1; channel < len(d.sockets); channel += 2 {
				d.sendEmpty(channel)
			}
		}
		return in.message, in.err
	case <-d.closed:
		return nil, net.ErrClosed
	}
}

// close waits for the goroutines. The connection must be closed.
func (d *datagrams) close() {
	close(d.closed)
	for _, s := range d.sockets {
		_ = s.Close()
	}
	d.reading.Wait()
}
