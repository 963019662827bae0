package sim

import (
	"errors"
	"net"
	"net/netip"
	"sync"
	"testing"

	"github.com/pion/ice/v4"
	"github.com/pion/transport/v5"
	"github.com/pion/transport/v5/vnet"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/base/udp"
	"github.com/sluicemedia/sluice/internal/test/memnet"
)

// loopbackNet is shared, because vnet.NewNet is not safe for concurrent use.
var loopbackNet = sync.OnceValues(func() (*vnet.Net, error) { return vnet.NewNet(&vnet.NetConfig{}) })

// Settings returns pion's settings for a client on the test's network. In a simulated
// test, the client has only UDP over IPv4.
func Settings(t testing.TB) (s webrtc.SettingEngine) {
	t.Helper()
	w := worldOf(t)
	if w == nil {
		return s
	}
	loopback, err := loopbackNet()
	if err != nil {
		t.Fatal(err)
	}
	s.SetNet(pionNet{loopback, w.clients})
	s.SetIncludeLoopbackCandidate(true)
	s.SetNetworkTypes([]webrtc.NetworkType{webrtc.NetworkTypeUDP4})
	s.SetICEMulticastDNSMode(ice.MulticastDNSModeDisabled)
	return s
}

// NewPeerConnection is webrtc.NewPeerConnection on the test's network.
func NewPeerConnection(t testing.TB, c webrtc.Configuration) (*webrtc.PeerConnection, error) {
	t.Helper()
	return webrtc.NewAPI(webrtc.WithSettingEngine(Settings(t))).NewPeerConnection(c)
}

// pionNet takes its interfaces and its resolver from vnet, and its sockets from a host.
type pionNet struct {
	*vnet.Net
	host *memnet.Host
}

// ListenPacket opens only IPv4 sockets. pion tries each TURN server with both IP versions, and
// vnet, unlike a real resolver, accepts an IPv4 address for udp6.
func (n pionNet) ListenPacket(network, address string) (net.PacketConn, error) {
	if network == "udp6" {
		return nil, net.UnknownNetworkError(network)
	}
	at, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, err
	}
	return n.host.ListenUDP(at)
}

func (n pionNet) ListenUDP(_ string, at *net.UDPAddr) (transport.UDPConn, error) {
	s, err := n.host.ListenUDP(at.AddrPort())
	return pionSocket{s}, err
}

// pionSocket adds the methods of transport.UDPConn that ICE does not use.
type pionSocket struct{ udp.Socket }

func (pionSocket) RemoteAddr() net.Addr      { return nil }
func (pionSocket) SetReadBuffer(int) error   { return errors.ErrUnsupported }
func (pionSocket) SetWriteBuffer(int) error  { return errors.ErrUnsupported }
func (pionSocket) Read([]byte) (int, error)  { return 0, errors.ErrUnsupported }
func (pionSocket) Write([]byte) (int, error) { return 0, errors.ErrUnsupported }

func (pionSocket) WriteToUDP([]byte, *net.UDPAddr) (int, error) { return 0, errors.ErrUnsupported }

func (pionSocket) ReadFromUDP([]byte) (int, *net.UDPAddr, error) {
	return 0, nil, errors.ErrUnsupported
}

func (pionSocket) ReadMsgUDP(_, _ []byte) (int, int, int, *net.UDPAddr, error) {
	return 0, 0, 0, nil, errors.ErrUnsupported
}

func (pionSocket) WriteMsgUDP(_, _ []byte, _ *net.UDPAddr) (int, int, error) {
	return 0, 0, errors.ErrUnsupported
}
