package rtc

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pion/ice/v4"
	"github.com/pion/interceptor"
	"github.com/pion/logging"
	"github.com/pion/transport/v5/packetio"
	"github.com/pion/transport/v5/stdnet"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
)

const (
	setupTimeout      = 2 * bridge.SilenceTimeout // for HTTP, ICE and DTLS together
	keepAliveInterval = time.Second
	// deleteTimeout is short, because a stopping node waits for it. The request only has to be sent.
	deleteTimeout = 500 * time.Millisecond
	// historySize is how many packets of a track can be retransmitted. It is a power of two.
	historySize = 2048
	// maxStreams limits the buffers that pion creates, one for each SSRC in RTP and in RTCP.
	maxStreams = 32
	// maxBuffered limits the packets in each buffer. Each takes memory that the buffer's size does not count.
	maxBuffered = 1 << 13
	maxPacket   = 1500 // bytes
)

var errDTLS = fmt.Errorf("DTLS: %w", bridge.ErrTLS)

// connection is a PeerConnection with its session on the server.
type connection struct {
	api       *webrtc.API
	pc        *webrtc.PeerConnection // open may replace it
	dialer    bridge.Dialer
	connected chan struct{}
	end       func(cause error) // only the first call counts
	ended     <-chan struct{}
	err       func() error // the cause; nil until ended is closed
	streams   atomic.Int32
	workers   sync.WaitGroup // they return once pc is closed
}

// newConnection returns a connection that outlives ctx. The caller must call open.
func newConnection(ctx context.Context, d bridge.Dialer, media *webrtc.MediaEngine, interceptors *interceptor.Registry) (*connection, error) {
	life, end := context.WithCancelCause(context.WithoutCancel(ctx))
	c := &connection{dialer: d, connected: make(chan struct{}), end: end, ended: life.Done(), err: func() error { return context.Cause(life) }}
	mux := &sockets{peers: map[netip.AddrPort]bool{}, check: func(peer netip.AddrPort) bool {
		_, err := d.Resolve(life, peer.String())
		return err == nil
	}}
	mux.env = bridge.EnvOf(d)
	settings := webrtc.SettingEngine{LoggerFactory: silentLogs(), BufferFactory: c.newBuffer}
	settings.SetICEUDPMux(mux)
	settings.SetNet(&stdnet.Net{}) // without interfaces, on which ICE could open other sockets
	settings.SetNetworkTypes([]webrtc.NetworkType{webrtc.NetworkTypeUDP4, webrtc.NetworkTypeUDP6})
	settings.SetICEMulticastDNSMode(ice.MulticastDNSModeDisabled)
	settings.SetICETimeouts(bridge.SilenceTimeout/2, bridge.SilenceTimeout/2, keepAliveInterval)
	settings.SetICEMaxBindingRequests(50)               // five a second; by default, ICE stops after seven
	settings.SetSRTPReplayProtectionWindow(historySize) // the default rejects most retransmissions
	c.api = webrtc.NewAPI(webrtc.WithSettingEngine(settings), webrtc.WithMediaEngine(media), webrtc.WithInterceptorRegistry(interceptors))
	if err := c.newPeerConnection(); err != nil {
		end(err)
		return nil, err
	}
	return c, nil
}

// newPeerConnection sets c.pc. It closes the previous one, which must not have begun to connect.
func (c *connection) newPeerConnection() error {
	pc, err := c.api.NewPeerConnection(webrtc.Configuration{BundlePolicy: webrtc.BundlePolicyMaxBundle})
	if err != nil {
		return fmt.Errorf("create a peer connection: %w", err)
	}
	if c.pc != nil {
		c.pc.OnConnectionStateChange(func(webrtc.PeerConnectionState) {})
		_ = c.pc.GracefulClose()
	}
	c.pc = pc
	onConnected := sync.OnceFunc(func() { close(c.connected) })
	pc.OnConnectionStateChange(func(state webrtc.PeerConnectionState) {
		switch {
		case state == webrtc.PeerConnectionStateConnected:
			onConnected()
		case state == webrtc.PeerConnectionStateClosed:
			c.end(io.EOF)
		case state != webrtc.PeerConnectionStateFailed:
		case pc.ICEConnectionState() == webrtc.ICEConnectionStateFailed:
			c.end(fmt.Errorf("the server does not respond over UDP: %w", os.ErrDeadlineExceeded))
		default:
			c.end(errDTLS)
		}
	})
	return nil
}

// silentLogs discards pion's logs, which quote SDP.
func silentLogs() logging.LoggerFactory {
	return &logging.DefaultLoggerFactory{Writer: io.Discard, DefaultLogLevel: logging.LogLevelDisabled}
}

func (c *connection) newBuffer(kind packetio.BufferPacketType, _ uint32) io.ReadWriteCloser {
	b := packetio.NewBuffer()
	b.SetLimitCount(maxBuffered)
	switch {
	case c.streams.Add(1) > maxStreams:
		c.end(fmt.Errorf("%w: more than %d RTP and RTCP streams", bridge.ErrMalformed, maxStreams))
		b.SetLimitSize(1)
	case kind == packetio.RTPBufferPacket:
		b.SetLimitSize(receiveBuffer)
	default:
		b.SetLimitSize(64 * maxPacket)
	}
	return streamBuffer{b}
}

// streamBuffer is a packetio.Buffer without packet attributes.
type streamBuffer struct{ *packetio.Buffer }

func (b streamBuffer) Write(p []byte) (int, error) { return b.Buffer.Write(p, nil) }

func (b streamBuffer) Read(p []byte) (int, error) {
	n, _, err := b.Buffer.Read(p, nil)
	return n, err
}

// open calls addTracks, creates the session and waits for DTLS. After an error, c is closed.
// For a counter-offer, which only a WHEP server may make, it replaces c.pc and calls addTracks again.
func (c *connection) open(ctx context.Context, remote bridge.Remote, isWHEP bool, addTracks func() error) (err error) {
	ctx, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()
	deleteSession := func(context.Context) error { return nil }
	defer func() {
		c.workers.Go(func() { c.closeAtEnd(context.WithoutCancel(ctx), deleteSession) })
		if err != nil {
			_ = c.Close()
		}
	}()
	if err := addTracks(); err != nil {
		return fmt.Errorf("add tracks: %w", err)
	}
	s := &signaling{dialer: c.dialer, remote: remote}
	if isWHEP {
		s.renew = func() (*webrtc.PeerConnection, error) {
			if err := c.newPeerConnection(); err != nil {
				return nil, err
			}
			return c.pc, addTracks()
		}
	}
	opened, err := s.open(ctx, c.pc)
	if err != nil {
		return fmt.Errorf("open a session: %w", err)
	}
	deleteSession = opened.Close
	select {
	case <-c.connected:
		return nil
	case <-c.ended:
		if errors.Is(c.err(), io.EOF) { // pion may report a failed handshake as closed
			return fmt.Errorf("connect: %w", errDTLS)
		}
		return fmt.Errorf("connect: %w", c.err())
	case <-ctx.Done():
		return fmt.Errorf("connect over UDP: %w", ctx.Err())
	}
}

// closeAtEnd deletes the session before it closes DTLS, as RFC 9725 section 4.2 has it. Either
// ends the session, so errors do not matter.
func (c *connection) closeAtEnd(ctx context.Context, deleteSession func(context.Context) error) {
	<-c.ended
	ctx, cancel := context.WithTimeout(ctx, deleteTimeout)
	defer cancel()
	if c.streams.Load() > maxStreams { // each further packet could add one
		_ = c.pc.Close()
	}
	_ = deleteSession(ctx)
	_ = c.pc.GracefulClose()
}

// Close deletes the session, for which it waits at most deleteTimeout.
func (c *connection) Close() error {
	c.end(net.ErrClosed)
	c.workers.Wait()
	return nil
}
