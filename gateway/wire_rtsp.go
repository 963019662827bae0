package gateway

import (
	"context"
	"fmt"
	"net"
	"net/url"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/ports"
	"github.com/sluicemedia/sluice/internal/api"
	"github.com/sluicemedia/sluice/internal/bridge/admit"
	"github.com/sluicemedia/sluice/internal/bridge/rtspout"
)

// openRTSP creates the server for RTSP viewers.
func openRTSP(g *Gateway) (feature, error) {
	address := withDefaultHost(g.cfg.RTSP, g.http.Addr())
	if address == "" {
		return feature{warnings: warnOfRTSPOff}, nil
	}
	l, err := g.http.Ports.Listen(ports.HTTP, address) // both begin with a method
	if err != nil {
		return feature{}, fmt.Errorf("rtsp: %w", err)
	}
	if public, err := url.Parse(g.url); err == nil {
		_, port, _ := net.SplitHostPort(l.Addr().String())
		g.rtspURL = "rtsp://" + net.JoinHostPort(public.Hostname(), port)
	}
	stages := &admit.Stages{Node: g.node, Placer: g.placer, Gate: g.gate(), ProblemOf: api.ProblemOf}
	server := &rtspout.Server{Stages: stages, Rooms: g.sfu, Sessions: g.media.Sessions}
	return feature{
		run: func(ctx context.Context) {
			stages.Analytics, stages.Refuse = g.collector, g.api.Refuse // both are created later
			server.Serve(ctx, l)
		},
		close: func() { _ = l.Close() },
		apply: server.Apply,
	}, nil
}

func warnOfRTSPOff(r cluster.Room) []string {
	if !r.RTSP {
		return nil
	}
	return []string{"rtsp has no effect on this node, which runs without --rtsp."}
}
