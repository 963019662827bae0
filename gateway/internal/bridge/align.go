package bridge

import "time"

// Align rounds a time down to a step that divides a second, so that all streams share wake-ups.
// Unlike Truncate, it keeps the monotonic clock.
func Align(t time.Time, step time.Duration) time.Time {
	return t.Add(-time.Duration(t.Nanosecond()) % step)
}
