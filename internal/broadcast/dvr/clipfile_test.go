package dvr

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestClipHasTheRotationOfMostFrames(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n, start := startNode(t), time.Now()
		room := n.createRoom("demo", time.Hour)
		sink := n.sink(room)
		defer sink.Close()
		for number, rotation := range []int{90, 0, 0, 270, 90, 90} {
			time.Sleep(pieceLength)
			p := small.piece(start, number)
			p.Media[0].Format.Track.Rotation, p.Media[0].Format.Init = rotation, []byte{byte(rotation)}
			sink.Add(p)
		}
		time.Sleep(2 * time.Second)
		for pieces, want := range map[time.Duration]int{1: 90, 3: 0, 4: 0, 6: 90} {
			clip, _ := n.clip(room, start, start.Add(pieces*pieceLength))
			if got := clip.movie.Tracks[videoTrack].Rotation; got != want {
				t.Errorf("%d pieces: got %d degrees, want %d", pieces, got, want)
			}
		}
	})
}
