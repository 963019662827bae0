// Package rtptime converts between durations, the ticks of media clocks and NTP timestamps.
//
// A rate is in Hz, from 1 to NTPRate. A conversion overflows only if its result does: the plain
// product of nanoseconds and 90 kHz would after 28 hours.
package rtptime

import "time"

// NTPRate is the clock rate of NTP timestamps, which are seconds in 32.32 fixed point.
const NTPRate = 1 << 32

const (
	second = int64(time.Second)
	// unixEpoch is 1970 in seconds of the NTP era (RFC 5905 section 6).
	unixEpoch = 2208988800
)

// Ticks returns the number of ticks in d, rounded toward zero.
func Ticks(d time.Duration, rate int64) int64 {
	return int64(d)/second*rate + int64(d)%second*rate/second
}

// NearestTicks returns the number of ticks that is nearest to d. For a negative d, it may
// return one more.
func NearestTicks(d time.Duration, rate int64) int64 {
	return int64(d)/second*rate + (int64(d)%second*rate+second/2)/second
}

// Duration returns the duration of a number of ticks, rounded toward zero.
func Duration(ticks, rate int64) time.Duration {
	return time.Duration(ticks/rate*second + ticks%rate*second/rate)
}

// Duration32 is Duration for a difference of RTP timestamps. It saves the packet path a division.
func Duration32[T int32 | uint32](ticks T, rate uint32) time.Duration {
	return time.Duration(ticks) * time.Second / time.Duration(rate)
}

// NearestDuration returns the duration of a number of ticks, to the nearest nanosecond. For a
// negative number, it may return one more.
func NearestDuration(ticks, rate int64) time.Duration {
	return time.Duration(ticks/rate*second + (ticks%rate*second+rate/2)/rate)
}

// NTP returns t as an NTP timestamp (RFC 3550 section 4). It wraps in 2036.
func NTP(t time.Time) uint64 {
	return uint64(t.Unix()+unixEpoch)<<32 | uint64(t.Nanosecond())<<32/1e9
}
