package mix

import "sync/atomic"

// rotations remembers the rotation of the frames inside a decoder, by their time in milliseconds.
// One goroutine may write while another reads.
type rotations struct {
	frames [2048]atomic.Int64 // the time plus one, shifted left by two bits that count quarter turns
	newest atomic.Int32
}

func (r *rotations) put(ms int64, degrees int) {
	r.frames[ms%int64(len(r.frames))].Store((ms+1)<<2 | int64(degrees/90))
	r.newest.Store(int32(degrees))
}

// at returns the rotation of a frame in degrees, or that of the newest if it is not known.
func (r *rotations) at(ms int64) int {
	if entry := r.frames[ms%int64(len(r.frames))].Load(); entry>>2 == ms+1 {
		return 90 * int(entry&3)
	}
	return int(r.newest.Load())
}
