package thumbnail

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/encoder"
	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
	"github.com/sluicemedia/sluice/internal/rtc/frameio"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/internal/test/testlog"
)

// VP8 frames with valid headers only.
var (
	key720p = []byte{0, 0, 0, 0x9d, 1, 0x2a, 0x00, 0x05, 0xd0, 0x02}
	key90p  = []byte{0, 0, 0, 0x9d, 1, 0x2a, 160, 0, 90, 0}
	delta   = []byte{1, 0, 0}
)

func newService(t *testing.T, path string, maxPixels int) *Service {
	t.Helper()
	log := slog.New(slog.NewTextHandler(testlog.Output(t), &slog.HandlerOptions{Level: slog.LevelWarn}))
	tool := ffmpeg.New(path, log)
	decoder, err := encoder.New(tool, encoder.Config{MaxPixels: maxPixels})
	if err != nil {
		t.Fatal(err)
	}
	rooms := sfu.NewRooms(sfu.Config{}, log)
	t.Cleanup(rooms.Close)
	return New(rooms, tool, decoder, nil, log)
}

type publisher struct {
	*frameio.Source
	t        *testing.T
	track    *sfu.Track
	stamp    uint32
	requests atomic.Int32 // for keyframes
}

// publish starts a publication in the room "room".
func publish(t *testing.T, s *Service, name, mimeType string) *publisher {
	t.Helper()
	p := &publisher{t: t}
	p.Source = frameio.NewSource(webrtc.RTPCodecCapability{MimeType: mimeType, ClockRate: 90000}, nil, func() { p.requests.Add(1) })
	t.Cleanup(p.Close)
	claim, err := s.rooms.Publish("room", name, sfu.ClaimConfig{Session: name})
	if err != nil {
		t.Fatal(err)
	}
	p.track, err = claim.AddTrack(p.TrackConfig(), p.Source)
	if err = errors.Join(err, claim.Start()); err != nil {
		t.Fatal(err)
	}
	return p
}

func (p *publisher) send(frames ...[]byte) {
	p.t.Helper()
	for _, data := range frames {
		p.stamp += 3000
		if err := p.WriteFrame(p.stamp, data); err != nil {
			p.t.Error(err)
		}
	}
}

func TestGetExplainsAMissingPicture(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService(t, os.Args[0], 640*360) // a program that exists; no case gets as far as running it
		publish(t, s, "radio", webrtc.MimeTypeOpus).send([]byte{0xf8})
		publish(t, s, "muted", webrtc.MimeTypeVP8).send(key90p, delta)
		publish(t, s, "large", webrtc.MimeTypeVP8).send(key720p, delta)
		publish(t, s, "late", webrtc.MimeTypeVP8).send(delta, delta)
		publish(t, s, "silent", webrtc.MimeTypeVP8)
		synctest.Wait()
		if _, err := s.rooms.Mute("room", "muted", sfu.Muted{Video: true}); err != nil {
			t.Fatal(err)
		}
		for name, want := range map[string]string{
			"radio":  "thumbnail-unavailable: The publisher sends no video",
			"muted":  "thumbnail-unavailable: The video is muted",
			"large":  "thumbnail-unavailable: The video is larger",
			"late":   "thumbnail-unavailable: The publisher has not sent a keyframe",
			"silent": sfu.ErrPublicationNotFound.Error(),
		} {
			if jpeg, err := s.Get(t.Context(), "room", name); jpeg != nil || !strings.HasPrefix(fmt.Sprint(err), want) {
				t.Errorf("%s: got %v, want %s", name, err, want)
			}
		}
		if _, err := s.Get(t.Context(), "other", "main"); !errors.Is(err, sfu.ErrRoomNotFound) {
			t.Errorf("got %v, want ErrRoomNotFound", err)
		}
		s.ffmpeg = ffmpeg.New(ffmpeg.Off, nil)
		time.Sleep(reuseTime)
		if _, err := s.Get(t.Context(), "room", "late"); !strings.HasPrefix(fmt.Sprint(err), "transcoder-unavailable: ffmpeg is not") {
			t.Errorf("without ffmpeg: got %v", err)
		}
	})
}

func TestCaptureAsksForAKeyframeOnlyWhenStale(t *testing.T) {
	for name, c := range map[string]struct {
		key            []byte
		frames         int
		answers        bool
		want, requests int
	}{
		"small and old":       {key90p, 300, true, 301, 0},
		"large and recent":    {key720p, 90, true, 31, 0},
		"large and old":       {key720p, 150, true, 1, 1},
		"old, without answer": {key720p, 150, false, 31, 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := publish(t, newService(t, ffmpeg.Off, 0), "main", webrtc.MimeTypeVP8)
				p.send(c.key)
				for range c.frames {
					time.Sleep(time.Second / 30)
					p.send(delta)
				}
				synctest.Wait()
				if c.answers {
					defer time.AfterFunc(100*time.Millisecond, func() { p.send(c.key) }).Stop()
				}
				got, err := capture(t.Context(), p.track, nil)
				if err != nil {
					t.Fatal(err)
				}
				if len(got.frames) != c.want || int(p.requests.Load()) != c.requests {
					t.Errorf("got %d frames and %d requests, want %d and %d", len(got.frames), p.requests.Load(), c.want, c.requests)
				}
			})
		})
	}
}

func TestEntriesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService(t, ffmpeg.Off, 0)
		for n := range maxEntries + 1 {
			if got, want := s.entry(key{room: fmt.Sprint(n)}) != nil, n < maxEntries; got != want {
				t.Fatalf("entry %d: got %v, want %v", n, got, want)
			}
		}
		time.Sleep(keepTime + time.Second)
		if s.entry(key{}) == nil || len(s.entries) != 1 {
			t.Errorf("got %d entries, want only the new one", len(s.entries))
		}
	})
}
