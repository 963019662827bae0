package segmenter

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/bluenviron/mediacommon/v2/pkg/formats/fmp4"
	"go.uber.org/goleak"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
	"github.com/sluicemedia/sluice/internal/base/rtptime"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/media/nalu"
	"github.com/sluicemedia/sluice/internal/rtc/frameio"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/internal/test/testledger"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const videoInterval, audioInterval = 100 * time.Millisecond, 20 * time.Millisecond

var discard = slog.New(slog.DiscardHandler)

// studio is a room of a real SFU with one publisher, and the Sink of its segmenter.
type studio struct {
	t       *testing.T
	cfg     Config
	claim   *sfu.Claim
	epoch   time.Time
	senders sync.WaitGroup
	pieces  []Piece       // each Media has all its data in one slice
	longest time.Duration // of the frames, if that exceeds the target duration
	begun   []byte
}

func inStudio(t *testing.T, test func(t *testing.T, s *studio)) {
	t.Helper()
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := &studio{t: t, epoch: time.Now()}
		s.cfg = Config{
			Room: "demo", Rooms: sfu.NewRooms(sfu.DefaultConfig(), discard), Log: discard, Silenced: new(playout.Silenced), Memory: testledger.Start(t, testledger.Small),
			Settings:  func() Settings { return Settings{ReconnectWindow: time.Minute} },
			IsAllowed: func(time.Time) bool { return true }, WasErased: func(time.Time) bool { return false },
			OpenSink: func(string) Sink { return s },
		}
		t.Cleanup(s.cfg.Rooms.Close)
		var err error
		s.claim, err = s.cfg.Rooms.Publish("demo", "main", sfu.ClaimConfig{Session: "one", Video: true})
		if err != nil || s.claim.Start() != nil {
			t.Fatal("publishing has failed: ", err)
		}
		test(t, s)
	})
}

func (s *studio) Close() {}

func (s *studio) Add(p Piece) {
	if p.Delivered != len(s.begun) {
		s.t.Errorf("got %d bytes of piece %d before, want %d", len(s.begun), p.Number, p.Delivered)
	}
	for i := range p.Media {
		s.begun = append(s.begun, slices.Concat(p.Media[i].Data...)...)
		if p.Partial {
			return
		}
		p.Media[i].Data, s.begun = [][]byte{s.begun}, nil
	}
	s.pieces = append(s.pieces, p)
}

// sender describes a track whose frames carry the time of their capture.
type sender struct {
	width    int // 0 for audio
	rid      string
	length   time.Duration
	reorders bool // each odd picture but the last of a GOP is sent after the next one
	// These map a frame's time at a steady rate. Each may be nil, and a negative arrival omits the frame.
	capture, arrival, clock func(time.Duration) time.Duration
}

func (s *studio) send(v sender) *frameio.Source {
	name, interval := frames.Opus, audioInterval
	if v.width > 0 {
		name, interval = frames.H264, videoInterval
	}
	codec, _ := frameio.Capability(name)
	source := frameio.NewSource(codec, nil, nil)
	s.t.Cleanup(source.Close)
	cfg := source.TrackConfig()
	cfg.RID = v.rid
	track, err := s.claim.AddTrack(cfg, source)
	if err != nil {
		s.t.Fatal(err)
	}
	apply := func(f func(time.Duration) time.Duration, at time.Duration) time.Duration {
		if f == nil {
			return at
		}
		return f(at)
	}
	pictures := playout.NewBlack(frames.Track{Codec: frames.H264, Width: v.width, Height: v.width})
	s.senders.Go(func() {
		for at, n := time.Duration(0), 0; at < v.length; at, n = at+interval, n+1 {
			if apply(v.arrival, at) < 0 {
				continue
			}
			time.Sleep(time.Until(s.epoch.Add(apply(v.arrival, at))))
			shown := at
			if v.reorders && n%16 != 0 && n%16 != 15 {
				shown += [2]time.Duration{-interval, interval}[n%2]
			}
			shown = apply(v.capture, shown)
			stamp := func(at time.Duration) uint32 {
				return uint32(rtptime.Ticks(apply(v.clock, at), int64(codec.ClockRate)))
			}
			data := fmt.Appendf([]byte{0xfc}, "<%d>", shown)
			if v.width > 0 {
				const sliceUnit = 1
				picture, _ := pictures.Picture(n)
				data[0] = sliceUnit
				data = nalu.Append(slices.Clone(picture), data)
			}
			if err := source.WriteFrame(stamp(shown), data); err != nil {
				s.t.Error(err)
			}
			if captured := apply(v.capture, at); captured%time.Second == 0 {
				source.Drain(s.t.Context())
				track.SenderReport(uint64(1+captured/time.Second)<<32, stamp(captured), time.Now())
			}
		}
	})
	return source
}

// store runs a segmenter until the senders have ended, and checks its pieces.
func (s *studio) store(senders ...sender) {
	for _, v := range senders {
		s.send(v)
	}
	synctest.Wait()
	ctx, cancel := context.WithCancel(s.t.Context())
	go func() {
		s.senders.Wait()
		time.Sleep(audioInterval)
		cancel()
	}()
	if _, err := Run(ctx, s.cfg); err != nil {
		s.t.Fatal(err)
	}
	ends := map[string]uint64{}
	for i, p := range s.pieces {
		before := s.pieces[max(i-1, 0)]
		if p.Number != i || p.Duration <= 0 || p.Duration.Round(time.Second) > max(TargetDuration, s.longest) || i > 0 && (p.Position != before.Position+before.Duration || !p.Date.After(before.Date)) {
			s.t.Errorf("got piece %d at %v for %v, after one at %v for %v", p.Number, p.Position, p.Duration, before.Position, before.Duration)
		}
		for _, m := range p.Media {
			s.checkFragments(m, ends)
		}
	}
}

// checkFragments requires that the main video and the audio continue where they have ended.
func (s *studio) checkFragments(m Media, ends map[string]uint64) {
	var parts fmp4.Parts
	if err := parts.Unmarshal(m.Data[0]); err != nil {
		s.t.Fatal(err)
	}
	for _, part := range parts {
		at := part.Tracks[0].BaseTime
		if end, ok := ends[m.Rendition]; ok && at != end && (m.Rendition == MainVideo || m.Rendition == Audio) {
			s.t.Errorf("%s: got a fragment at %d, want it at %d", m.Rendition, at, end)
		}
		for _, sample := range part.Tracks[0].Samples {
			at += uint64(sample.Duration)
		}
		ends[m.Rendition] = at
	}
}

var mark = regexp.MustCompile(`<(\d+)>$`)

// times returns when each frame of a rendition is first shown, by the time of its capture.
func (s *studio) times(rendition string) map[time.Duration]time.Duration {
	times := map[time.Duration]time.Duration{}
	for _, p := range s.pieces {
		for _, m := range p.Media {
			for _, f := range m.Frames {
				if found := mark.FindSubmatch(m.Data[0][f.Offset:][:f.Size]); found != nil && m.Rendition == rendition {
					at, _ := strconv.ParseInt(string(found[1]), 10, 64)
					times[time.Duration(at)] = cmp.Or(times[time.Duration(at)], rtptime.Duration(f.Time, int64(m.Format.Track.Rate)))
				}
			}
		}
	}
	return times
}

// wantFrames requires all frames of a period, in sync.
func (s *studio) wantFrames(from, to time.Duration) {
	s.t.Helper()
	video, audio := s.times(MainVideo), s.times(Audio)
	for at := from; at < to; at += audioInterval {
		if audio[at] == 0 || at%videoInterval == 0 && (video[at]-audio[at]).Abs() > 45*time.Millisecond {
			s.t.Fatalf("got the audio of %v at %v and its picture at %v, want both together", at, audio[at], video[at])
		}
	}
}
