package mp4

import (
	"math"
	"slices"

	"github.com/sluicemedia/sluice/internal/media/frames"
)

// readSamples appends the samples and the changes of the movie's next track.
func readSamples(m *frames.Movie, entries []*frames.Track, trak fields) error {
	number := uint8(len(m.Tracks))
	stbl := find(trak, "mdia", "minf", "stbl")
	stsz := find(stbl, "stsz")
	stsz.take(8) // version, no common size
	n := stsz.table(4)
	m.Samples = slices.Grow(m.Samples, n)[:len(m.Samples)+n]
	own := m.Samples[len(m.Samples)-n:]
	for i := range own {
		own[i] = frames.Sample{Size: stsz.u32(), Track: number}
	}
	uses, ok := readOffsets(own, stbl)
	if !ok || !readTimes(own, entries[0].Rate, trak, stbl) {
		return errForeign
	}
	for _, u := range uses {
		if u.entry == 0 || int64(u.entry) > int64(len(entries)) {
			return errForeign
		}
		if len(entries) > 1 {
			m.Changes = append(m.Changes, frames.Change{Track: number, From: u.from, To: entries[u.entry-1]})
		}
	}
	readKeys(own, stbl)
	return nil
}

// run decodes a run-length table written by boxWriter.runs.
type run struct {
	fields
	left, value uint32
}

func (r *run) next() int64 {
	for r.left == 0 && len(r.fields) > 0 {
		r.left, r.value = r.u32(), r.u32()
	}
	if r.left == 0 {
		return 0
	}
	r.left--
	return int64(r.value)
}

// readTimes sets the times of the samples. It returns false if a time is outside the
// range of Write.
func readTimes(own []frames.Sample, rate uint32, trak, stbl fields) bool {
	begin, delay := readEdits(trak)
	stts, ctts := run{fields: find(stbl, "stts")}, run{fields: find(stbl, "ctts")}
	stts.take(8)
	ctts.take(min(8, len(ctts.fields)))
	if begin < 0 || begin > ticks(maxDuration, movieRate) {
		return false
	}
	limit := ticks(maxDuration-span(begin, movieRate), rate)
	var decoded int64
	for i := range own {
		pts := decoded + ctts.next() - delay
		if pts < 0 || pts > limit {
			return false
		}
		own[i].Time = span(begin, movieRate) + span(pts, rate)
		decoded += stts.next()
	}
	return true
}

// readEdits parses the edit list written by boxWriter.edits.
func readEdits(trak fields) (begin, delay int64) {
	elst := find(trak, "edts", "elst")
	if len(elst) == 0 {
		return 0, 0
	}
	v := elst.version()
	if elst.u32() == 2 {
		begin = elst.wide(v)
		elst.wide(v)
		elst.u32()
	}
	elst.wide(v)
	return begin, elst.wide(v)
}

// readOffsets sets the offsets of the samples and returns which sample entries they
// use. It returns false unless each sample follows the previous one in the file.
func readOffsets(own []frames.Sample, stbl fields) (uses []entryUse, ok bool) {
	v, offsets := uint8(0), find(stbl, "stco")
	if len(offsets) == 0 {
		v, offsets = 1, find(stbl, "co64")
	}
	offsets.take(4)
	chunks := offsets.table(4 + 4*int(v))
	stsc := find(stbl, "stsc")
	stsc.take(8)
	var count, end int64
	var use entryUse
	change := int64(stsc.u32())
	for i := range chunks {
		if change == int64(i)+1 {
			count = int64(stsc.u32())
			use.entry = stsc.u32()
			change = int64(stsc.u32())
		}
		at := offsets.wide(v)
		if at < end || at > math.MaxInt64/2 || count > int64(len(own)) {
			return nil, false
		}
		if count > 0 && (len(uses) == 0 || uses[len(uses)-1].entry != use.entry) {
			uses = append(uses, use)
		}
		for j := range own[:count] {
			own[j].Offset = at
			at += int64(own[j].Size)
		}
		own, end, use.from = own[count:], at, use.from+int(count)
	}
	return uses, len(own) == 0
}

func readKeys(own []frames.Sample, stbl fields) {
	stss := find(stbl, "stss")
	if len(stss) == 0 {
		for i := range own {
			own[i].Key = true
		}
		return
	}
	stss.take(4)
	for range stss.table(4) {
		if i := int64(stss.u32()) - 1; i >= 0 && i < int64(len(own)) {
			own[i].Key = true
		}
	}
}
