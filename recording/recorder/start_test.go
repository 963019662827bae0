package recorder

import (
	"errors"
	"log/slog"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/recording/recordingtest"
	"github.com/sluicemedia/sluice/recording/spool"
)

// A recorder may learn of a publisher after the second keyframe, or after the track has dropped the first.
func TestLateRecorderKeepsOrReportsTheStart(t *testing.T) {
	const fps = 30 // with a keyframe every second
	for name, tt := range map[string]struct {
		late      time.Duration
		midstream bool
		all, lost bool
	}{
		"buffered":           {late: 1400 * time.Millisecond, all: true},
		"expired":            {late: 3 * time.Second, lost: true},
		"not to be recorded": {late: 3 * time.Second, midstream: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				dir, rooms, src := t.TempDir(), sfu.NewRooms(sfu.DefaultConfig(), slog.New(slog.DiscardHandler)), make(source)
				defer rooms.Close()
				defer close(src)
				claim, err := rooms.Publish("demo", "", sfu.ClaimConfig{Video: true})
				if err != nil {
					t.Fatal(err)
				}
				clip, since := recordingtest.FakeVideo("VP8", recordingtest.Small), time.Now()
				_, err = claim.AddTrack(sfu.TrackConfig{Kind: spool.Video, Codec: clip.Codec}, src)
				if err := errors.Join(err, claim.Start()); err != nil {
					t.Fatal(err)
				}
				(&recordingtest.Sender{Clip: clip, To: tt.late}).Run(t.Context(), since, src)
				synctest.Wait()
				if tt.midstream {
					since = time.Now()
				}
				r, err := Start(Config{Rooms: rooms, Room: "demo", Dir: dir, Rejoin: time.Minute, Since: since})
				if err != nil {
					t.Fatal(err)
				}
				r.Stop(Stopped)
				r.Wait()
				names, _ := filepath.Glob(filepath.Join(dir, "*"))
				f, err := spool.Read(t.Context(), names[0], nil)
				if err != nil {
					t.Fatal(err)
				}
				s := f.Streams[0]
				all := len(s.Frames) == int(tt.late*fps/time.Second)
				lost := slices.ContainsFunc(s.Holes, func(h spool.Hole) bool { return !h.Reason.Harmless() })
				if all != tt.all || lost != tt.lost {
					t.Errorf("got %d frames and the holes %+v, want all frames: %t, a loss: %t", len(s.Frames), s.Holes, tt.all, tt.lost)
				}
			})
		})
	}
}
