package hls

import "time"

// maxDateError is how far the dates of a stored stream may be from the wall clock.
const maxDateError = time.Minute

// clockReading is one moment by both clocks.
type clockReading struct{ wall, monotonic time.Time }

func readClocks() clockReading {
	now := time.Now()
	return clockReading{now.Round(0), now}
}

// isMisdated reports whether the clock was set, or the machine has slept, since a stored stream began.
// Its dates follow the monotonic clock, so its new video would expire early or stay hidden.
func (st *stream) isMisdated() bool {
	return st.audience.dvr != 0 && (time.Since(st.began.wall)-time.Since(st.began.monotonic)).Abs() > maxDateError
}
