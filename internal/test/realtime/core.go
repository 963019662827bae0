package realtime

import (
	"fmt"
	"testing"

	"github.com/prometheus/procfs"
)

// minIdle is the share of idle time below which a core counts as full. Waiting for the disk is not idle.
const minIdle = 0.05

// Core detects that a core was too slow for the load that a test put on it.
type Core struct {
	t      testing.TB
	read   func() procfs.CPUStat
	before procfs.CPUStat
}

// WatchCore observes the core with the given number from now on. It needs /proc.
func WatchCore(t testing.TB, number int64) *Core {
	t.Helper()
	read := func() procfs.CPUStat {
		proc, err := procfs.NewDefaultFS()
		if err != nil {
			t.Fatal(err)
		}
		stat, err := proc.Stat()
		if err != nil {
			t.Fatal(err)
		}
		return stat.CPU[number]
	}
	return &Core{t: t, read: read, before: read()}
}

// Errorf reports a failure that a full core can cause, such as frames that wait in memory. The test
// is inconclusive if the core has been idle for under 5 % of the time. Otherwise it fails.
func (c *Core) Errorf(format string, args ...any) {
	c.t.Helper()
	now := c.read()
	idle := (now.Idle - c.before.Idle) / (totalSeconds(now) - totalSeconds(c.before))
	failure, evidence := fmt.Sprintf(format, args...), fmt.Sprintf("the core was idle for %.0f %% of the time", 100*idle)
	if idle < minIdle {
		inconclusive(c.t, failure, evidence)
		return
	}
	c.t.Errorf("%s (%s)", failure, evidence)
}

func totalSeconds(s procfs.CPUStat) float64 {
	return s.User + s.Nice + s.System + s.Idle + s.Iowait + s.IRQ + s.SoftIRQ + s.Steal
}
