package recorder

import (
	"errors"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pion/rtp"

	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// batches delivers packets only at multiples of maxBatchDelay.
type batches struct{ source }

func (b batches) Packet(p *rtp.Packet) {
	if now := time.Now(); !now.Truncate(maxBatchDelay).Equal(now) {
		time.Sleep(time.Until(now.Truncate(maxBatchDelay).Add(maxBatchDelay)))
	}
	b.source.Packet(p)
}

func TestBatchesAreWrittenInTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const frame = 20 * time.Millisecond
		rooms, src, clip := sfu.NewRooms(sfu.DefaultConfig(), slog.New(slog.DiscardHandler)), make(source), recordingtest.FakeAudio()
		t.Cleanup(func() { close(src); rooms.Close() })
		claim, err := rooms.Publish("demo", "", sfu.ClaimConfig{Ended: func(sfu.EndReason) {}})
		if err != nil {
			t.Fatal(err)
		}
		track, addErr := claim.AddTrack(sfu.TrackConfig{Kind: "audio", Codec: clip.Codec}, src)
		time.Sleep(2 * frame) // steps at fixed intervals would come just before a batch
		r, err := Start(Config{Rooms: rooms, Room: "demo", Dir: t.TempDir(), Rejoin: time.Minute})
		if err := errors.Join(err, addErr, claim.Start()); err != nil {
			t.Fatal(err)
		}
		var sending sync.WaitGroup
		began, worst := time.Now(), time.Duration(0)
		sending.Go(func() { (&recordingtest.Sender{Clip: clip, To: 3 * time.Second}).Run(t.Context(), began, batches{src}) })
		for time.Since(began) < 3*time.Second {
			time.Sleep(frame / 4)
			worst = max(worst, time.Since(began)-time.Duration(r.Frames())*frame)
		}
		if worst > stepInterval || track.WantedLive() {
			t.Errorf("got %v of unwritten audio and a live output: %t, want at most %v and none", worst, track.WantedLive(), stepInterval)
		}
		sending.Wait()
		r.Stop(Stopped)
		r.Wait()
	})
}
