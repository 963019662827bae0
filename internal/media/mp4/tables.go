package mp4

import (
	"math"
	"time"

	"github.com/sluicemedia/sluice/internal/media/frames"
)

// tables writes the sample tables in stbl.
func (f *file) tables(b *boxWriter, t *track) {
	b.full("stsd", 0, 0, func() { b.entries(t) })
	b.full("stts", 0, 0, func() { b.runs(len(t.index), t.duration) })
	if t.delay > 0 {
		b.full("ctts", 0, 0, func() {
			b.runs(len(t.index), func(i int) int64 { return t.pts[i] + t.delay - t.dts[i] })
		})
	}
	b.keys(t)
	f.chunkTables(b, t)
	b.full("stsz", 0, 0, func() {
		b.u32(0, uint32(len(t.index)))
		for i := range t.index {
			b.u32(t.sample(i).Size)
		}
	})
	if t.Codec == frames.Opus {
		b.roll(t)
	}
}

// runs writes a run-length encoded table of n values.
func (b *boxWriter) runs(n int, value func(i int) int64) {
	b.prefixed(func() (entries int64) {
		for i := 0; i < n; entries++ {
			v, first := value(i), i
			for i < n && value(i) == v {
				i++
			}
			b.u32(uint32(i-first), uint32(v))
		}
		return entries
	})
}

// keys writes the sync sample table, unless every sample is a keyframe.
func (b *boxWriter) keys(t *track) {
	all := true
	for i := range t.index {
		all = all && t.sample(i).Key
	}
	if all {
		return
	}
	b.full("stss", 0, 0, func() {
		b.prefixed(func() (entries int64) {
			for i := range t.index {
				if t.sample(i).Key {
					b.u32(uint32(i) + 1)
					entries++
				}
			}
			return entries
		})
	})
}

// chunkTables writes how many samples are in each chunk, their sample entry, and where the chunk is.
func (f *file) chunkTables(b *boxWriter, t *track) {
	b.full("stsc", 0, 0, func() {
		b.prefixed(func() (entries int64) {
			var number uint32
			var before chunk
			for _, c := range f.chunks {
				if c.track != t {
					continue
				}
				number++
				if c.count != before.count || c.entry != before.entry {
					b.u32(number, uint32(c.count), c.entry)
					entries++
				}
				before = c
			}
			return entries
		})
	})
	kind, v := "stco", uint8(0)
	if f.largeOffsets {
		kind, v = "co64", 1
	}
	b.full(kind, 0, 0, func() {
		b.prefixed(func() (entries int64) {
			for _, c := range f.chunks {
				if c.track != t {
					continue
				}
				b.wide(v, f.start+c.offset)
				entries++
			}
			return entries
		})
	})
}

// roll writes the roll recovery group: the number of packets that cover the 80 ms a
// decoder needs to converge (Encapsulation of Opus in ISO Base Media File Format,
// section 4.3.6).
func (b *boxWriter) roll(t *track) {
	shortest := t.last
	for i := range t.index {
		shortest = min(shortest, t.duration(i))
	}
	shortest = max(shortest, ticks(2500*time.Microsecond, t.Rate)) // no packet is shorter, whatever its timestamp
	packets := (ticks(80*time.Millisecond, t.Rate) + shortest - 1) / shortest
	b.full("sgpd", 1, 0, func() {
		b.text("roll")
		b.u32(2, 1) // entry size, entry count
		b.u16(uint16(-min(packets, math.MaxInt16)))
	})
	b.full("sbgp", 0, 0, func() {
		b.text("roll")
		b.u32(1, uint32(len(t.index)), 1) // all samples are in the first group
	})
}
