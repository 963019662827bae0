// Package frameio moves coded frames between the SFU and ffmpeg. A [Reader] assembles
// the frames of a track, a [MatroskaWriter] writes them to ffmpeg, an [FLVReader] or
// [IVFReader] reads what ffmpeg made of them, and a [Source] turns that into a track.
package frameio

import "fmt"

// MaxFrameSize is the size in bytes of the largest frame that the package reads or writes.
const MaxFrameSize = 8 << 20

// checkSize returns an error for a frame that exceeds MaxFrameSize.
func checkSize(size int64) error {
	if size > MaxFrameSize {
		return fmt.Errorf("frame of %d bytes: the limit is %d", size, MaxFrameSize)
	}
	return nil
}
