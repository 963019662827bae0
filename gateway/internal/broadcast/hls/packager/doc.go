// Package packager turns a room's program into Low-Latency HLS (RFC 8216bis).
//
// One goroutine runs each Packager. Media passes through these stages:
//
//	program     follows the room, and assigns its tracks to renditions
//	input       reads a track's frames and puts them on the timeline
//	AudioPacer  fills the pauses of the audio with silence
//	AACEncoder  converts it
//	muxer       cuts the videoQueues and the audioQueue into parts and segments
//	window      stores those, renders the playlists and answers requests
//
// Package playout has the set of inputs, the pacer and the encoder.
// The pacer, the muxer and its queues do no I/O and read no clock.
//
// # Timeline
//
// Times are durations since the packager's epoch, on this node's clock. The timeline
// continues across publishers, mutes and handovers, and every rendition covers all of it:
// where media is missing, a rendition has silence, a repeated or black picture, or a gap.
// All renditions start their segments together.
package packager
