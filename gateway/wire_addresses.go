package gateway

import (
	"context"
	"net/netip"
)

// followAddresses keeps everything that derives from the node's addresses up to date, until ctx is done.
// The components that it does not name ask the session table or Gateway.URL each time.
func (g *Gateway) followAddresses(ctx context.Context) {
	g.addresses.Run(ctx, func(present []netip.AddrPort) {
		before := g.media.Sessions.Candidates()
		g.media.Sessions.SetCandidates(present)
		g.presentURL.Store(new(g.cfg.baseURL(g.http.Addr(), addrsOf(present), g.secrets.cert.Load(), g.log)))
		g.turn.FollowAddresses()
		g.log.Info("the node's addresses have changed", "before", before, "addresses", g.media.Sessions.Candidates(), "url", g.URL())
		warnOfMissingNetwork(&g.cfg, present, g.log)
	}, g.log)
}
