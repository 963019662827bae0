package segmenter

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/cmaf"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/internal/test/testledger"
)

const incident = 10 * time.Second

func stall(d time.Duration) func(time.Duration) time.Duration { return catchUp(d, 100) }

func catchUp(d time.Duration, speed int) func(time.Duration) time.Duration {
	return func(at time.Duration) time.Duration {
		if at < incident {
			return at
		}
		return max(at, incident+d+(at-incident)/time.Duration(speed))
	}
}

func jump(d time.Duration) func(time.Duration) time.Duration {
	return func(at time.Duration) time.Duration {
		if at < incident {
			return at
		}
		return at + d
	}
}

func pause(d time.Duration) func(time.Duration) time.Duration {
	return func(at time.Duration) time.Duration {
		if at >= incident && at < incident+d {
			return -1
		}
		return at
	}
}

func TestLateFramesAreStored(t *testing.T) {
	const second = time.Second
	for name, c := range map[string]struct {
		video, audio sender
		from         time.Duration // after the incident, all is stored from here on
	}{
		"a long stall":                   {video: sender{arrival: stall(25 * second)}, audio: sender{arrival: stall(25 * second)}},
		"a delay that stays":             {video: sender{arrival: jump(8 * second)}, audio: sender{arrival: jump(8 * second)}},
		"a stall of the audio":           {audio: sender{arrival: stall(11 * second)}},
		"audio that catches up slowly":   {audio: sender{arrival: catchUp(11*second, 2)}},
		"a stall of the video":           {video: sender{arrival: stall(11 * second)}},
		"audio that stays behind":        {audio: sender{arrival: jump(4 * second)}},
		"audio beyond the limit":         {audio: sender{arrival: stall(20 * second)}, from: 30 * second},
		"video beyond the limit":         {video: sender{arrival: stall(20 * second)}, from: 30 * second},
		"a delay beyond the limit":       {video: sender{arrival: jump(50 * second)}, audio: sender{arrival: jump(50 * second)}, from: 16 * second},
		"a still picture":                {video: sender{arrival: pause(25 * second)}, from: 35 * second},
		"a pause of the audio":           {audio: sender{arrival: pause(25 * second)}, from: 35 * second},
		"timestamps that jump ahead":     {video: sender{clock: jump(time.Hour)}, audio: sender{clock: jump(2 * time.Hour)}},
		"timestamps that jump backwards": {video: sender{clock: jump(-time.Hour)}, audio: sender{clock: jump(-2 * time.Hour)}},
	} {
		t.Run(name, func(t *testing.T) {
			inStudio(t, func(_ *testing.T, s *studio) {
				const length = 45 * time.Second
				c.video.width, c.video.length, c.audio.length = 64, length, length
				s.store(c.video, c.audio)
				s.wantFrames(0, incident)
				s.wantFrames(c.from, length)
			})
		})
	}
}

// The last frames of the audio are too few to show by themselves that they are a backlog.
func TestAudioEndsWithinAStall(t *testing.T) {
	inStudio(t, func(_ *testing.T, s *studio) {
		const end = incident + 3*audioInterval
		late := stall(4*time.Second + pollInterval/2)
		s.store(sender{width: 64, length: 2 * incident, arrival: late}, sender{length: end, arrival: late})
		s.wantFrames(0, end)
	})
}

// TestAudioClockHalts has a microphone that delivers nothing for a while, and timestamps that count its samples.
func TestAudioClockHalts(t *testing.T) {
	for _, halt := range []time.Duration{400 * time.Millisecond, 3 * time.Second, 7500 * time.Millisecond, 18500 * time.Millisecond} {
		t.Run(halt.String(), func(t *testing.T) {
			inStudio(t, func(_ *testing.T, s *studio) {
				const length = 40 * time.Second
				s.store(sender{width: 64, length: length}, sender{length: length, arrival: pause(halt), clock: jump(-halt)})
				s.wantFrames(0, incident)
				s.wantFrames(incident+halt, length)
			})
		})
	}
}

// TestTrackThatBeginsInASlowStep has several runs, because the next poll and the room's change are then due together.
func TestTrackThatBeginsInASlowStep(t *testing.T) {
	for run := range 8 {
		t.Run(strconv.Itoa(run), func(t *testing.T) {
			inStudio(t, func(_ *testing.T, s *studio) {
				const length = 3 * time.Second
				settings := s.cfg.Settings()
				s.cfg.Settings = sync.OnceValue(func() Settings {
					s.send(sender{length: length})
					time.Sleep(2 * pollInterval)
					return settings
				})
				s.store(sender{width: 64, length: length})
				s.wantFrames(0, length)
			})
		})
	}
}

func TestClipHasBlackBeforeALateCamera(t *testing.T) {
	inStudio(t, func(t *testing.T, s *studio) {
		const late = 48 * videoInterval
		s.store(sender{length: incident}, sender{width: 64, length: incident, arrival: func(at time.Duration) time.Duration {
			if at < late {
				return -1
			}
			return at
		}})
		s.wantFrames(late, incident)
		if m := s.pieces[0].Media[0]; len(m.Frames) == 0 || m.Frames[0].Time > cmaf.VideoTicks(s.times(Audio)[0]) {
			t.Errorf("got the frames %+v, want some from the start of the audio", m.Frames)
		}
	})
}

func TestDatesFollowTheClock(t *testing.T) {
	for _, percent := range []int64{97, 103} {
		t.Run(strconv.FormatInt(percent, 10), func(t *testing.T) {
			inStudio(t, func(t *testing.T, s *studio) {
				const length = 2 * time.Minute
				s.store(sender{width: 64, length: length, arrival: func(at time.Duration) time.Duration { return time.Duration(int64(at) * percent / 100) }})
				last := s.pieces[len(s.pieces)-1]
				if off := time.Since(last.Date.Add(last.Duration)); off.Abs() > time.Second || len(s.times(MainVideo)) != int(length/videoInterval) {
					t.Errorf("got %d frames that end %v before now, want all of them up to now", len(s.times(MainVideo)), off)
				}
			})
		})
	}
}

func TestRunawayTimestampsCauseLittleFiller(t *testing.T) {
	inStudio(t, func(t *testing.T, s *studio) {
		const length = 20 * time.Second
		s.store(sender{width: 64, length: time.Second}, sender{length: length, clock: func(at time.Duration) time.Duration { return 200 * at }})
		if got := s.pieces[len(s.pieces)-1].Position - s.pieces[0].Position; got > maxBurst+2*length {
			t.Errorf("got %v of media in %v", got, length)
		}
	})
}

func TestMuteIsBlackAtTheSameSize(t *testing.T) {
	inStudio(t, func(t *testing.T, s *studio) {
		s.senders.Go(func() {
			for _, muted := range []bool{true, false} {
				time.Sleep(incident + audioInterval)
				if _, err := s.cfg.Rooms.Mute("demo", "main", sfu.Muted{Video: muted}); err != nil {
					t.Error(err)
				}
			}
		})
		s.store(sender{width: 64, length: 3 * incident}, sender{length: 3 * incident})
		blacks := 0
		black, _ := playout.NewBlack(frames.Track{Codec: frames.H264, Width: 64, Height: 64}).Picture(0)
		for _, p := range s.pieces {
			for _, f := range p.Media[0].Frames {
				if bytes.Equal(p.Media[0].Data[0][f.Offset:][:f.Size], black) {
					blacks++
				}
			}
		}
		if blacks < 5 || s.times(MainVideo)[incident+time.Second] != 0 {
			t.Errorf("got %d black keyframes, want those of 10 s and no muted frame", blacks)
		}
		s.wantFrames(0, incident)
		s.wantFrames(22*time.Second, 3*incident)
	})
}

func TestSmallerLayerStandsIn(t *testing.T) {
	inStudio(t, func(t *testing.T, s *studio) {
		s.store(sender{width: 128, rid: "h", length: 2 * incident}, sender{width: 64, rid: "l", length: 4 * incident}, sender{length: 4 * incident})
		s.wantFrames(0, 2*incident)
		s.wantFrames(24*time.Second, 4*incident)
		if m := s.pieces[1].Media; len(m) != 3 || m[0].Format.Track.Width != 128 || m[1].Format.Track.Width != 64 || len(m[0].Frames) != len(m[1].Frames) {
			t.Errorf("got %d renditions, want both layers whole and the audio", len(m))
		}
	})
}

func TestShortageRefusesAGeneration(t *testing.T) {
	inStudio(t, func(t *testing.T, s *studio) {
		s.send(sender{width: 64, length: incident})
		defer s.senders.Wait()
		defer testledger.MakeShort(t, s.cfg.Memory, "demo").Close()
		if _, err := Run(t.Context(), s.cfg); !errors.Is(err, memory.ErrShort) {
			t.Errorf("got %v, want %v", err, memory.ErrShort)
		}
	})
}

// Packets wait for the next poll, which a busy node delays. That is no reason to drop them.
func TestShortageKeepsARunningGenerationWhole(t *testing.T) {
	inStudio(t, func(t *testing.T, s *studio) {
		settings := s.cfg.Settings
		s.cfg.Settings = func() Settings {
			time.Sleep(pollInterval / 2)
			return settings()
		}
		time.AfterFunc(time.Second, func() { testledger.MakeShort(t, s.cfg.Memory, "demo") })
		s.store(sender{width: 64, length: incident}, sender{length: incident})
		s.wantFrames(0, incident)
	})
}

func TestDroppedPacketsAreReported(t *testing.T) {
	inStudio(t, func(t *testing.T, s *studio) {
		const stall = 5 * time.Second
		var dropped time.Duration
		s.cfg.OnDropped = func(d time.Duration) { dropped += d }
		settings, hasStalled := s.cfg.Settings, false
		s.cfg.Settings = func() Settings {
			if !hasStalled && time.Since(s.epoch) > time.Second {
				hasStalled = true
				testledger.MakeShort(t, s.cfg.Memory, "demo")
				time.Sleep(stall)
			}
			return settings()
		}
		s.store(sender{width: 64, length: 2 * stall}, sender{length: 2 * stall})
		missing := 2*stall - time.Duration(len(s.times(Audio)))*audioInterval
		if missing < time.Second || (dropped-missing).Abs() > 3*videoInterval {
			t.Errorf("got %v reported and %v missing, want the same, and over a second", dropped, missing)
		}
	})
}

func TestGenerationEndsWhenTheClockIsSet(t *testing.T) {
	for step, want := range map[time.Duration]error{time.Second: context.DeadlineExceeded, time.Hour: errEnded, -time.Hour: errEnded} {
		t.Run(step.String(), func(t *testing.T) {
			inStudio(t, func(t *testing.T, s *studio) {
				s.send(sender{width: 64, length: 5 * time.Second})
				defer s.senders.Wait()
				synctest.Wait()
				follower, err := s.cfg.Rooms.Follow("demo")
				if err != nil {
					t.Fatal(err)
				}
				defer follower.Close()
				ctx, cancel := context.WithTimeout(t.Context(), 4*time.Second)
				defer cancel()
				running := newSegmenter(s.cfg, follower, nil)
				defer running.finish(ctx)
				if err := running.step(ctx); err != nil {
					t.Fatal(err)
				}
				running.wallEpoch = running.wallEpoch.Add(-step) // a test cannot set the clock
				if err := running.run(ctx); !errors.Is(err, want) {
					t.Errorf("got %v, want %v", err, want)
				}
			})
		})
	}
}

// TestFillerFollowsTheShow ends with a burst, as an encoder does that empties its lookahead. Filler that is
// dated before the end of its span would be in the span's playlist.
func TestFillerFollowsTheShow(t *testing.T) {
	inStudio(t, func(t *testing.T, s *studio) {
		source := s.send(sender{width: 64, length: 9 * time.Second, arrival: func(at time.Duration) time.Duration { return min(at, 8*time.Second) }})
		s.senders.Go(func() {
			time.Sleep(9 * time.Second)
			source.Close()
			s.claim.Close()
			time.Sleep(incident)
		})
		s.store()
		i := slices.IndexFunc(s.pieces, func(p Piece) bool { return p.OffAir })
		if i < 1 {
			t.Fatalf("got the first filler in piece %d, want it after the show", i)
		}
		if last := s.pieces[i-1]; s.pieces[i].Date.Sub(last.Date) < last.Duration {
			t.Errorf("got filler %v after the start of a piece of %v", s.pieces[i].Date.Sub(last.Date), last.Duration)
		}
	})
}

// TestStillBetweenBFrames sends the picture after a still before it, because a B-frame refers to it.
func TestStillBetweenBFrames(t *testing.T) {
	for _, still := range []time.Duration{4 * time.Second, 12 * time.Second} {
		t.Run(still.String(), func(t *testing.T) {
			inStudio(t, func(t *testing.T, s *studio) {
				const length = 16 * time.Second
				s.longest = still
				s.store(sender{width: 64, length: length, reorders: true, capture: jump(still), arrival: jump(still)}, sender{length: length + still})
				s.wantFrames(0, incident)
				s.wantFrames(incident+still, length+still)
				for _, p := range s.pieces {
					if off := p.Date.Sub(s.epoch) - (p.Position - s.pieces[0].Position); off.Abs() > 2*videoInterval {
						t.Errorf("got piece %d dated %v off", p.Number, off)
					}
				}
			})
		})
	}
}
