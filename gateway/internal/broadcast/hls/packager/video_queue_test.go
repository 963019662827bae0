package packager

import (
	"cmp"
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/cmaf"
	"github.com/sluicemedia/sluice/internal/media/frames"
)

// A replay shows older pictures until it reaches the last one.
func TestReplayIsBrief(t *testing.T) {
	const gop = 19
	q := newVideoQueue(frames.VP9)
	format := &cmaf.Format{Track: frames.Track{Codec: frames.VP9}}
	for n := range gop {
		q.shown(frame{key: n == 0, data: []byte{byte(n)}, format: format})
	}
	var older uint32
	for i, s := range q.fill(fillRepeat, timelineStart, timelineStart+defaultPart, false).samples {
		if i%gop < gop-1 {
			older += s.Duration
		}
	}
	if got, want := time.Duration(older)*time.Second/cmaf.VideoRate, defaultPart/50; got == 0 || got > want {
		t.Errorf("got older pictures for %v of %v, want at most %v", got, defaultPart, want)
	}
}

// The clock of a track goes back when its encoder sends a burst, as ffmpeg does at its start.
func TestBFramesKeepTheirOrderWhenTheClockIsCorrected(t *testing.T) {
	const interval = time.Second / 30
	order := []int64{0, 3, 1, 2, 6, 4, 5, 9, 7, 8, 12, 10, 11, 15, 13, 14}
	for _, correction := range []time.Duration{-300 * time.Millisecond, -50 * time.Millisecond, 300 * time.Millisecond} {
		for first := 1; first < len(order); first++ {
			q := newVideoQueue(frames.H264)
			for i, n := range order {
				f := frame{at: timelineStart + time.Duration(n)*interval, tick: n * cmaf.VideoRate / 30, key: n == 0}
				if i >= first {
					f.at += correction
				}
				q.push(f, timelineStart)
			}
			shown := slices.SortedFunc(slices.Values(q.frames), func(a, b frame) int { return cmp.Compare(a.tick, b.tick) })
			for i := 1; i < len(shown); i++ {
				if shown[i].at <= shown[i-1].at {
					t.Errorf("%v from frame %d on: got picture %d at %v, want it after %v", correction, first, i, shown[i].at, shown[i-1].at)
					break
				}
			}
		}
	}
}
