package gateway

import (
	"context"
	"net"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/api/control"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/dial"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/remote"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/restream"
	"github.com/sluicemedia/sluice/gateway/internal/room"
)

// openRemotes creates the sources and destinations.
func openRemotes(g *Gateway) (feature, error) {
	allow, err := g.cfg.dialAllow()
	if err != nil {
		return feature{}, err
	}
	key, err := g.cfg.secretKey()
	if err != nil {
		return feature{}, err
	}
	dialer := dial.New(dial.Config{Allow: allow, OnlyAllowed: !g.access.Enabled(), Forbidden: g.internalAddresses, Env: g.cfg.Env})
	pusher := restream.New(restream.Config{
		Rooms: g.sfu, AAC: g.aac, Transcoder: g.transcoder, Dialer: dialer, Log: g.log,
		ReconnectWindow: g.reconnectWindow,
	})
	s := remote.New(remote.Config{
		Node: g.node, RPC: g.rpc, Placer: g.placer, Gate: g.gate(), Rooms: g.sfu, Ingest: g.ingest.Pull, Dialer: dialer, Key: key, DialAllow: g.currentDialAllow,
		Pusher: pusher, Reconcile: g.rooms.Reconcile, Recorded: g.record.Requests.Publications, Publish: g.roomLog.Publish, ProblemOf: api.ProblemOf, Log: g.log,
	})
	g.remotes, g.dialer = s, dialer
	routes := func(locate *api.Locator) (list []api.Route) {
		for _, kind := range []remote.Kind{remote.Source, remote.Destination} {
			list = append(list, (&control.Remotes{Kind: kind, Locate: locate, Service: s, Access: g.access, Rooms: g.rooms}).Routes()...)
		}
		return list
	}
	return feature{run: s.Run, close: s.Close, apply: s.Apply, collect: s.Collect, routes: routes}, nil
}

// demand is remote.Service.Demand for the components that are created before that service.
func (g *Gateway) demand(ctx context.Context, room, publication string) {
	g.remotes.Demand(ctx, room, publication)
}

// internalAddresses returns the admin and cluster ports of all nodes. Members do not report
// their admin port, so it is taken to be the same as this node's.
func (g *Gateway) internalAddresses() (list []string) {
	_, adminPort, err := net.SplitHostPort(g.http.AdminAddr())
	if err == nil {
		list = append(list, g.http.AdminAddr())
	}
	for _, m := range g.node.Registry.Members() {
		if host, _, err := net.SplitHostPort(m.Address); err == nil {
			list = append(list, m.Address)
			if adminPort != "" {
				list = append(list, net.JoinHostPort(host, adminPort))
			}
		}
	}
	return list
}

// currentDialAllow returns the entries of --dial-allow that are in effect, and the error of the last reload.
func (g *Gateway) currentDialAllow() (entries []string, reloadErr error) {
	if last := g.lastReload.Load(); last != nil {
		return last.dialAllow, last.err
	}
	return g.cfg.DialAllow, nil
}

func (c *Config) dialAllow() (dial.Allow, error) {
	allow, err := dial.ParseAllow(c.DialAllow)
	return allow, settingError("dial-allow", err)
}

func (c *Config) secretKey() (*remote.Key, error) {
	key, err := remote.LoadKey(c.SecretKeyFile)
	return key, settingError("secret-key-file", err)
}

// reconnectWindow returns how long the outputs of a room wait for its publisher.
func (g *Gateway) reconnectWindow(name string) time.Duration {
	settings, _ := g.node.Registry.Room(name)
	return room.ReconnectWindow(settings)
}
