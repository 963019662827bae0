package api

import (
	"github.com/sluicemedia/sluice/internal/base/reach"
	"github.com/sluicemedia/sluice/internal/node/problem"
)

// checkProxied refuses remote clients on a node that only its loopback address protects. A proxy on
// the same machine would otherwise publish it. The node that received a request first has checked it.
func (s *Server) checkProxied(r *Request) error {
	isLocalOnly := s.cfg.LocalOnly && !s.cfg.Access.Enabled()
	if isLocalOnly && r.Hops() == 0 && reach.IsProxiedForRemote(r.Request) {
		return problem.New("proxy-refused")
	}
	return nil
}
