// Package frameio moves coded frames between the SFU and ffmpeg. A [Reader] assembles
// the frames of a track, a [MatroskaWriter] writes them to ffmpeg, an [FLVReader] or
// [IVFReader] reads what ffmpeg made of them, and a [Source] turns that into a track.
//
// A Reader and a Source charge what they hold to parts of the account that they are given. Its
// owner closes them when the account ends.
package frameio

import "fmt"

// MaxFrameSize is the size in bytes of the largest frame that the package reads or writes.
const MaxFrameSize = 8 << 20

// maxKept is the most memory in bytes that an empty buffer keeps.
const maxKept = 256 << 10

// Reuse empties a buffer for the next frame. It returns nil if a large frame has grown it, which
// no account would explain once that frame is gone.
func Reuse(b []byte) []byte {
	if cap(b) > maxKept {
		return nil
	}
	return b[:0]
}

// checkSize returns an error for a frame that exceeds MaxFrameSize.
func checkSize(size int64) error {
	if size > MaxFrameSize {
		return fmt.Errorf("frame of %d bytes: the limit is %d", size, MaxFrameSize)
	}
	return nil
}
