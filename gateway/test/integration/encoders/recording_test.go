//go:build e2e

package encoders_test

import (
	"sync"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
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

// The encoder gets a new session on the new owner, which ties the timestamps to real time afresh.
func TestMoveKeepsEveryFrame(t *testing.T) {
	t.Parallel()
	const count = 12 * gop
	for name, formats := range map[string][]*bridge.Format{"both": {h264, opus}, "video": {h264, nil}, "audio": {nil, opus}} {
		t.Run(name, func(t *testing.T) {
			sim.Run(t, func(t *testing.T) {
				c := startCluster(t, fixture.WithRecording)
				c.Set(`{"record":"auto"}`)
				w, err := connect(t, c.nodes[1], c.StreamKey().Secret, formats[1], formats[0])
				if err != nil {
					t.Fatal(err)
				}
				var encoder sync.WaitGroup
				encoder.Go(func() {
					for i := range count {
						for _, format := range formats {
							if format != nil && w.Write(frame(format, i)) != nil {
								return
							}
						}
						pause := frameTime
						if i > 3*gop && i < 5*gop { // it catches up, as ffmpeg does after a slow start
							pause -= time.Millisecond
						}
						time.Sleep(pause)
					}
				})
				for _, to := range []string{"n3", "n1"} {
					time.Sleep(9 * time.Second)
					c.Call("", "POST", "/v1/rooms/demo/move", admin, `{"to":"`+to+`"}`)
				}
				encoder.Wait()
				time.Sleep(time.Second)
				c.Set(`{"record":"off"}`)
				got := fixture.RecordingClient{T: t, Node: c.Node, Token: "record-key-1"}.Await("the recording is finished", fixture.AllEnded)[0]
				if !got.Complete || len(got.Parts) != 1 {
					t.Fatalf("got %+v, want one complete part", got)
				}
				for _, track := range got.Parts[0].Tracks {
					if track.Frames != count || track.Silence > 0 {
						t.Errorf("got %+v, want %d frames and no silence", track, count)
					}
				}
			})
		})
	}
}
