// Package finisher converts spool files to playable files without re-encoding, and
// reports the gaps in them.
//
// Finish depends only on the spool files, so it can be run again after a crash. It
// groups them into parts (group.go, gop.go), joins the pieces of each RTP stream (segment.go),
// corrects wrong RTP clock rates (retime.go), computes presentation times (clock.go),
// concatenates the streams of each track (splice.go), lists the gaps (gaps.go), finds
// the MP4 sample entries (configs.go), and then writes and hashes the file.
//
// It keeps about 200 bytes per frame in memory, and no frame data. It uses no
// goroutines or locks.
package finisher
