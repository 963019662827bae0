package finisher

import (
	"cmp"
	"io"
	"math"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/recording/spool"
)

// assembly is a part that is being built.
type assembly struct {
	part       Part
	movie      frames.Movie   // the first sources are the spool files, which are nil until write opens them
	begin, end time.Duration  // since the Unix epoch
	elapsed    time.Duration  // duration by the nodes' clocks
	arrived    time.Duration  // arrival time of the last frame of any track
	sizes      []spool.Resize // video size changes, by sample index in the movie
}

// assemble builds a part from spool files, each of which must have frames.
func assemble(files []*spool.File, torn spool.Reason) *assembly {
	a := &assembly{begin: math.MaxInt64, end: math.MinInt64, movie: frames.Movie{Sources: make([]io.ReaderAt, len(files))}}
	a.part = Part{Publication: files[0].Publication, Identity: files[0].Identity, Name: files[0].DisplayName, RID: files[0].RID, Missing: []Gap{}, Complete: true}
	first := bundleOf(files[0]).from
	for _, f := range files {
		a.elapsed = max(a.elapsed, bundleOf(f).to-first)
		a.part.Spool = append(a.part.Spool, Source{f.Node, f.Clusters, f.Sum})
	}
	video, idleVideo := partition(segmentsOf(files, spool.Video, torn))
	audio, idleAudio := partition(segmentsOf(files, spool.Audio, torn))
	correctSteps(audio, video)
	retime(audio, video)
	place(audio, video)
	video, audio = splice(video), splice(audio)
	for _, s := range slices.Concat(video, audio) {
		a.begin, a.end = min(a.begin, s.first()), max(a.end, s.end())
		a.arrived = max(a.arrived, s.arrivals[s.to-1])
	}
	a.part.Duration = milliseconds(a.end - a.begin)
	a.describeSync(audio, video)
	a.addTrack(video, a.findGaps(spool.Video, video, idleVideo))
	a.addTrack(audio, a.findGaps(spool.Audio, audio, idleAudio))
	a.addDroppedTracks(files)
	slices.SortStableFunc(a.part.Missing, func(a, b Gap) int { return cmp.Compare(a.At, b.At) })
	if n := len(a.part.Missing); n > maxListed {
		a.part.Missing, a.part.Unlisted = slices.Clone(a.part.Missing[:maxListed]), n-maxListed
	}
	return a
}

func milliseconds(d time.Duration) int64 { return d.Round(time.Millisecond).Milliseconds() }

// partition returns the segments that have frames, and the holes of the others, except for dropped tracks.
func partition(all []*segment) (segments []*segment, idle []spool.Hole) {
	for _, s := range all {
		if len(s.samples) > 0 {
			segments = append(segments, s)
		} else {
			idle = append(idle, s.Holes...)
		}
	}
	return segments, slices.DeleteFunc(idle, isDroppedTrack)
}

// describeSync sets Sync to the method that synchronized most of the part's samples,
// and sets AVOffset.
func (a *assembly) describeSync(audio, video []*segment) {
	var delays [2]time.Duration
	votes := 0
	for i, track := range [][]*segment{audio, video} {
		var syncs []spool.Sync
		for _, s := range track {
			best := preferReported(s.Syncs)
			syncs = append(syncs, best...)
			if best[0].Reported {
				votes += s.to - s.from
			} else {
				votes -= s.to - s.from
			}
		}
		delays[i] = median(syncs, func(s spool.Sync) time.Duration { return s.Delay })
	}
	a.part.Sync = "arrival"
	if votes > 0 {
		a.part.Sync = "reports"
	}
	if len(audio) > 0 && len(video) > 0 {
		a.part.AVOffset = milliseconds(delays[1] - delays[0])
	}
}

// addTrack adds the samples of spliced segments to the movie.
func (a *assembly) addTrack(segments []*segment, lost int64) {
	if len(segments) == 0 {
		return
	}
	desc := *segments[0].Track
	info := Track{Kind: desc.Kind, Codec: desc.Codec, Lost: lost}
	for _, s := range segments {
		for _, size := range s.Sizes {
			if size.From < s.to {
				size.From = info.Frames + max(0, size.From-s.from)
				a.sizes = append(a.sizes, size)
			}
		}
		info.Frames, info.Packets = info.Frames+s.to-s.from, info.Packets+s.Packets
		info.WrongClock = cmp.Or(info.WrongClock, s.wrongClock)
		info.Epochs = append(info.Epochs, a.epochs(s)...)
	}
	for _, e := range info.Epochs {
		if e.Width*e.Height > info.Width*info.Height {
			info.Width, info.Height = e.Width, e.Height
		}
	}
	info.Epochs = info.Epochs[:min(len(info.Epochs), maxListed)]
	desc.Width, desc.Height, desc.Rotation = info.Width, info.Height, dominantRotation(segments)
	setDominantColor(&desc, segments)
	before := len(a.movie.Samples)
	a.addSamples(segments, &desc)
	if info.WrongClock != 0 {
		a.part.Sync = "arrival"
	}
	info.Rotation, info.Turns = desc.Rotation, a.turns(segments, desc.Rotation)
	for _, s := range a.movie.Samples[before:] {
		if s.Key && desc.Kind == spool.Video {
			info.Keyframes++
		}
	}
	info.Silence = len(a.movie.Samples) - before - info.Frames
	a.movie.Tracks, a.part.Tracks = append(a.movie.Tracks, desc), append(a.part.Tracks, info)
}

// addSamples appends the samples of a track, with silence in the gaps of audio.
func (a *assembly) addSamples(segments []*segment, desc *frames.Track) {
	track := uint8(len(a.movie.Tracks))
	gaps := a.newSilenceFiller(desc, segments[0].first()-a.begin)
	reorders := desc.Codec == frames.H264 || desc.Codec == frames.H265
	last := -time.Millisecond // presentation time of the previous sample
	for _, s := range segments {
		for i := s.from; i < s.to; i++ {
			sample := s.samples[i]
			sample.Track, sample.Time = track, max(0, sample.Time-a.begin)
			if !reorders {
				sample.Time = max(sample.Time, last+time.Millisecond)
			}
			a.movie.Samples = append(gaps.fill(a.movie.Samples, sample.Time, s.length(i)), sample)
			last = sample.Time
		}
	}
}

// epochs returns an Epoch for the start of a segment and one for each change of frame
// size, pixel aspect or color.
func (a *assembly) epochs(s *segment) []Epoch {
	list := []Epoch{{
		At: milliseconds(s.first() - a.begin), Node: s.head.Node, Session: s.head.Session, SSRC: s.SSRC, RID: s.RID,
		Width: s.Track.Width, Height: s.Track.Height, Color: epochColor(s.Track, s.Track.OuterColor()),
	}}
	for _, size := range s.Sizes {
		last := &list[len(list)-1]
		next := *last
		next.Width, next.Height, next.PixelAspect = size.Width, size.Height, size.PixelAspect
		next.Color = epochColor(s.Track, size.Color)
		switch {
		case size.From <= s.from:
			*last = next
		case size.From < s.to && next != *last:
			next.At = milliseconds(s.samples[size.From].Time - a.begin)
			list = append(list, next)
		}
	}
	return list
}
