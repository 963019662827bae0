//go:build bench

package realtime

import "testing"

// AtMost prints a figure that depends on the machine's speed. With SLUICE_REFERENCE=1, the test
// fails if the figure exceeds limit.
func AtMost[T number](t testing.TB, what string, got, limit T) {
	t.Helper()
	report(t, got <= limit, "%s: %v (at most %v on a reference machine)", what, got, limit)
}

// AtLeast is like [AtMost] for a lower limit.
func AtLeast[T number](t testing.TB, what string, got, limit T) {
	t.Helper()
	report(t, got >= limit, "%s: %v (at least %v on a reference machine)", what, got, limit)
}

func report(t testing.TB, met bool, format string, args ...any) {
	t.Helper()
	if !met && isReference() {
		t.Errorf(format, args...)
		return
	}
	t.Logf(format, args...)
}
