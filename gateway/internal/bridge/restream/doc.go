// Package restream sends a room's program, or one publication, to another server.
//
// One goroutine runs each connection's pipeline. Media passes through these stages:
//
//	selector     chooses the video layer, and holds a rung if the source does not suit
//	input        reads a track's frames and puts them on the timeline
//	videoTrack   switches inputs at keyframes; its videoClock keeps the times in order
//	aacTrack     converts the audio, and fills its holes with silence
//	interleaver  sorts the frames of both tracks
//	sendQueue    holds them for the goroutine that writes, and drops what is too late
//
// The aacTrack and the interleaver belong to muxedOutput; whipOutput needs neither. The timeline
// is this node's clock, so it continues across publishers, and no stage waits for the destination.
package restream
