// Package segmenter cuts a room's program into the pieces that DVR stores (ADR 95).
//
// Unlike the packager of live HLS, it follows media time, so frames that arrive late are stored
// unchanged and at their own times. One goroutine polls all tracks a few times per second:
//
//	input      reads a track
//	timeline   gives its frames their times, and relates those to dates
//	videoFeed  selects the main video, and the other layers
//	mainVideo  fills the holes of the main video
//	audioTrack fills those of the audio, and converts it to AAC
//	muxer      writes the main video as it comes, and adds the rest when a piece ends
//
// Times are positions on the generation's timeline, except that "now" and arrivals are durations
// since the timeline's epoch.
package segmenter
