//go:build e2e && long && unix

package mix

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

func TestE2EMixShowsUnusualVideo(t *testing.T) {
	t.Parallel()
	red, blue := videoClip(t, "H264", "color=red:s=160x90"), videoClip(t, "VP8", "color=blue:s=160x90")
	reordered, small := videoClip(t, "H264", "color=lime:s=160x90", "bframes=2:b-adapt=0"), videoClip(t, "H264", "color=cyan:s=64x36")
	once := func(at time.Duration, f *recordingtest.Frame) { // as from a screen that does not change
		if at > 0 {
			f.Data = nil
		}
	}
	var shrunk atomic.Bool
	shrink := func(_ time.Duration, f *recordingtest.Frame) { // keeps its shape, and so its decoder
		if shrunk.Load() {
			f.Data = small.Frames[0]
		}
	}
	for name, path := range ffmpegs(t, 1) {
		t.Run(name, func(t *testing.T) {
			shrunk.Store(false)
			s := newStudio(t, path, smallMix(cluster.MixGrid), 0)
			s.publish("a", &recordingtest.Sender{Clip: red, Edit: once})
			s.publish("b", &recordingtest.Sender{Clip: blue, Edit: once})
			s.publish("c", send(reordered))
			s.publish("d", &recordingtest.Sender{Clip: red, Edit: shrink})
			v := s.watch()
			v.gets("single frames and B-frames", "RRRRBBBB RRRRBBBB GGGGRRRR GGGGRRRR []")
			shrunk.Store(true)
			v.gets("shrunk", "RRRRBBBB RRRRBBBB GGGGCCCC GGGGCCCC []")
			if got := s.failures.Load(); got != 0 {
				t.Errorf("got %d failures, want none", got)
			}
		})
	}
}

func TestE2EMixKeepsLipSync(t *testing.T) {
	t.Parallel()
	video, audio := recordingtest.Video(t, "VP9", recordingtest.Small), recordingtest.Audio(t, "opus")
	for name, path := range ffmpegs(t, 0) {
		t.Run(name, func(t *testing.T) {
			s := newStudio(t, path, smallMix(cluster.MixGrid), 0)
			s.publish("a", send(video), &recordingtest.Sender{Clip: audio, Late: 300 * time.Millisecond})
			v := s.watch()
			// Before the delay has adapted, and while the machine is busy, beeps are missing or cut.
			until(t, "in sync", func() string {
				v.mu.Lock()
				defer v.mu.Unlock()
				var offsets []time.Duration
				for _, beep := range v.beeps {
					if i, _ := slices.BinarySearch(v.flashes, beep-time.Second/2); i < len(v.flashes) {
						offsets = append(offsets, (beep - v.flashes[i]).Round(time.Millisecond))
					}
				}
				const n = 5
				if len(offsets) < n || slices.ContainsFunc(offsets[len(offsets)-n:], func(d time.Duration) bool { return d.Abs() > 60*time.Millisecond }) {
					return fmt.Sprint("beeps after flashes: ", offsets)
				}
				t.Log("beeps after flashes:", offsets)
				return "in sync"
			})
		})
	}
}
