package finisher

import (
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/recording/spool"
)

// encoderSegment is one session's part of an encoder's video.
func encoderSegment(session string, samples []frames.Sample) *segment {
	s := &segment{head: spool.Head{Session: session}, samples: slices.Clone(samples), spacing: 40 * time.Millisecond, to: len(samples)}
	s.Track, s.Syncs = &frames.Track{Rate: 1000}, []spool.Sync{{Wall: samples[0].Time}, {Wall: s.last()}}
	for _, sample := range samples {
		s.wires = append(s.wires, uint32(sample.Time.Milliseconds()))
	}
	return s
}

// A node may stop between a picture and the B-frames that are shown before it.
func TestSpliceKeepsEveryBFrame(t *testing.T) {
	const interval, gop = 40 * time.Millisecond, 7
	var sent []frames.Sample
	for first := 0; first < 4*gop; first += gop {
		for _, n := range [gop]int{0, 3, 1, 2, 6, 4, 5} {
			sent = append(sent, frames.Sample{Time: time.Duration(first+n) * interval, Key: n == 0})
		}
	}
	for end := gop + 1; end < 3*gop; end++ {
		for nextEnd := gop + 1; nextEnd <= len(sent); nextEnd++ {
			var got []frames.Sample
			for _, s := range splice([]*segment{encoderSegment("a", sent[:end]), encoderSegment("b", sent[gop:nextEnd])}) {
				got = append(got, s.samples[s.from:s.to]...)
			}
			if want := sent[:max(end, nextEnd)]; !slices.Equal(got, want) {
				t.Errorf("the nodes stopped after %d and %d frames: got %v, want %v", end, nextEnd, timesOf(got), timesOf(want))
			}
		}
	}
}

// At a variable rate, two pictures may be closer than the times that two nodes give to one.
func TestSpliceKeepsAPictureJustBeforeTheNextSession(t *testing.T) {
	const ms = time.Millisecond
	sent := []frames.Sample{{Key: true}, {Time: 40 * ms}, {Time: 80 * ms}, {Time: 90 * ms, Key: true}, {Time: 130 * ms}}
	for wireOffset, want := range map[uint32]int{0: 3, 5000: 2} { // unrelated timestamps do not tell them apart
		before, next := encoderSegment("a", sent[:3]), encoderSegment("b", sent[3:])
		for i := range next.wires {
			next.wires[i] += wireOffset
		}
		splice([]*segment{before, next})
		if before.to != want {
			t.Errorf("timestamps %d apart: kept %d pictures of the first session, want %d", wireOffset, before.to, want)
		}
	}
}
