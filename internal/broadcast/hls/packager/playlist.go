package packager

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"
)

const (
	playlistSuffix = ".m3u8"
	playlistHeader = "#EXTM3U\n#EXT-X-VERSION:6\n"
	dateLayout     = "2006-01-02T15:04:05.000Z"

	// minHoldBack and maxHoldBack bound PART-HOLD-BACK; see holdBackFor.
	minHoldBack, maxHoldBack = 1500 * time.Millisecond, 3 * time.Second

	// bandwidthMargin is added to the measured peak, in percent: players read BANDWIDTH once,
	// and the first of them after a few seconds of media.
	bandwidthMargin = 10

	// startBitrate is the best average for the first variant (Apple's HLS Authoring
	// Specification, 1.32). A smaller variant must be nearer by startTolerance to go first.
	startBitrate, startTolerance = 2_000_000, 100_000
)

// holdBackFor returns how far players must stay behind video whose frames have the given
// times. A browser stalls unless it can decode several frames ahead, which takes a large
// share of the buffer at low frame rates.
func holdBackFor(times []time.Duration) time.Duration {
	const framesAhead, covered = 14, time.Second / 15 // minHoldBack covers 15 fps
	var intervals []time.Duration
	for i := 1; i < len(times); i++ {
		intervals = append(intervals, times[i]-times[i-1])
	}
	if len(intervals) == 0 {
		return minHoldBack
	}
	slices.Sort(intervals)
	extra := framesAhead * (intervals[len(intervals)/2] - covered)
	return min(minHoldBack+max(0, extra.Round(100*time.Millisecond)), maxHoldBack)
}

// renderMedia returns the media playlist of a rendition that has a segment.
func (w *window) renderMedia(r *rendition, hint string) []byte {
	from, partsFrom := r.firstListed(w.target), r.since(2*w.target)
	first := r.Segments[from]
	b := fmt.Appendf(make([]byte, 0, 4<<10), playlistHeader+"#EXT-X-TARGETDURATION:%d\n"+
		"#EXT-X-SERVER-CONTROL:CAN-BLOCK-RELOAD=YES,PART-HOLD-BACK=%.3f\n#EXT-X-PART-INF:PART-TARGET=%.3f\n"+
		"#EXT-X-MEDIA-SEQUENCE:%d\n#EXT-X-DISCONTINUITY-SEQUENCE:%d\n",
		w.target/time.Second, w.holdBack.Seconds(), partTarget.Seconds(), first.Sequence, first.Discontinuity)
	if r.Audio { // video is cut between keyframes if the publisher sends too few
		b = append(b, "#EXT-X-INDEPENDENT-SEGMENTS\n"...)
	}
	for i := from; i < len(r.Segments); i++ {
		s := r.Segments[i]
		discontinuous := i > from && s.Discontinuity != r.Segments[i-1].Discontinuity
		if discontinuous {
			b = append(b, "#EXT-X-DISCONTINUITY\n"...)
		}
		if discontinuous || i == from {
			b = fmt.Appendf(b, "#EXT-X-MAP:URI=%q\n", s.InitName)
		}
		b = appendSegment(b, s, i >= partsFrom)
	}
	if w.ended {
		return append(b, "#EXT-X-ENDLIST\n"...)
	}
	b = fmt.Appendf(b, "#EXT-X-PRELOAD-HINT:TYPE=PART,URI=%q\n", hint)
	for _, other := range w.renditions {
		if s := other.last(); other != r && s != nil {
			b = fmt.Appendf(b, "#EXT-X-RENDITION-REPORT:URI=%q,LAST-MSN=%d,LAST-PART=%d\n", other.Name+playlistSuffix, s.Sequence, len(s.Parts)-1)
		}
	}
	return b
}

func appendSegment(b []byte, s *segment, withParts bool) []byte {
	b = append(s.Date.UTC().AppendFormat(append(b, "#EXT-X-PROGRAM-DATE-TIME:"...), dateLayout), '\n')
	if withParts {
		for _, p := range s.Parts {
			b = fmt.Appendf(b, "#EXT-X-PART:DURATION=%.5f,URI=%q", p.Duration.Seconds(), p.Name)
			if p.Independent {
				b = append(b, ",INDEPENDENT=YES"...)
			}
			if p.From == p.To {
				b = append(b, ",GAP=YES"...)
			}
			b = append(b, '\n')
		}
	}
	if !s.Closed {
		return b
	}
	if s.size() == 0 {
		b = append(b, "#EXT-X-GAP\n"...)
	}
	return fmt.Appendf(b, "#EXTINF:%.5f,\n%s\n", s.Duration.Seconds(), s.Name)
}

// renderMultivariant returns the multivariant playlist, or nil while no variant is playable.
func (w *window) renderMultivariant() []byte {
	var audio *rendition
	var variants []*rendition
	hasVideo := false
	for _, r := range w.renditions {
		hasVideo = hasVideo || !r.Audio
		switch {
		case r.Audio && !r.playable(w.holdBack):
			return nil
		case r.Audio:
			audio = r
		case !r.Hidden && r.playable(w.holdBack):
			variants = append(variants, r)
		}
	}
	if !hasVideo && audio != nil {
		return w.appendVariant([]byte(playlistHeader), audio, nil)
	}
	if len(variants) == 0 {
		return nil
	}
	sortVariants(variants, audio)
	b := []byte(playlistHeader)
	if audio != nil {
		b = fmt.Appendf(b, "#EXT-X-MEDIA:TYPE=AUDIO,GROUP-ID=\"audio\",NAME=\"audio\",LANGUAGE=\"und\",DEFAULT=YES,AUTOSELECT=YES,CHANNELS=\"%d\",URI=%q\n", audio.audioFormat().Channels, w.uri(audio))
	}
	for _, r := range variants {
		b = w.appendVariant(b, r, audio)
	}
	return b
}

// sortVariants orders variants by size, with H264 first, which all players decode. Native players
// start with the first variant, so the H264 one nearest to startBitrate goes before the others.
func sortVariants(variants []*rendition, audio *rendition) {
	rank := func(r *rendition) int {
		if r.isH264() {
			return r.Width * r.Height
		}
		return r.Width*r.Height - math.MaxInt32
	}
	slices.SortStableFunc(variants, func(a, b *rendition) int { return cmp.Compare(rank(b), rank(a)) })
	first, nearest := 0, math.MaxInt
	for i, r := range variants {
		_, average := variantRates(r, audio)
		if distance := max(average-startBitrate, startBitrate-average); r.isH264() == variants[0].isH264() && distance < nearest-startTolerance {
			first, nearest = i, distance
		}
	}
	start := variants[first]
	copy(variants[1:], variants[:first])
	variants[0] = start
}

// variantRates returns the peak and average bit rates of r together with audio, which may be nil.
func variantRates(r, audio *rendition) (peak, average int) {
	for _, member := range []*rendition{r, audio} {
		if member != nil {
			p, a := member.rates()
			peak, average = peak+max(p, member.Bitrate), average+a
		}
	}
	return peak, average
}

// appendVariant appends the variant of r. audio is its separate audio rendition, if any.
func (w *window) appendVariant(b []byte, r, audio *rendition) []byte {
	peak, average := variantRates(r, audio)
	codecs := r.Codecs
	if audio != nil {
		codecs += "," + audio.Codecs
	}
	b = fmt.Appendf(b, "#EXT-X-STREAM-INF:BANDWIDTH=%d,AVERAGE-BANDWIDTH=%d,CODECS=%q", peak+peak/100*bandwidthMargin, average, codecs)
	if !r.Audio {
		// Without NONE, Shaka Player probes segments for captions, and fails on an open one.
		b = fmt.Appendf(b, ",RESOLUTION=%dx%d,CLOSED-CAPTIONS=NONE,FRAME-RATE=%.3f", r.Width, r.Height, r.frameRate())
	}
	if audio != nil {
		b = append(b, `,AUDIO="audio"`...)
	}
	return fmt.Appendf(b, "\n%s\n", w.uri(r))
}

func (w *window) uri(r *rendition) string { return w.generation + "/" + r.Name + playlistSuffix }
