package gateway

import (
	"errors"

	"github.com/sluicemedia/sluice/internal/base/memory"
)

const minMemoryLimit = 64 << 20

func checkMemoryLimit(c *Config) error {
	if c.MemoryLimit != 0 && c.MemoryLimit < minMemoryLimit {
		return errors.New("memory-limit: must be at least 64MiB, or 0 for the limit of the container or machine")
	}
	return nil
}

// newLedger returns the ledger in which every component charges what callers make it hold.
func (g *Gateway) newLedger() *memory.Ledger {
	system := memory.NewSystem(int64(g.cfg.MemoryLimit))
	cfg := memory.Config{Limits: system.Limits, Log: g.log}
	if !g.cfg.Env.SharesProcess() {
		cfg.Measure = system.Measure
	}
	return memory.New(cfg)
}

// processMemoryLimit returns --memory-limit, or 0 if the process does other work too.
func (c *Config) processMemoryLimit() uint64 {
	if c.Env.SharesProcess() {
		return 0
	}
	return uint64(c.MemoryLimit)
}
