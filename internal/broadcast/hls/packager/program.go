package packager

import (
	"slices"
	"strings"

	"github.com/sluicemedia/sluice/recording/frames"
	"github.com/sluicemedia/sluice/sfu"
)

// layer is a video track of the program.
type layer struct {
	sfu.LayerInfo
	track   *sfu.Track
	bFrames bool
}

func (l *layer) area() int { return l.Width * l.Height }

// program is a snapshot of what a room shows.
type program struct {
	publication, session string // of the video; "" without a program
	expectsVideo, muted  bool
	videoCodec           string   // of the announced track; "" if the offer only has a place for one
	sources, rungs       []*layer // best first; only H264 rungs

	audio      *sfu.Track // nil without audio
	audioCodec string     // of the track, which may only be announced
	audioMuted bool

	live    map[string]bool     // the names of all publications
	offered map[*sfu.Track]bool // the tracks of all publications
}

func readProgram(f *sfu.Follower) program {
	video, audio := f.Program()
	p := program{live: make(map[string]bool), offered: make(map[*sfu.Track]bool)}
	for _, o := range f.Offers() {
		if o.Publication == video {
			p.publication, p.session, p.expectsVideo, p.muted = video, o.Session, o.Video, o.Muted.Video
			p.videoCodec = codecName(o.VideoCodec)
		}
		if o.Publication == audio {
			p.audioCodec, p.audioMuted = codecName(o.AudioCodec), o.Muted.Audio
		}
		p.live[o.Publication] = true
		for _, t := range o.Tracks {
			p.offered[t] = true
			if o.Publication == video || o.Publication == audio {
				p.add(t, o.Publication == video, o.Publication == audio)
			}
		}
	}
	for _, layers := range [][]*layer{p.sources, p.rungs} { // the SFU ranks a new layer only after a moment
		slices.SortStableFunc(layers, func(a, b *layer) int { return b.area() - a.area() })
	}
	return p
}

// add records a track of a publication that supplies the video, the audio or both.
func (p *program) add(t *sfu.Track, video, audio bool) {
	o := t.Offer()
	l := &layer{LayerInfo: o.Layer, track: t, bFrames: o.BFrames}
	l.Codec, l.Derived = codecName(o.Codec.MimeType), o.Derived
	switch {
	case o.Kind == "audio":
		if audio {
			p.audio, p.audioCodec = t, l.Codec
		}
	case !video:
	case !l.Derived:
		p.sources = append(p.sources, l)
	case l.Codec == frames.H264:
		p.rungs = append(p.rungs, l)
	}
}

// hasOpus reports whether the audio can be packaged without ffmpeg.
func (p *program) hasOpus() bool { return strings.EqualFold(p.audioCodec, frames.Opus) }

// hasRepair reports whether a rung has the source's size, but for rounding. If the source's pixels
// are not square, the rung keeps only one of its sides.
func (p *program) hasRepair() bool {
	return len(p.sources) > 0 && slices.ContainsFunc(p.rungs, func(l *layer) bool {
		s := p.sources[0]
		return l.area() > s.area()/10*9 || l.area() > 0 && (l.Width == s.Width&^1 || l.Height == s.Height&^1)
	})
}

// layers returns the layers that fMP4 can carry. With preferRepair, the repair rung
// replaces the sources once it exists.
func (p *program) layers(preferRepair bool) []*layer {
	if preferRepair && p.hasRepair() {
		return p.rungs
	}
	return slices.DeleteFunc(slices.Concat(p.sources, p.rungs), func(l *layer) bool { return !fitsMP4(l.Codec) })
}

func fitsMP4(videoCodec string) bool {
	return slices.Contains([]string{frames.H264, frames.H265, frames.AV1, frames.VP9}, videoCodec)
}

// codecName returns the subtype of a MIME type, in upper case.
func codecName(mimeType string) string {
	_, name, _ := strings.Cut(mimeType, "/")
	return strings.ToUpper(name)
}
