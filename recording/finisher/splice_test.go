package finisher

import (
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/recording/frames"
	"github.com/sluicemedia/sluice/recording/spool"
)

// A node may stop between a picture and the B-frames that are shown before it.
func TestSpliceKeepsEveryBFrame(t *testing.T) {
	const interval, gop = 40 * time.Millisecond, 7
	var sent []frames.Sample
	for first := 0; first < 4*gop; first += gop {
		for _, n := range [gop]int{0, 3, 1, 2, 6, 4, 5} {
			sent = append(sent, frames.Sample{Time: time.Duration(first+n) * interval, Key: n == 0})
		}
	}
	newSegment := func(session string, samples []frames.Sample) *segment {
		s := &segment{head: spool.Head{Session: session}, samples: slices.Clone(samples), spacing: interval, to: len(samples)}
		s.Syncs = []spool.Sync{{Wall: samples[0].Time}, {Wall: s.last()}}
		return s
	}
	for end := gop + 1; end < 3*gop; end++ {
		for nextEnd := gop + 1; nextEnd <= len(sent); nextEnd++ {
			var got []frames.Sample
			for _, s := range splice([]*segment{newSegment("a", sent[:end]), newSegment("b", sent[gop:nextEnd])}) {
				got = append(got, s.samples[s.from:s.to]...)
			}
			if want := sent[:max(end, nextEnd)]; !slices.Equal(got, want) {
				t.Errorf("the nodes stopped after %d and %d frames: got %v, want %v", end, nextEnd, timesOf(got), timesOf(want))
			}
		}
	}
}
