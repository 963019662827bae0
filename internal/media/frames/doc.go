// Package frames reassembles a track's RTP packets into decodable frames and reports
// losses.
//
// It also defines the types that the recording packages share: a Track describes a
// track's codec, a Frame is one frame of a track, and a Movie is the input from which a
// finished file is written.
package frames
