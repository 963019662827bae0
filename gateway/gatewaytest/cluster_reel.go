package gatewaytest

import (
	"slices"
	"sync"
	"time"
)

// Reel records when each numbered frame was sent by a publisher or received by a
// viewer.
type Reel struct {
	mu sync.Mutex // guards at
	at []time.Time
}

// Saw records the time of a frame, unless it already has one.
func (r *Reel) Saw(number int, at time.Time) {
	if number < 0 || number >= 1<<22 {
		return // not a frame number
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for len(r.at) <= number {
		r.at = append(r.at, time.Time{})
	}
	if r.at[number].IsZero() {
		r.at[number] = at
	}
}

// Last returns the highest frame number recorded, or -1.
func (r *Reel) Last() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.at) - 1
}

// Newest returns the highest frame number recorded up to the given time, or -1.
func (r *Reel) Newest(at time.Time) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	for n, seen := range slices.Backward(r.at) {
		if !seen.IsZero() && !seen.After(at) {
			return n
		}
	}
	return -1
}

// Watched summarizes what a viewer received during a period.
type Watched struct {
	Frames  int // frames sent in the period
	Missing []int
	// Pause is the longest time between two new frames, less any pause of the publisher
	// itself. PauseAt is when it began.
	Pause   time.Duration
	PauseAt time.Time
}

// Compare compares the received frames with those sent between from and to.
func (r *Reel) Compare(sent *Reel, from, to time.Time) Watched {
	sent.mu.Lock()
	defer sent.mu.Unlock()
	r.mu.Lock()
	defer r.mu.Unlock()
	var w Watched
	last := -1        // the newest frame that arrived in order
	var end time.Time // when the last frame was sent
	for n, at := range sent.at {
		if at.Before(from) || at.After(to) {
			continue
		}
		w.Frames++
		end = at
		if n >= len(r.at) || r.at[n].IsZero() {
			w.Missing = append(w.Missing, n)
			continue
		}
		if last >= 0 {
			step := at.Sub(sent.at[last])
			regular := time.Duration(n-last) * frameTime
			pause := r.at[n].Sub(r.at[last]) - max(0, step-regular)
			if pause > w.Pause {
				w.Pause, w.PauseAt = pause, r.at[last]
			}
		}
		if last < 0 || r.at[n].After(r.at[last]) {
			last = n
		}
	}
	if last >= 0 && end.Sub(r.at[last]) > w.Pause { // the pause is still going on
		w.Pause, w.PauseAt = end.Sub(r.at[last]), r.at[last]
	}
	return w
}

// frameTime is the interval between numbered frames.
const frameTime = time.Second / 30

// Back returns how long after the given time the first frame sent after it arrived. It
// returns false if none did.
func (r *Reel) Back(sent *Reel, after time.Time) (time.Duration, bool) {
	sent.mu.Lock()
	defer sent.mu.Unlock()
	r.mu.Lock()
	defer r.mu.Unlock()
	for n, at := range sent.at {
		if at.After(after) && n < len(r.at) && !r.at[n].IsZero() {
			return r.at[n].Sub(after), true
		}
	}
	return 0, false
}

// Delays returns the transit times of the frames sent after the given time.
func (r *Reel) Delays(sent *Reel, after time.Time) (list []time.Duration) {
	sent.mu.Lock()
	defer sent.mu.Unlock()
	r.mu.Lock()
	defer r.mu.Unlock()
	for n, at := range sent.at {
		if at.After(after) && n < len(r.at) && !r.at[n].IsZero() {
			list = append(list, r.at[n].Sub(at))
		}
	}
	return list
}
