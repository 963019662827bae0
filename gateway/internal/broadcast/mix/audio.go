package mix

import (
	"encoding/binary"
	"math"
)

// Audio is stereo, with 16-bit big-endian values. A sample has a value for each channel.
const (
	sampleRate   = 48000
	channels     = 2
	sampleSize   = 2 * channels // bytes
	blockRate    = 50           // blocks a second
	blockSamples = sampleRate / blockRate

	// ringSamples exceeds the longest playout delay.
	ringSamples = 2 * sampleRate
	// maxDrift is how far audio may be from its position before it is moved there. It is
	// less than a packet, so that a lost one leaves a gap.
	maxDrift = sampleRate * 15 / 1000
)

// sampleRing holds the audio of a source by its position on the clock, in samples. Whatever
// was not written is silence.
type sampleRing struct {
	values []int16 // nil until the first write
	end    int64   // position after the last sample; the ring holds ringSamples before it
}

// write stores pcm at a position. If that is close to the end of the previous audio, it
// continues there instead, because timestamps are rounded and clocks drift.
func (r *sampleRing) write(pcm []byte, position int64) {
	if r.values == nil {
		r.values = make([]int16, ringSamples*channels)
	}
	if drift := position - r.end; max(drift, -drift) <= maxDrift {
		position = r.end
	}
	for p := max(r.end, position-ringSamples); p < position; p++ {
		clear(r.sample(p))
	}
	for r.end = position; len(pcm) >= sampleSize; pcm, r.end = pcm[sampleSize:], r.end+1 {
		for c, s := 0, r.sample(r.end); c < channels; c++ {
			s[c] = int16(binary.BigEndian.Uint16(pcm[2*c:]))
		}
	}
}

func (r *sampleRing) sample(position int64) []int16 {
	return r.values[position%ringSamples*channels:][:channels]
}

// addTo adds the values from a position on to sum.
func (r *sampleRing) addTo(sum []int32, position int64) {
	for p := max(position, r.end-ringSamples); p < min(position+int64(len(sum)/channels), r.end); p++ {
		for c, v := range r.sample(p) {
			sum[int(p-position)*channels+c] += int32(v)
		}
	}
}

// limiter lowers the volume of blocks that would clip, and raises it again slowly. Other
// audio passes unchanged.
type limiter struct {
	reduction float64 // 1 minus the gain at the end of the last block
}

// appendBlock appends a block of sums as PCM.
func (l *limiter) appendBlock(pcm []byte, sum []int32) []byte {
	const release = 0.02 // gain regained with each block
	peak := int32(math.MaxInt16)
	for _, v := range sum {
		peak = max(peak, v, -v-1)
	}
	highest := math.MaxInt16 / float64(peak)
	from := min(1-l.reduction, highest)
	to := min(from+release, highest)
	l.reduction = 1 - to
	for i, v := range sum {
		gain := from + (to-from)*float64(i)/float64(len(sum))
		pcm = binary.BigEndian.AppendUint16(pcm, uint16(int16(float64(v)*gain)))
	}
	return pcm
}
