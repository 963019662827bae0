package finisher_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/recording/spool"
)

// displayIndex returns where the nth frame is shown, if each group of ten is sent last frame first.
func displayIndex(n int) int { return n - n%10 + (n+9)%10 }

// pacedSpec has B-frames and correct timestamps. From the frame first on, both tracks arrive later
// by change, and so do the reports, which a node derives from the arrivals for RTMP and SRT.
func pacedSpec(first int, change time.Duration) spoolSpec {
	var arrived [2]time.Time
	return spoolSpec{to: 20, edit: func(second int, runs []spool.Run) {
		for i := range runs {
			r := &runs[i]
			start := time.Unix(0, int64(r.Sync.Wall))
			if 50*second >= first {
				r.Sync.Wall += change
			}
			r.Synced = time.Unix(0, int64(r.Sync.Wall))
			for n := range r.Units {
				at := start.Add(time.Duration(n) * 20 * time.Millisecond)
				if 50*second+n >= first {
					at = at.Add(change)
				}
				if at.After(arrived[i]) {
					arrived[i] = at
				}
				r.Units[n].Arrived = arrived[i]
				if r.Kind == spool.Video {
					r.Units[n].Time = r.Sync.Clock + int64(displayIndex(n))*int64(r.Track.Rate)/50
				}
			}
		}
	}}
}

func TestStepKeepsTheOrderOfBFrames(t *testing.T) {
	for _, change := range []time.Duration{-170 * time.Millisecond, 400 * time.Millisecond} {
		for first := 500; first < 510; first++ {
			t.Run(fmt.Sprint(change, " at ", first), func(t *testing.T) {
				_, _, times := finish(t, pacedSpec(first, change))
				shown := make([]time.Duration, len(times[0]))
				for n, at := range times[0] {
					shown[displayIndex(n)] = at
				}
				for n := 1; n < len(shown); n++ {
					if shown[n] <= shown[n-1] {
						t.Fatalf("frame %d is shown at %v, and the one before it at %v", n, shown[n], shown[n-1])
					}
				}
				if offset := shown[len(shown)-1] - times[1][len(times[1])-1]; offset.Abs() > 20*time.Millisecond {
					t.Errorf("at the end, the video is %v after its audio", offset)
				}
			})
		}
	}
}

// The link stalls at second 5 for 4 s, and then delivers frames and reports faster than real time.
func TestStallKeepsTheTimestamps(t *testing.T) {
	const stall, length, frame = 5 * time.Second, 4 * time.Second, 20 * time.Millisecond
	for _, c := range []struct {
		speed   float64
		seconds int
	}{{1.5, 30}, {2, 16}, {2, 10}, {100, 10}} {
		delay := func(at time.Duration) time.Duration {
			if at < stall {
				return 0
			}
			return max(0, length-time.Duration(float64(at-stall)*(1-1/c.speed)))
		}
		p, _, times := finish(t, spoolSpec{to: c.seconds, edit: func(second int, runs []spool.Run) {
			for i := range runs {
				r, at := &runs[i], time.Duration(second)*time.Second
				for n := range r.Units {
					since := time.Duration(n) * frame
					r.Units[n].Arrived = time.Unix(0, int64(r.Sync.Wall+since+delay(at+since)))
				}
				r.Sync.Wall += delay(at)
				r.Synced = time.Unix(0, int64(r.Sync.Wall))
			}
		}})
		for _, track := range times {
			if got, want := track[len(track)-1], time.Duration(c.seconds)*time.Second-frame; got != want || len(p.Missing) > 0 {
				t.Errorf("%+v: got the last frame at %v and the gaps %+v, want %v and none", c, got, p.Missing, want)
			}
		}
	}
}

// Both tracks are queued from second 5 to second 7. The audio ends before that is over.
func TestQueueAtTheEndOfAudioIsNoStep(t *testing.T) {
	const frame = 20 * time.Millisecond
	_, _, times := finish(t, spoolSpec{to: 20, edit: func(second int, runs []spool.Run) {
		for i := range runs {
			r := &runs[i]
			r.Synced = time.Unix(0, int64(r.Sync.Wall))
			for n := range r.Units {
				at := time.Duration(50*second+n) * frame
				delay := max(0, min(500*time.Millisecond, at-4500*time.Millisecond, 7500*time.Millisecond-at))
				if r.Kind == spool.Audio && second < 5 { // only its delay begins at one frame
					delay = 0
				}
				r.Units[n].Arrived = r.Synced.Add(time.Duration(n)*frame + delay)
			}
		}
		if second >= 7 {
			runs[1].Units = nil
		}
	}})
	if got, want := times[1][len(times[1])-1], 7*time.Second-frame; got != want {
		t.Errorf("got the last audio at %v, want %v", got, want)
	}
}

func TestWrongClockWithBFrames(t *testing.T) {
	spec := pacedSpec(0, 0)
	pace := spec.edit
	spec.edit = func(second int, runs []spool.Run) {
		pace(second, runs)
		video := &runs[0]
		video.Sync.Clock -= video.Sync.Clock / 20
		for n := range video.Units {
			video.Units[n].Time -= video.Units[n].Time / 20
		}
	}
	_, _, times := finish(t, spec)
	audio := times[1][len(times[1])-len(times[0]):] // without leading silence
	for n, at := range times[0] {
		if offset := at - audio[displayIndex(n)]; offset.Abs() > 20*time.Millisecond {
			t.Fatalf("video frame %d is %v after its audio", n, offset)
		}
	}
}
