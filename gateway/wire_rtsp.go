package gateway

import (
	"context"
	"fmt"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/rtspout"
	"github.com/sluicemedia/sluice/gateway/internal/node/ports"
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
	g.rtspURL = g.streamURL("rtsp", l.Addr())
	server := &rtspout.Server{Stages: g.stages(), Rooms: g.sfu, Sessions: g.media.Sessions}
	return feature{
		run:   func(ctx context.Context) { server.Serve(ctx, l) },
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
