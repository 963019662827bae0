//go:build unix

package cluster

import (
	"strconv"
	"syscall"
	"testing"
	"time"
)

func cpuTime(b *testing.B) time.Duration {
	b.Helper()
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		b.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// BenchmarkRevocationGrowth fails if 4,000 revocations cost more than 15 times the
// CPU of 400.
func BenchmarkRevocationGrowth(b *testing.B) {
	cost := func(count int) time.Duration {
		n := open(b, b.TempDir(), discardLog)
		defer closeNode(b, n)
		start := cpuTime(b)
		for i := range count {
			if _, err := n.Revoke(b.Context(), Request{}, Revocation{Identity: strconv.Itoa(i), Expires: time.Now().Add(time.Hour)}); err != nil {
				b.Fatal(err)
			}
		}
		return cpuTime(b) - start
	}
	var few, many time.Duration
	for b.Loop() {
		for range 10 { // as much work as below, for the same precision
			few += cost(400) / 10
		}
		many += cost(4000)
	}
	ratio := float64(many) / float64(few)
	b.ReportMetric(ratio, "cpu-ratio")
	if ratio > 15 {
		b.Errorf("got %.1f times the CPU, want at most 15", ratio)
	}
}
