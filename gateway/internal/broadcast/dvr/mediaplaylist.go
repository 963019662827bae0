package dvr

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/dvr/segmenter"
)

// maxDateDrift is how far the dates that players derive from durations may be from the stored ones.
const maxDateDrift = 20 * time.Millisecond

// dependentComment marks a segment that does not begin with a keyframe, for which HLS has no tag. The
// browser client then loads the segments before it.
const dependentComment = "#SLUICE-DEPENDENT\n"

// maxTarget exceeds the duration of any segment.
const maxTarget = time.Minute

// segment is the pieces that a playlist lists as one file.
type segment []entry

func (s segment) duration() (d time.Duration) {
	for _, e := range s {
		d += e.Duration
	}
	return d
}

// targetFor returns the target duration with which the GOPs of some entries are joined, or 0
// if none needs that. It is in the URL of a media playlist, whose target duration must never change.
func targetFor(entries []entry, isComplete bool) (target time.Duration) {
	for i, s := range segmentsOf(entries, maxTarget, true) {
		duration, isOpen := s.duration().Round(time.Second), !isComplete && s[len(s)-1] == entries[len(entries)-1] && s[len(s)-1].Continues
		switch {
		case len(s) == 1 && duration <= seconds(s[0].index.Target) || duration <= target:
		case !isOpen:
			target = max(duration, segmenter.TargetDuration)
		case i > 0: // its length is unknown; the first is listed in pieces, or the playlist would be empty
			target = segmenter.MaxSegment.Round(time.Second)
		}
	}
	return target
}

// segmentsOf joins the pieces of long GOPs, up to a target duration. A listed segment must never change,
// so it leaves out one whose beginning has expired, and unless isComplete one whose end is still to come.
func segmentsOf(entries []entry, target time.Duration, isComplete bool) (list []segment) {
	start, duration := 0, time.Duration(0)
	for i, e := range entries {
		duration += e.Duration
		ends := isComplete || !e.Continues
		if i+1 < len(entries) {
			next := entries[i+1]
			ends = next.chunk != e.chunk || next.Joined == e.Joined || (duration+next.Duration).Round(time.Second) > target
		}
		if ends || target == 0 {
			list, start, duration = append(list, entries[start:i+1]), i+1, 0
		}
	}
	for target > 0 && len(list) > 1 && list[0][0].continuesSegment() {
		list = list[1:]
	}
	return list
}

func (e entry) continuesSegment() bool {
	n := e.Number - e.index.pieces[0].Number
	return n > 0 && e.index.pieces[n-1].Joined < e.Joined
}

// find returns the first media of a rendition in s, or nil. Video counts only if every piece has it.
func (s segment) find(rendition string) (first *media) {
	count := 0
	for _, e := range s {
		if m := e.find(rendition); m != nil {
			first, count = cmp.Or(first, m), count+1
		}
	}
	if first != nil && count < len(s) && !s[0].format(first).isAudio() {
		return nil
	}
	return first
}

// files returns the names of the segment of a rendition and of its initialization section. If s lacks
// that, they are those of another rendition with the codec of like, or else of filler.
func (s segment) files(rendition string, like *format) (init, file fileName) {
	first, m := s[0], s.find(rendition)
	for _, other := range first.Media {
		if m == nil && first.format(&other).Track.Codec == like.Track.Codec {
			m = s.find(other.Rendition)
		}
	}
	init = fileName{chunk: first.chunk.from, isInit: true}
	file = fileName{chunk: first.chunk.from, number: first.Number - first.chunk.first, more: len(s) - 1}
	if m != nil {
		init.number, file.rendition = m.Format, m.Rendition
	} else {
		file.rendition = fillerName(like.Track)
		init.rendition = file.rendition
	}
	return init, file
}

// renderMedia returns the media playlist of a rendition, or nil if no entry has it. Players begin at
// from, or where they choose if that is 0. target is a result of targetFor.
func renderMedia(entries []entry, rendition string, from millis, target time.Duration, isComplete bool) []byte {
	i := slices.IndexFunc(entries, func(e entry) bool { return e.find(rendition) != nil })
	if i < 0 {
		return nil
	}
	like, segments := entries[i].format(entries[i].find(rendition)), segmentsOf(entries, target, isComplete)
	first := entries[0]
	if len(segments) > 0 {
		first = segments[0][0]
	}
	sequence := first.Number
	if target > 0 {
		sequence -= first.Joined
	}
	b := fmt.Appendf(make([]byte, 0, 256+64*len(segments)), "#EXTM3U\n#EXT-X-VERSION:6\n#EXT-X-TARGETDURATION:%d\n#EXT-X-MEDIA-SEQUENCE:%d\n#EXT-X-DISCONTINUITY-SEQUENCE:%d\n",
		max(first.index.Target, int(target.Seconds())), sequence, first.Discontinuity)
	if from != 0 { // some parsers take an offset of 0 for a missing one
		b = fmt.Appendf(b, "#EXT-X-START:TIME-OFFSET=%.3f\n", max(from.sub(first.Date), time.Millisecond).Seconds())
	}
	var listedInit fileName
	var date time.Time // as players derive it
	previous := first
	for _, s := range segments {
		e, duration := s[0], s.duration()
		isDiscontinuous := e.Discontinuity != previous.Discontinuity
		if isDiscontinuous {
			b = append(b, "#EXT-X-DISCONTINUITY\n"...)
		}
		init, file := s.files(rendition, like)
		if init != listedInit {
			b, listedInit = fmt.Appendf(b, "#EXT-X-MAP:URI=%q\n", init.appendTo(nil)), init
		}
		if isDiscontinuous || e.chunk != previous.chunk || e.Date.time().Sub(date).Abs() > maxDateDrift {
			date = e.Date.time()
			b = append(date.AppendFormat(append(b, "#EXT-X-PROGRAM-DATE-TIME:"...), dateLayout), '\n')
		}
		if !e.startsWithKey && !like.isAudio() {
			b = append(b, dependentComment...)
		}
		b = strconv.AppendFloat(append(b, "#EXTINF:"...), duration.Seconds(), 'f', 5, 64)
		b = append(file.appendTo(append(b, ",\n"...)), '\n')
		previous, date = e, date.Add(duration)
	}
	if isComplete {
		b = append(b, "#EXT-X-ENDLIST\n"...)
	}
	return b
}
