package dvr

import (
	"testing"
	"time"
)

// TestHungDiskBlocksNoSegmenter holds the lock that a writer needs for its first file.
func TestHungDiskBlocksNoSegmenter(t *testing.T) {
	t.Parallel()
	n, start := startNode(t), time.Now().Add(-10*time.Minute)
	room := n.createRoom("demo", time.Hour)
	large := shape{fps: 1, frameSize: 1 << 18, codec: small.codec} // 3 MiB in a piece
	n.writers.disk.dirs.Lock()
	sink := n.sink(room)
	for number := range 15 {
		sink.Add(large.piece(start, number))
	}
	_, cause := n.writers.state(seriesOf(room))
	n.writers.disk.dirs.Unlock()
	sink.Close()
	n.writers.running.Wait()
	if lost := n.writers.lost.seconds[CauseDisk]; cause != CauseDisk || lost != 5*pieceLength.Seconds() {
		t.Errorf("got the cause %q and %v lost seconds, want disk and the five pieces beyond 32 MiB", cause, lost)
	}
	n.wantPieces(room, n.playlist(room, "source", Range{}), large, 0, 10)
}
