package mp4

import "time"

// chunkDuration is how much of one track is stored contiguously. A player that streams
// the file must load this far ahead.
const chunkDuration = 500 * time.Millisecond

// chunk is a run of contiguous samples of one track.
type chunk struct {
	track        *track
	first, count int    // samples, by their number in the track
	offset       int64  // since the beginning of the data
	entry        uint32 // number of the sample entry of all its samples
}

// interleave lays out the media data in half-second periods of decoding time, track by
// track, and returns the chunks and their total size in bytes. The layout depends only
// on decoding times and sample entries, so it is deterministic.
func interleave(tracks []*track) (chunks []chunk, size int64) {
	next := make([]int, len(tracks))
	for {
		now, left := time.Duration(0), false
		for i, t := range tracks {
			if next[i] < len(t.index) && (!left || t.period(next[i]) < now) {
				now, left = t.period(next[i]), true
			}
		}
		if !left {
			return chunks, size
		}
		for i, t := range tracks {
			for first := next[i]; next[i] < len(t.index) && t.period(next[i]) == now; next[i]++ {
				if entry := t.entryOf(next[i]); next[i] == first || entry != chunks[len(chunks)-1].entry {
					chunks = append(chunks, chunk{track: t, first: next[i], offset: size, entry: entry})
				}
				chunks[len(chunks)-1].count++
				size += int64(t.sample(next[i]).Size)
			}
		}
	}
}

// period returns the number of the half-second period in which sample i is decoded.
func (t *track) period(i int) time.Duration {
	return (span(t.begin, movieRate) + span(t.dts[i], t.Rate)) / chunkDuration
}
