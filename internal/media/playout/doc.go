// Package playout has the parts that turn a room's changing tracks into one continuous stream,
// for HLS and for destinations. [ReadProgram] finds the tracks, [TimeOf] puts their frames on
// one timeline, an [AudioPacer] fills the pauses of the audio, and an [AACEncoder] converts it.
//
// Times are durations since an epoch that the caller chooses, on this node's clock.
package playout
