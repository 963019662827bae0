//go:build linux

package gatewaytest

import (
	"errors"
	"net"

	"github.com/pion/ice/v4"
	"github.com/pion/transport/v5"
	"github.com/pion/transport/v5/stdnet"
	"github.com/pion/webrtc/v4"
)

// namespaceNet is a pion transport.Net that opens its sockets in a namespace.
type namespaceNet struct {
	*stdnet.Net
	ns *Namespace
}

// ListenUDP opens the socket inside the namespace, where it stays.
func (n namespaceNet) ListenUDP(network string, address *net.UDPAddr) (conn transport.UDPConn, err error) {
	return conn, n.ns.Do(func() error {
		var err error
		conn, err = n.Net.ListenUDP(network, address)
		return err
	})
}

// ListenPacket is like ListenUDP.
func (n namespaceNet) ListenPacket(network, address string) (conn net.PacketConn, err error) {
	return conn, n.ns.Do(func() error {
		var err error
		conn, err = n.Net.ListenPacket(network, address)
		return err
	})
}

// tune configures pion to reach the cluster from outside.
func (c *Cluster) tune(s *webrtc.SettingEngine) error {
	s.SetICEMulticastDNSMode(ice.MulticastDNSModeDisabled)
	s.SetNetworkTypes([]webrtc.NetworkType{webrtc.NetworkTypeUDP4})
	if c.Outside == nil {
		s.SetIncludeLoopbackCandidate(true)
		s.SetIPFilter(net.IP.IsLoopback)
		return nil
	}
	var inside *stdnet.Net
	err := c.Outside.Do(func() error {
		var err error
		inside, err = stdnet.NewNet()
		return err
	})
	s.SetNet(namespaceNet{inside, c.Outside})
	return errors.Join(err)
}
