package gateway

import "errors"

const minHTTPMemory = 1 << 20

func checkHTTPMemory(c *Config) error {
	if c.HTTPMemory != 0 && c.HTTPMemory < minHTTPMemory {
		return errors.New("http-memory: must be at least 1MiB, or 0 for a third of the memory limit")
	}
	return nil
}

// openInFlight reports the memory of HTTP.
func openInFlight(g *Gateway) (feature, error) {
	g.inFlight.SetRoomCheck(g.isRoomInUse)
	return feature{collect: g.inFlight.Collect}, nil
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
