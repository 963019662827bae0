// Package playout has the parts that turn a room's changing tracks into one continuous stream,
// for HLS, DVR and destinations. [ReadProgram] finds the tracks, [Inputs] reads them, and
// a [FrameClock] puts their frames on one timeline. [DecodeTimes] orders those of video. An [AudioPacer]
// fills the pauses of the audio, and an [AACEncoder] converts it. [Black] and [Still] fill those of the video.
//
// Times are durations since an epoch that the caller chooses, on this node's clock.
package playout
