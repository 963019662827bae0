package mp4

import (
	"fmt"
	"slices"
	"sort"

	"github.com/sluicemedia/sluice/internal/media/frames"
)

// codec describes how MP4 stores a codec.
type codec struct {
	entry     string // type of the sample entry
	config    string // type of the box with the configuration
	minConfig int    // smallest valid configuration, in bytes
	brand     string // for ftyp, "" where there is none
	audio     bool
}

var codecs = map[string]codec{
	frames.H264: {entry: "avc1", config: "avcC", minConfig: 7, brand: "avc1"},
	// Safari plays hvc1 and not hev1.
	frames.H265: {entry: "hvc1", config: "hvcC", minConfig: 23},
	frames.AV1:  {entry: "av01", config: "av1C", minConfig: 4, brand: "av01"},
	frames.VP9:  {entry: "vp09", config: "vpcC", minConfig: 8},
	frames.Opus: {entry: "Opus", config: "dOps", minConfig: 11, audio: true},
	frames.AAC:  {entry: "mp4a", config: "esds", minConfig: 2, audio: true},
}

// checkCodec returns an error if MP4 cannot hold the track.
func checkCodec(t *frames.Track, number int) error {
	c, ok := codecs[t.Codec]
	switch {
	case !ok:
		return fmt.Errorf("mp4: track %d: %s is not supported in MP4", number, t.Codec)
	case len(t.Config) < c.minConfig:
		return fmt.Errorf("mp4: track %d: %s of %d bytes is too short", number, c.config, len(t.Config))
	case t.Codec == frames.AAC && len(t.Config) > maxAACConfig:
		return fmt.Errorf("mp4: track %d: an AAC configuration of %d bytes is too long", number, len(t.Config))
	case t.Width < 0 || t.Width > 0xFFFF || t.Height < 0 || t.Height > 0xFFFF:
		return fmt.Errorf("mp4: track %d: invalid frame size %dx%d", number, t.Width, t.Height)
	case t.Channels < 0 || t.Channels > 0xFF:
		return fmt.Errorf("mp4: track %d: %d channels", number, t.Channels)
	}
	return nil
}

// entryUse selects a sample entry, numbered from 1, from a sample on.
type entryUse struct {
	from  int
	entry uint32
}

// findEntries gives each configuration of the track a sample entry.
func (t *track) findEntries(changes []frames.Change) error {
	own := []frames.Change{{To: new(t.Track)}}
	for _, c := range changes {
		switch last := &own[len(own)-1]; {
		case int(c.Track) != t.number:
		case c.To == nil || c.To.Codec != t.Codec || c.From < last.From || c.From >= len(t.index):
			return fmt.Errorf("mp4: track %d: invalid change at sample %d", t.number, c.From)
		case c.From == last.From:
			last.To = c.To
		case c.To != last.To:
			own = append(own, c)
		}
	}
	numbers := make(map[*frames.Track]uint32)
	for i, c := range own {
		if numbers[c.To] == 0 {
			if err := checkCodec(c.To, t.number); err != nil {
				return err
			}
			t.entries = append(t.entries, c.To)
			numbers[c.To] = uint32(len(t.entries))
		}
		t.uses = append(t.uses, entryUse{c.From, numbers[c.To]})
		// Firefox stretches VP9 and AV1 by how the track header differs in shape from the first entry.
		if i == 0 || c.To.Width > t.Width && sameShape(c.To, t.entries[0]) {
			t.Width, t.Height = c.To.Width, c.To.Height
		}
	}
	return nil
}

// sameShape reports whether two aspect ratios differ by no more than rounding to even sizes does.
func sameShape(a, b *frames.Track) bool {
	x, y := int64(a.Width)*int64(b.Height), int64(b.Width)*int64(a.Height)
	return 100*max(x-y, y-x) <= x
}

// entryOf returns the number of the sample entry of the i-th sample.
func (t *track) entryOf(i int) uint32 {
	return t.uses[sort.Search(len(t.uses), func(n int) bool { return t.uses[n].from > i })-1].entry
}

// entries writes the content of stsd.
func (b *boxWriter) entries(t *track) {
	// Without pasp, ffmpeg stretches all frames by how the last entry differs from the track header.
	resizes := slices.ContainsFunc(t.entries, func(e *frames.Track) bool { return e.Width != t.Width || e.Height != t.Height })
	b.u32(uint32(len(t.entries)))
	for _, e := range t.entries {
		b.entry(e, resizes)
	}
}

// entry writes a sample entry. There is no colr box, because the bitstream and vpcC
// already describe the colours.
func (b *boxWriter) entry(t *frames.Track, statesAspect bool) {
	c := codecs[t.Codec]
	b.box(c.entry, func() {
		b.u32(0, 1) // reserved; data reference 1
		if c.audio {
			b.audioEntry(t)
		} else {
			b.visualEntry(t)
		}
		switch t.Codec {
		case frames.VP9:
			b.full(c.config, 1, 0, func() { b.bytes(t.Config) })
		case frames.AAC:
			b.full(c.config, 0, 0, func() { b.bytes(streamDescriptor(t.Config)) })
		case frames.Opus:
			b.box(c.config, func() { b.bytes(withoutPreSkip(t.Config)) })
		default:
			b.box(c.config, func() { b.bytes(t.Config) })
		}
		if statesAspect {
			width, height := t.PixelAspect()
			b.box("pasp", func() { b.u32(uint32(width), uint32(height)) })
		}
	})
}

// visualEntry writes the rest of a VisualSampleEntry (ISO/IEC 14496-12 section 12.1.3).
func (b *boxWriter) visualEntry(t *frames.Track) {
	b.u32(0, 0, 0, 0)
	b.u16(uint16(t.Width))
	b.u16(uint16(t.Height))
	b.u32(72<<16, 72<<16, 0) // pixels per inch
	b.u16(1)                 // frames per sample
	b.bytes(make([]byte, 32))
	b.u16(24)     // bits per pixel
	b.u16(0xFFFF) // no palette
}

// audioEntry writes the rest of an AudioSampleEntry (ISO/IEC 14496-12 section 12.2.3).
func (b *boxWriter) audioEntry(t *frames.Track) {
	b.u32(0, 0)
	b.u16(uint16(t.Channels))
	b.u16(16) // bits per sample
	b.u32(0)
	if t.Codec == frames.AAC && t.Rate <= 0xFFFF {
		b.u32(t.Rate << 16)
	} else { // always for Opus; the configuration of AAC has the true rate
		b.u32(48000 << 16)
	}
}

// withoutPreSkip returns a copy of a dOps with PreSkip set to 0. Players skip that much
// audio, and only some of them shift the rest forward. The times of a Movie refer to
// the decoder's full output.
func withoutPreSkip(dOps []byte) []byte {
	config := slices.Clone(dOps)
	config[2], config[3] = 0, 0
	return config
}
