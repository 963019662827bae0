package cluster

import (
	"net"
	"testing"

	"github.com/sluicemedia/sluice/cluster/link"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

// simulate runs a test in parallel and in virtual time.
func simulate(t *testing.T, test func(*testing.T)) {
	t.Helper()
	t.Parallel()
	sim.Run(t, test)
}

// networkOf returns the network of a simulated test, or else the real one.
func networkOf(t testing.TB) link.Network {
	t.Helper()
	if e := sim.ClientEnv(t); e.IsSimulated() {
		return e.Network
	}
	return &struct {
		net.ListenConfig
		net.Dialer
	}{}
}
