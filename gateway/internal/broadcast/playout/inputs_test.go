package playout

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/rtc/frameio"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// publish returns a live audio track that claims to have a MIME type, and its source of Opus.
func publish(t *testing.T, mimeType string) (*sfu.Track, *frameio.Source) {
	t.Helper()
	rooms := sfu.NewRooms(sfu.Config{}, slog.New(slog.DiscardHandler))
	t.Cleanup(rooms.Close)
	claim, err := rooms.Publish("room", "main", sfu.ClaimConfig{Session: "test"})
	if err != nil {
		t.Fatal(err)
	}
	if err := claim.Start(); err != nil {
		t.Fatal(err)
	}
	codec, _ := frameio.Capability(frames.Opus)
	source := frameio.NewSource(codec, nil, nil)
	t.Cleanup(source.Close)
	cfg := source.TrackConfig()
	cfg.Codec.MimeType = mimeType
	track, err := claim.AddTrack(cfg, source)
	if err != nil {
		t.Fatal(err)
	}
	return track, source
}

func TestInputsReadATrackUntilItIsRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		type state struct {
			times []time.Duration
			ended bool
		}
		track, source := publish(t, "audio/opus")
		inputs := Inputs[state]{Epoch: time.Now().Add(-time.Minute)}
		defer inputs.Close()
		in := &state{}
		err := inputs.Add(t.Context(), track, in, func(_ context.Context, in *state, source Frames) {
			for at, f := range source {
				if f.Track == nil || f.Track.Codec != frames.Opus {
					t.Errorf("the frame at %v: got the track %+v, want Opus", at, f.Track)
				}
				in.times = append(in.times, at)
			}
			in.ended = true
		})
		if err != nil {
			t.Fatal(err)
		}
		var want []time.Duration
		for n := range uint32(10) {
			want = append(want, time.Since(inputs.Epoch))
			if err := source.WriteFrame(n*960, frames.Silence(frames.Opus)); err != nil {
				t.Fatal(err)
			}
			time.Sleep(SilenceDuration)
			inputs.Retain(func(s *state) bool { return s == in })
		}
		time.Sleep(time.Second)
		if inputs.Find(track) != in {
			t.Error("a track that is used was removed")
		}
		inputs.Retain(func(*state) bool { return false })
		synctest.Wait()
		if inputs.Find(track) != nil || !in.ended {
			t.Error("a track that is not used is still being read")
		}
		isNear := func(a, b time.Duration) bool { return (a - b).Abs() < time.Millisecond } // the SFU allows for drift
		if !slices.EqualFunc(in.times, want, isNear) {
			t.Errorf("got frames at %v, want %v", in.times, want)
		}
	})
}

func TestInputsKeepATrackOfAnUnknownCodec(t *testing.T) {
	track, _ := publish(t, "audio/unknown")
	var inputs Inputs[int]
	defer inputs.Close()
	in := new(int)
	err := inputs.Add(t.Context(), track, in, func(context.Context, *int, Frames) { t.Error("the track was read") })
	if !errors.Is(err, frames.ErrCodec) || inputs.Find(track) != in {
		t.Errorf("got %v and the state %p, want %v and %p", err, inputs.Find(track), frames.ErrCodec, in)
	}
}
