//go:build e2e && linux && !race

package greedy_test

import (
	"context"
	"errors"
	"io"
	"net"

	"github.com/pion/logging"
	"github.com/pion/turn/v5"
)

func turnWay(name, setting, network string) way {
	secure := setting == "turn-tls"
	return way{
		name: name, setting: setting, network: network, tls: secure, credentials: []credential{guest}, anonymousHandshake: true,
		drivers: map[stage]driver{handshake: sendUnfinished(unfinishedSTUN, secure), admitted: allocate},
	}
}

// allocate makes allocations that relay nothing.
func allocate(c *caller) {
	c.open(c.size.sessions*4, func(ctx context.Context, i int) error {
		conn, err := c.dialTURN(ctx)
		if err != nil {
			return err
		}
		address := c.node.addresses[c.way.setting]
		config := &turn.ClientConfig{TURNServerAddr: address, Conn: conn, LoggerFactory: &logging.DefaultLoggerFactory{Writer: io.Discard}}
		for _, server := range c.join(i).ICEServers {
			if server.Username != "" {
				config.Username, config.Password = server.Username, server.Credential
			}
		}
		a := &allocation{conn: conn}
		a.client, err = turn.NewClient(config)
		if err == nil {
			err = a.client.Listen()
		}
		if err == nil {
			a.relay, err = a.client.Allocate()
		}
		if err != nil {
			return errors.Join(err, a.Close())
		}
		c.keep(a)
		return nil
	})
}

func (c *caller) dialTURN(ctx context.Context) (net.PacketConn, error) {
	if c.way.network == "udp" {
		return net.ListenUDP("udp4", &net.UDPAddr{IP: greedyIP})
	}
	dial := c.owner.DialContext
	if c.way.tls {
		dial = c.owner.DialTLSContext
	}
	conn, err := dial(ctx, "tcp", c.node.addresses[c.way.setting])
	if err != nil {
		return nil, err
	}
	return turn.NewSTUNConn(conn), nil
}

type allocation struct {
	conn, relay net.PacketConn
	client      *turn.Client
}

// Close releases the allocation.
func (a *allocation) Close() error {
	if a.relay != nil {
		a.relay.Close()
	}
	if a.client != nil {
		a.client.Close()
	}
	return a.conn.Close()
}
