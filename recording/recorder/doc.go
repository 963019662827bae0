// Package recorder follows a room and writes its publications to spool files.
//
// It receives packets in the same way as another node does (sfu.Follow,
// sfu.Track.Feed), so the packet path only appends a pointer for it. A Recorder has
// three goroutines: the first follows the room and assembles frames four times a
// second, the second writes them, and the third syncs the files. Each may stall without
// blocking the one before it. The queues between them are bounded, and anything dropped
// is recorded as a hole.
//
// feed.mu is acquired with a track's lock held, and disk.mu with no lock held. No other
// lock is acquired while either is held.
package recorder
