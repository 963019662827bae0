package finisher_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/recording/spool"
)

// jitterySpec lasts 20 s. Frames arrive with jitter and after stalls of up to 2 s, and
// the two clocks run at the given speeds.
func jitterySpec(seed uint64, speeds [2]float64) spoolSpec {
	random := rand.New(rand.NewPCG(seed, 0))
	var arrived [2]time.Time
	return spoolSpec{to: 20, edit: func(_ int, runs []spool.Run) {
		for i := range runs {
			r := &runs[i]
			r.Synced, r.Sync.Reported = time.Unix(0, int64(r.Sync.Wall)), false
			for n := range r.Units {
				at := r.Synced.Add(time.Duration(n)*20*time.Millisecond + time.Duration(random.IntN(30))*time.Millisecond)
				if random.IntN(300) == 0 {
					at = at.Add(time.Duration(random.IntN(2000)) * time.Millisecond)
				}
				if at.After(arrived[i]) {
					arrived[i] = at
				}
				r.Units[n].Arrived, r.Units[n].Time = arrived[i], int64(float64(r.Units[n].Time)*speeds[i])
			}
		}
	}}
}

func TestJitterIsNotRetimed(t *testing.T) {
	for seed := range uint64(10) {
		p, _, times := finish(t, jitterySpec(seed, [2]float64{1, 1}))
		if p.Tracks[0].WrongClock != 0 || p.Tracks[1].WrongClock != 0 || times[0][999] != 19980*time.Millisecond {
			t.Errorf("seed %d: got %+v with the last frame at %v", seed, p.Tracks, times[0][999])
		}
	}
}

func TestWrongClockUnderJitter(t *testing.T) {
	for seed, speeds := range [][2]float64{{0.5, 1}, {2, 1}, {0.83, 0.5}, {1.2, 3}, {11, 0}, {0.01, 0.92}} {
		p, _, times := finish(t, jitterySpec(uint64(seed), speeds))
		if p.Tracks[0].WrongClock == 0 || (p.Tracks[1].WrongClock == 0) != (speeds[1] == 1) {
			t.Errorf("speeds %v: got %+v", speeds, p.Tracks)
		}
		for n := range 900 { // a stall at the very end is indistinguishable from a pause
			if offset := times[0][n] - times[1][n]; offset.Abs() > 60*time.Millisecond {
				t.Fatalf("speeds %v: video frame %d is %v after its audio", speeds, n, offset)
			}
		}
	}
}
