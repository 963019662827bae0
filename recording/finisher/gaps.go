package finisher

import (
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/recording/spool"
)

const (
	// minPause is the shortest interval without frames that is listed if nothing was
	// lost. Silence and static video cause shorter ones all the time.
	minPause = time.Second
	// minLayerGap is the equivalent at a switch between layers, whose frame rates may
	// differ.
	minLayerGap = 250 * time.Millisecond
)

// findGaps adds the gaps of a track to the part and returns the number of lost packets.
// idle holds the holes of streams that never had a frame.
func (a *assembly) findGaps(kind string, track []*segment, idle []spool.Hole) (lost int64) {
	listed := len(a.part.Missing)
	covered := a.begin    // the track has frames up to this time
	var open []spool.Hole // holes after covered
	for i, s := range track {
		for len(idle) > 0 && idle[0].Wall <= s.Syncs[0].Wall {
			open, idle = append(open, idle[0]), idle[1:]
		}
		holes := s.Holes
		take := func(before int) []spool.Hole {
			for len(holes) > 0 && holes[0].Before < before {
				holes = holes[1:] // another segment covers that time
			}
			all := holes
			for len(holes) > 0 && holes[0].Before == before {
				holes = holes[1:]
			}
			return slices.Clone(all[:len(all)-len(holes)])
		}
		switch leading, gap := take(s.from), s.first()-covered; {
		case i == 0:
			a.addGaps(kind, covered, s.first(), append(open, leading...))
		case gap > s.spacing/2:
			a.addGaps(kind, covered, s.first(), holesBetween(track[i-1], s, gap, open, leading))
		}
		covered = s.samples[s.from].Time + s.length(s.from)
		shown := timesOf(s.samples[s.from:s.to])
		slices.Sort(shown) // B-frames fill the time before the frame that precedes them
		for n := s.from + 1; n < s.to; n++ {
			at, here := s.samples[n].Time, take(n)
			if from, to := shown[n-s.from-1]+s.length(n-1), shown[n-s.from]; len(here) == 0 && to-from >= minPause {
				a.addGaps(kind, from, to, []spool.Hole{{Reason: s.reasonBefore(n)}})
			}
			a.addGaps(kind, covered, at, here)
			covered = max(covered, at+s.length(n))
		}
		open = take(s.to)
	}
	open = append(open, idle...)
	if len(open) == 0 && len(track) > 0 && a.end-covered >= minPause {
		if s := track[len(track)-1]; s.isSilent(s.to-1, a.arrived) {
			open = []spool.Hole{{Reason: spool.Paused}}
		}
	}
	a.addGaps(kind, covered, a.end, open)
	for _, g := range a.part.Missing[listed:] {
		lost += g.Packets
	}
	return lost
}

// isSilent reports whether the time from the arrival of a sample until another is long enough for a
// pause. Otherwise a gap there comes from the timestamps alone. Unknown arrivals count as a pause.
func (s *segment) isSilent(sample int, until time.Duration) bool {
	return s.arrivals[sample] == 0 || until-s.arrivals[sample] >= minPause/2
}

// reasonBefore explains a gap before a sample where nothing is missing. The timestamps have jumped if the
// sample is ahead of all recent ones; after a pause within a burst it is only as early as those before it.
func (s *segment) reasonBefore(sample int) spool.Reason {
	const recent = 500
	if s.Continuous || s.isSilent(sample-1, s.arrivals[sample]) {
		return spool.Paused
	}
	for i := max(0, sample-recent); i < sample; i++ {
		if s.delay(i)-s.delay(sample) < minPause/2 {
			return spool.Paused
		}
	}
	return spool.Jump
}

// holesBetween returns the holes that explain the gap between two segments, given the
// holes at their ends.
func holesBetween(before, next *segment, gap time.Duration, trailing, leading []spool.Hole) []spool.Hole {
	own := spool.Hole{Reason: spool.Paused}
	if len(trailing) > 0 {
		own.Wall = trailing[len(trailing)-1].Wall
	}
	switch {
	case before.head.Session != next.head.Session:
		own.Reason = spool.OffAir
	case len(trailing)+len(leading) > 0:
		return append(trailing, leading...)
	case before.head.Leg != next.head.Leg && before.SSRC == next.SSRC && next.First > before.Last+1:
		own.Reason, own.Packets = spool.Moved, []frames.Range{{First: before.Last + 1, Last: next.First - 1}}
	case before.RID != next.RID && gap >= minLayerGap:
		own.Reason = spool.NoKeyframe
	case gap < minPause:
		return nil
	}
	return slices.Concat(trailing, []spool.Hole{own}, leading)
}

// addGaps divides the time between two frames among the holes there, according to when
// each was detected.
func (a *assembly) addGaps(kind string, from, to time.Duration, holes []spool.Hole) {
	to = max(from, to)
	for len(holes) > 0 {
		g := Gap{Kind: kind, At: milliseconds(from - a.begin), Reason: holes[0].Reason}
		for ; len(holes) > 0 && holes[0].Reason == g.Reason; holes = holes[1:] {
			g.add(holes[0])
		}
		until := to
		if len(holes) > 0 && holes[0].Wall > a.begin { // the hole at the end of a file has no time
			until = min(max(from, holes[0].Wall), to)
		}
		g.Length, from = milliseconds(until-from), until
		a.part.Missing = append(a.part.Missing, g)
		a.part.Complete = a.part.Complete && g.Reason.Harmless()
	}
}

func isDroppedTrack(h spool.Hole) bool { return h.Reason == spool.DroppedTrack }

// addDroppedTracks lists each kind of dropped track, from its first report to the end of the last session that had one.
func (a *assembly) addDroppedTracks(files []*spool.File) {
	for _, kind := range []string{spool.Video, spool.Audio} {
		from, to := a.end, a.begin
		sessions := make(map[string]bool)
		for _, f := range files {
			for _, s := range f.Streams {
				if i := slices.IndexFunc(s.Holes, isDroppedTrack); i >= 0 && s.Kind == kind {
					from = min(from, max(s.Holes[i].Wall, a.begin))
					sessions[f.Session] = true
				}
			}
			if sessions[f.Session] {
				to = max(to, min(bundleOf(f).to, a.end))
			}
		}
		if len(sessions) > 0 {
			a.addGaps(kind, from, to, []spool.Hole{{Reason: spool.DroppedTrack}})
		}
	}
}

func (g *Gap) add(h spool.Hole) {
	g.Frames += h.Frames
	for _, r := range h.Packets {
		g.Packets += int64(r.Last-r.First) + 1
		if len(g.Ranges) < maxRanges {
			g.Ranges = append(g.Ranges, [2]uint64{r.First, r.Last})
		}
	}
}
