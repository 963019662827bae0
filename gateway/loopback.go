package gateway

import (
	"net/netip"
	"slices"

	"github.com/sluicemedia/sluice/session"
)

// firefoxRemedy returns the setting that Firefox needs if every candidate is loopback,
// and "" otherwise. Firefox sends no connectivity checks to loopback addresses.
func (g *Gateway) firefoxRemedy() string {
	switch {
	case slices.ContainsFunc(g.sessions.Candidates(), func(a netip.AddrPort) bool { return !a.Addr().IsLoopback() }):
		return ""
	case g.MediaAddr().Addr().IsLoopback():
		return "needs --media 0.0.0.0:8189, which opens the media port to the network"
	default:
		return "needs an address in --advertise that is not loopback"
	}
}

// advice returns c.Advice, extended with a hint if this node has only loopback
// candidates.
func (g *Gateway) advice(c session.Cause) (session.Advice, bool) {
	a, ok := c.Advice()
	if c != session.CauseNoICE {
		return a, ok
	}
	if remedy := g.firefoxRemedy(); remedy != "" {
		first := "The node offers media only on loopback. Firefox, like any client on another machine, " + remedy + ". Other clients: "
		a.Publisher, a.Viewer = first+a.Publisher, first+a.Viewer
	}
	return a, ok
}
