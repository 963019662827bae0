package mp4

import (
	"time"
)

// secondsFrom1904To1970 is the offset between the MP4 epoch and the Unix epoch.
const secondsFrom1904To1970 = 2082844800

// undetermined is the language "und": three letters of five bits.
const undetermined = ('u'-0x60)<<10 | ('n'-0x60)<<5 | ('d' - 0x60)

// identityMatrix is the transformation that leaves video unchanged.
var identityMatrix = []uint32{1 << 16, 0, 0, 0, 1 << 16, 0, 0, 0, 1 << 30}

// brands writes ftyp. Besides the usual ones it names codecs that have a brand of their own.
func (f *file) brands(b *boxWriter) {
	b.box("ftyp", func() {
		b.text("isom")
		b.u32(0x200)
		b.text("isomiso6mp41")
		named := map[string]bool{"": true}
		for _, t := range f.tracks {
			if brand := codecs[t.Codec].brand; !named[brand] {
				named[brand] = true
				b.text(brand)
			}
		}
	})
}

// moov writes the movie box.
func (f *file) moov(b *boxWriter) {
	var end int64
	for _, t := range f.tracks {
		end = max(end, t.end())
	}
	created := since1904(f.created)
	b.box("moov", func() {
		v := version(created, end)
		b.full("mvhd", v, 0, func() {
			b.wide(v, created, created)
			b.u32(movieRate)
			b.wide(v, end)
			b.u32(1<<16, 1<<24, 0, 0) // speed and volume are 1
			b.u32(identityMatrix...)
			b.u32(0, 0, 0, 0, 0, 0)
			b.u32(uint32(len(f.tracks)) + 1) // next track ID
		})
		for i, t := range f.tracks {
			b.box("trak", func() { f.trak(b, t, uint32(i)+1, created) })
		}
	})
}

func (f *file) trak(b *boxWriter, t *track, id uint32, created int64) {
	v := version(created, t.end())
	b.full("tkhd", v, 3, func() { // enabled, part of the presentation
		b.wide(v, created, created)
		b.u32(id, 0)
		b.wide(v, t.end())
		b.u32(0, 0, 0)
		if codecs[t.Codec].audio {
			b.u16(1 << 8) // volume
		} else {
			b.u16(0)
		}
		b.u16(0)
		b.u32(t.matrix()...)
		b.u32(uint32(t.Width)<<16, uint32(t.Height)<<16)
	})
	b.edits(t)
	b.box("mdia", func() { f.mdia(b, t, created) })
}

// edits writes the edit list, which gives the track's start time and compensates for
// t.delay.
func (b *boxWriter) edits(t *track) {
	if t.begin == 0 && t.delay == 0 {
		return
	}
	v := version(t.begin, t.movieLength(), t.delay)
	b.box("edts", func() {
		b.full("elst", v, 0, func() {
			if t.begin == 0 {
				b.u32(1)
			} else {
				b.u32(2)
				b.wide(v, t.begin, -1) // empty edit
				b.u32(1 << 16)
			}
			b.wide(v, t.movieLength(), t.delay)
			b.u32(1 << 16) // speed
		})
	})
}

func (f *file) mdia(b *boxWriter, t *track, created int64) {
	v := version(created, t.length())
	b.full("mdhd", v, 0, func() {
		b.wide(v, created, created)
		b.u32(t.Rate)
		b.wide(v, t.length())
		b.u16(undetermined)
		b.u16(0)
	})
	handler, name := "vide", "Video"
	if codecs[t.Codec].audio {
		handler, name = "soun", "Sound"
	}
	b.full("hdlr", 0, 0, func() {
		b.u32(0)
		b.text(handler)
		b.u32(0, 0, 0)
		b.text(name + "\x00")
	})
	b.box("minf", func() {
		if codecs[t.Codec].audio {
			b.full("smhd", 0, 0, func() { b.u32(0) })
		} else {
			b.full("vmhd", 0, 1, func() { b.u32(0, 0) })
		}
		b.box("dinf", func() {
			b.full("dref", 0, 0, func() {
				b.u32(1)
				b.full("url ", 0, 1, func() {}) // the data is in this file
			})
		})
		b.box("stbl", func() { f.tables(b, t) })
	})
}

// since1904 returns t in seconds since the MP4 epoch, or 0 for the zero time.
func since1904(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return max(0, t.Unix()+secondsFrom1904To1970)
}
