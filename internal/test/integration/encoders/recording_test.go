package encoders_test

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

// The node reads a file two seconds ahead, which may be several keyframes.
func TestBurstIsRecorded(t *testing.T) {
	t.Parallel()
	const count, keyframeEvery = 125, 10
	sim.Run(t, func(t *testing.T) {
		r := fixture.StartRoom(t, fixture.WithRecording)
		r.Set(`{"record":"auto"}`)
		for _, publication := range []string{"first", "second"} { // the second finds the recording running
			w, err := connect(t, r.Node, publication+"/"+r.StreamKey().Secret, opus, h264)
			for i := 0; i < count && err == nil; i++ {
				video := frame(h264, i)
				video.Key = i%keyframeEvery == 0
				if video.Key {
					video.Data[4] = 0x65
				}
				if err = w.Write(video); err == nil {
					err = w.Write(frame(opus, i))
				}
			}
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(count * frameTime)
			_ = w.Close()
		}
		r.Set(`{"record":"off"}`)
		got := fixture.RecordingClient{T: t, Node: r.Node, Token: "record-key-1"}.Await("the recording is finished", fixture.AllEnded)[0]
		if !got.Complete || len(got.Parts) != 2 {
			t.Errorf("got complete = %t and %d parts, want two complete parts", got.Complete, len(got.Parts))
		}
		for _, part := range got.Parts {
			if len(part.Tracks) != 2 || part.Tracks[0].Frames != count || part.Tracks[1].Frames != count {
				t.Errorf("%s: got %+v, want two tracks of %d frames", part.Publication, part.Tracks, count)
			}
		}
	})
}
