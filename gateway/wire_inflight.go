package gateway

import (
	"cmp"
	"errors"

	"github.com/sluicemedia/sluice/internal/inflight"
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
	f := feature{collect: g.inFlight.Collect}
	if g.cfg.HTTPMemory == 0 {
		f.run = g.inFlight.FollowDefault
	}
	return f, nil
}
