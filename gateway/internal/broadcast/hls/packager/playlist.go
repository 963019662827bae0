package packager

import (
	"fmt"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/media/multivariant"
)

const (
	playlistSuffix = ".m3u8"
	playlistHeader = "#EXTM3U\n#EXT-X-VERSION:6\n"
	dateLayout     = "2006-01-02T15:04:05.000Z"

	// minHoldBack and maxHoldBack bound PART-HOLD-BACK; see holdBackFor.
	minHoldBack, maxHoldBack = 1500 * time.Millisecond, 3 * time.Second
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
	index := multivariant.Playlist{Captions: w.captions}
	hasVideo := false
	for _, r := range w.renditions {
		hasVideo = hasVideo || !r.Audio
		switch {
		case r.Audio && !r.playable(w.holdBack):
			return nil
		case r.Audio:
			index.Audio = new(w.describe(r))
		case !r.Hidden && r.playable(w.holdBack):
			index.Video = append(index.Video, w.describe(r))
		}
	}
	if hasVideo && len(index.Video) == 0 || !hasVideo && index.Audio == nil {
		return nil
	}
	return index.Render()
}

// describe returns what the multivariant playlist says about a rendition.
func (w *window) describe(r *rendition) multivariant.Variant {
	peak, average := r.rates()
	v := multivariant.Variant{URI: w.generation + "/" + r.Name + playlistSuffix, Codecs: r.Codecs, Peak: max(peak, r.Bitrate), Average: average}
	if r.Audio {
		v.Channels = r.audioFormat().Channels
	} else {
		v.Width, v.Height, v.FrameRate = r.Width, r.Height, r.frameRate()
	}
	return v
}

// setCaptions sets the language of the captions that the multivariant playlist declares.
func (w *window) setCaptions(language string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if language == w.captions {
		return
	}
	w.captions, w.stale = language, true
	if b := w.renderMultivariant(); b != nil {
		w.multivariant = b
	}
}
