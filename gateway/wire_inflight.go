package gateway

import (
	"cmp"
	"errors"

	"github.com/sluicemedia/sluice/internal/node/inflight"
)

const minHTTPMemory = 1 << 20

func checkHTTPMemory(c *Config) error {
	if c.HTTPMemory != 0 && c.HTTPMemory < minHTTPMemory {
		return errors.New("http-memory: must be at least 1MiB, or 0 for a third of the memory limit")
	}
	return nil
}

func (c *Config) newInFlight() *inflight.Budget {
	return inflight.New(cmp.Or(int64(c.HTTPMemory), inflight.DefaultLimit()))
}

// openInFlight reports the memory of HTTP, and lets its limit follow that of the process.
func openInFlight(g *Gateway) (feature, error) {
	g.inFlight.SetRoomCheck(g.isRoomInUse)
	f := feature{collect: g.inFlight.Collect}
	if g.cfg.HTTPMemory == 0 {
		f.run = g.inFlight.FollowDefault
	}
	return f, nil
}

// isRoomInUse reports whether a room is registered, is live here, or belongs to another node.
func (g *Gateway) isRoomInUse(room string) bool {
	if _, registered := g.node.Registry.Room(room); registered {
		return true
	}
	if info, err := g.sfu.Info(room); err == nil && info.Live {
		return true
	}
	owner, owned := g.node.Registry.Owner(room)
	return owned && owner.Node != g.node.ID
}
