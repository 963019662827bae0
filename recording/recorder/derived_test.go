package recorder

import (
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/recording/recordingtest"
	"github.com/sluicemedia/sluice/recording/spool"
)

// recordWithDerived records 8 s of a source that pauses from 3 to 5 s, and describes the
// files. If derive is set, a larger derived layer runs from 1 to 7 s.
func recordWithDerived(t *testing.T, allLayers, derive bool) (streams []string) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		dir, rooms, src := t.TempDir(), sfu.NewRooms(sfu.DefaultConfig(), slog.New(slog.DiscardHandler)), make(source)
		defer rooms.Close()
		defer close(src)
		claim, err := rooms.Publish("demo", "", sfu.ClaimConfig{Video: true})
		if err != nil {
			t.Fatal(err)
		}
		clip := recordingtest.FakeVideo("VP8", recordingtest.Small)
		track, addErr := claim.AddTrack(sfu.TrackConfig{Kind: spool.Video, Codec: clip.Codec}, src)
		r, err := Start(Config{Rooms: rooms, Room: "demo", Dir: dir, Rejoin: time.Minute, AllLayers: allLayers})
		if err := errors.Join(err, addErr, claim.Start()); err != nil {
			t.Fatal(err)
		}
		epoch := time.Now()
		var transcoder sync.WaitGroup
		if derive {
			transcoder.Go(func() {
				time.Sleep(time.Second)
				out, clip := make(source), recordingtest.FakeVideo("H264", recordingtest.Large)
				defer close(out)
				if _, err := track.Derive(sfu.TrackConfig{Codec: clip.Codec, RID: "t192"}, out); err != nil {
					t.Error(err)
					return
				}
				(&recordingtest.Sender{Clip: clip, From: time.Second, To: 7 * time.Second}).Run(t.Context(), epoch, out)
			})
		}
		(&recordingtest.Sender{Clip: clip, To: 8 * time.Second, Edit: func(at time.Duration, f *recordingtest.Frame) {
			if at >= 3*time.Second && at < 5*time.Second {
				f.Data = nil
			}
		}}).Run(t.Context(), epoch, src)
		transcoder.Wait()
		synctest.Wait()
		r.Stop(Stopped)
		if res := r.Wait(); res.Err != nil {
			t.Fatal(res.Err)
		}
		names, _ := filepath.Glob(filepath.Join(dir, "*"))
		for _, name := range names {
			f, err := spool.Read(t.Context(), name, nil)
			if err != nil {
				t.Fatal(err)
			}
			for _, s := range f.Streams {
				streams = append(streams, fmt.Sprintf("%s: %d frames, holes %+v", filepath.Base(name), len(s.Frames), s.Holes))
			}
		}
	})
	return streams
}

func TestDerivedLayersAreNotRecorded(t *testing.T) {
	for _, allLayers := range []bool{false, true} {
		got, want := recordWithDerived(t, allLayers, true), recordWithDerived(t, allLayers, false)
		if len(want) != 1 || !slices.Equal(got, want) {
			t.Errorf("all layers %t: got %q, want %q", allLayers, got, want)
		}
	}
}
