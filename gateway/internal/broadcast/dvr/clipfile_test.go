package dvr

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
	"github.com/sluicemedia/sluice/internal/media/frames"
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

func TestJoinedClipNeitherRepeatsNorHasAHole(t *testing.T) {
	const audioFrame, videoFrame = 20 * time.Millisecond, 100 * time.Millisecond
	start := time.Now()
	part := func(from, videoLength, audioLength time.Duration) *Clip {
		m := &frames.Movie{Tracks: []frames.Track{{Codec: frames.H264}, *playout.OpusTrack()}, Sources: make([]io.ReaderAt, 1)}
		for at := time.Duration(0); at < videoLength; at += audioFrame {
			if at%videoFrame == 0 {
				m.Samples = append(m.Samples, frames.Sample{Time: at, Track: videoTrack})
			}
			if at < audioLength {
				m.Samples = append(m.Samples, frames.Sample{Time: at, Track: audioTrack})
			}
		}
		return &Clip{From: start.Add(from), To: start.Add(from + videoLength), movie: m}
	}
	var j clipJoiner
	j.add(part(0, 5*time.Second, 4500*time.Millisecond))
	j.add(part(3*time.Second, 5*time.Second, 5*time.Second)) // from a keyframe that the first has too
	var next [2]time.Duration
	for _, s := range j.clip.movie.Samples {
		if s.Time < next[s.Track] || s.Track == audioTrack && s.Time != next[audioTrack] {
			t.Fatalf("got %+v, want it at %v", s, next[s.Track])
		}
		next[s.Track] = s.Time + [2]time.Duration{1, audioFrame}[s.Track]
	}
	if (j.ends[audioTrack]-8*time.Second).Abs() > audioFrame || j.counts[videoTrack] != 100 {
		t.Errorf("got %v of audio and %d pictures, want 8 s and all 100", j.ends[audioTrack], j.counts[videoTrack])
	}
}
