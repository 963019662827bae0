package api

import (
	"net/netip"

	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/base/reach"
)

// checkProxied refuses remote clients on a node that only its loopback address protects. A proxy on
// the same machine would otherwise publish it. The node that received a request first has checked it.
func (s *Server) checkProxied(r *Request) error {
	isLocalOnly := s.cfg.LocalOnly && !s.cfg.Access.Enabled()
	if !isLocalOnly || r.Hops() > 0 {
		return nil
	}
	if reach.IsProxiedForRemote(r.Request) || s.isForeignHost(r.Host) {
		return problem.New("proxy-refused")
	}
	return nil
}

// isForeignHost reports whether a request has a host on the internet that the node was not told of.
// That reveals a tunnel, or a proxy that adds no header.
func (s *Server) isForeignHost(host string) bool {
	if reach.IsLocalHost(host) {
		return false
	}
	name := hostOf("//" + host)
	_, err := netip.ParseAddr(name)
	return err == nil || !s.cfg.Origins.isOwnHost(name)
}
