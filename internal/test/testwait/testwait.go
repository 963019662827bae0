// Package testwait polls for conditions in tests, and holds the sizes that depend
// on the test tier.
package testwait

import (
	"os"
	"testing"
	"time"
)

// HangGuard bounds every wait for an event. Only a hung test reaches it, however
// slow the machine is.
const HangGuard = 30 * time.Second

// Size returns short in make test and full in the longer tiers. It is the only way in which a
// test chooses its size: make test-release repeats the packages that call it.
func Size[T any](short, full T) T {
	if os.Getenv("SLUICE_LONG") != "" {
		return full
	}
	return short
}

// Eventually polls cond until it returns true, and fails the test after HangGuard. what
// describes the condition in the failure message.
func Eventually(tb testing.TB, what string, cond func() bool) {
	tb.Helper()
	Within(tb, HangGuard, what, cond)
}

// Within is like Eventually with another timeout. The polling interval doubles from
// 1 ms to 20 ms, which keeps short waits short and long waits cheap.
func Within(tb testing.TB, timeout time.Duration, what string, cond func() bool) {
	tb.Helper()
	deadline := time.Now().Add(timeout)
	for interval := time.Millisecond; !cond(); interval = min(2*interval, 20*time.Millisecond) {
		if time.Now().After(deadline) {
			tb.Fatalf("timed out after %v: %s", timeout, what)
		}
		time.Sleep(interval)
	}
}
