// Package mp4 writes finished recordings as MP4 files for progressive playback: the
// sample tables come first, followed by the media data in half-second chunks of each
// track.
//
// Write encodes a frames.Movie, and Read decodes a file that Write produced. The
// package starts no goroutines and keeps no state between calls. The format is
// specified in ISO/IEC 14496-12, in 14496-15 for H264 and H265, and in the ISOBMFF
// bindings of AV1, VP9 and Opus.
package mp4
