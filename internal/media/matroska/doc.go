// Package matroska writes and reads the Matroska files of recordings: spool files,
// which grow during a recording and survive a crash of their writer, and finished WebM
// and Matroska files.
//
// # Spool files
//
// A spool file is valid Matroska that players can open at any time, even while it
// grows:
//
//	front     EBML header, Segment, SeekHead, Info: fixed length
//	Tracks    CRC-32 | Void with the tracks as JSON, and the recorder's note | TrackEntry...
//	Cluster   CRC-32 | Timestamp | Void with the previous hash, and a note | SimpleBlock...
//	Cluster...
//	Cues      when the file is closed
//
// Each cluster is written with a single call and never modified. Its CRC-32 detects
// corruption. It also holds the SHA-256 of the previous cluster, which detects a
// cluster that was altered, removed or moved. The first cluster holds the hash of the
// initial front and the tracks.
//
// Only closing modifies existing data: it rewrites the front with the file's length,
// its duration and the position of the index. The front and the index can be derived
// from the clusters, so a Reader can verify them.
package matroska
