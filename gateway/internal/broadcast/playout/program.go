package playout

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/internal/base/aac"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// Layer is a video track of the program.
type Layer struct {
	sfu.LayerInfo
	Track   *sfu.Track
	BFrames bool
}

// Area returns the number of pixels.
func (l *Layer) Area() int { return l.Width * l.Height }

// Program is a snapshot of what a room shows.
type Program struct {
	Publication, Session string    // of the video; "" without a program
	Since                time.Time // when its publisher began
	ExpectsVideo, Muted  bool
	VideoCodec           string   // of the announced track; "" if the offer only has a place for one
	Sources, Rungs       []*Layer // best first; only H264 rungs

	Audio      *sfu.Track // nil without audio
	AudioCodec string     // of the track, which may only be announced
	AudioMuted bool

	Original       *sfu.Track // see sfu.Offer; may be nil
	OriginalFormat aac.Format // zero without one

	Live    map[string]bool     // the names of all publications
	Offered map[*sfu.Track]bool // the tracks of all publications
}

// ReadProgram returns a room's program or, if publication is not "", that publication in its place.
func ReadProgram(f *sfu.Follower, publication string) Program {
	video, audio := publication, publication
	if publication == "" {
		video, audio = f.Program()
	}
	p := Program{Live: make(map[string]bool), Offered: make(map[*sfu.Track]bool)}
	for _, o := range f.Offers() {
		if o.Publication == video {
			p.Publication, p.Session, p.ExpectsVideo, p.Muted = video, o.Session, o.Video, o.Muted.Video
			p.VideoCodec, p.Since = codecName(o.VideoCodec), o.Since
		}
		if o.Publication == audio {
			p.AudioCodec, p.AudioMuted = codecName(o.AudioCodec), o.Muted.Audio
			if o.Original != nil {
				codec := o.Original.Offer().Codec
				p.Original, p.OriginalFormat = o.Original, aac.Format{Rate: int(codec.ClockRate), Channels: int(codec.Channels)}
			}
		}
		p.Live[o.Publication] = true
		for _, t := range o.Tracks {
			p.Offered[t] = true
			if o.Publication == video || o.Publication == audio {
				p.add(t, o.Publication == video, o.Publication == audio)
			}
		}
	}
	for _, layers := range [][]*Layer{p.Sources, p.Rungs} { // the SFU ranks a new layer only after a moment
		slices.SortStableFunc(layers, func(a, b *Layer) int { return b.Area() - a.Area() })
	}
	return p
}

// add records a track of a publication that supplies the video, the audio or both.
func (p *Program) add(t *sfu.Track, video, audio bool) {
	o := t.Offer()
	l := &Layer{LayerInfo: o.Layer, Track: t, BFrames: o.BFrames}
	l.Codec, l.Derived = codecName(o.Codec.MimeType), o.Derived
	switch {
	case o.Kind == "audio":
		if audio {
			p.Audio, p.AudioCodec = t, l.Codec
		}
	case !video:
	case !l.Derived:
		p.Sources = append(p.Sources, l)
	case l.Codec == frames.H264:
		p.Rungs = append(p.Rungs, l)
	}
}

// HasAudio reports whether there is an audio track of any kind.
func (p *Program) HasAudio() bool { return p.Audio != nil || p.Original != nil }

// AACFormat returns the format for an output that begins now, and whether it is the original's.
// Platforms and players take only two rates for certain.
func (p *Program) AACFormat() (f aac.Format, isOriginal bool) {
	if rate := p.OriginalFormat.Rate; rate == 44100 || rate == 48000 {
		return p.OriginalFormat, true
	}
	return DefaultAAC(), false
}

// AudioForAAC returns the track from which an output gets AAC of a format, or nil.
func (p *Program) AudioForAAC(f aac.Format, canEncode bool) *sfu.Track {
	if canEncode || p.OriginalFormat == f {
		return cmp.Or(p.Original, p.Audio)
	}
	return nil
}

// HasRepair reports whether a rung has the source's size, but for rounding. If the source's pixels
// are not square, the rung keeps only one of its sides.
func (p *Program) HasRepair() bool {
	return len(p.Sources) > 0 && slices.ContainsFunc(p.Rungs, func(l *Layer) bool {
		s := p.Sources[0]
		return l.Area() > s.Area()/10*9 || l.Area() > 0 && (l.Width == s.Width&^1 || l.Height == s.Height&^1)
	})
}

// codecName returns the subtype of a MIME type, in upper case.
func codecName(mimeType string) string {
	_, name, _ := strings.Cut(mimeType, "/")
	return strings.ToUpper(name)
}
