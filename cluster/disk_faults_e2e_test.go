//go:build e2e

package cluster

import (
	"fmt"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

// While one node's disk is full, hung, slow or failing, the others grant every claim within
// writeTimeout, which is as long as an offer waits.
func TestClaimsDuringDiskFaults(t *testing.T) {
	t.Parallel()
	const faultTime = 5 * time.Second
	for name, fault := range map[string]struct {
		delay time.Duration
		err   error
	}{
		"full disk":        {err: syscall.ENOSPC},
		"failing disk":     {err: syscall.EROFS},
		"hung disk":        {delay: faultTime},
		"writes of 10 ms":  {delay: 10 * time.Millisecond},
		"writes of 500 ms": {delay: 500 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				faulty := map[string]*atomic.Bool{}
				nodes := startCluster(t, 3, func(c *Config) {
					isFaulty := &atomic.Bool{}
					faulty[c.Node] = isFaulty
					c.logFault = func() error {
						if !isFaulty.Load() {
							return nil
						}
						time.Sleep(fault.delay)
						return fault.err
					}
				})
				for _, role := range []string{"follower", "leader"} {
					victim, rest := leaderOf(t, nodes)
					if role == "follower" {
						victim, rest = rest[0], []*testNode{victim, rest[1]}
					}
					faulty[victim.name].Store(true)
					for i, start := 0, time.Now(); time.Since(start) < faultTime; i++ {
						_, took := claimWithRetry(t, rest[i%2], fmt.Sprint(role, i))
						// A leader's hung disk is detected after diskHangTimeout, and an election
						// follows. TestLeaderDiskHangs has the limit of that first claim.
						awaitsElection := i == 0 && role == "leader" && fault.delay > diskHangTimeout
						if took >= writeTimeout && !awaitsElection {
							t.Errorf("at the %s: claim %d took %v, want less than %v", role, i, took, writeTimeout)
						}
						time.Sleep(heartbeatInterval)
					}
					faulty[victim.name].Store(false)
					time.Sleep(faultTime + newLeaderGrace)
				}
			})
		})
	}
}
