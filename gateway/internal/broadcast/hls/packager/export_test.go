//go:build e2e && long && linux

package packager

import (
	"errors"
	"log/slog"
	"net/http"
	"path"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/internal/test/hlstest"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// Show is a real-time room for the browser tests, which are in another package because
// gatewaytest imports this one.
type Show struct {
	*studio
	serving atomic.Pointer[Packager]
	paused  atomic.Bool
	served  hlstest.Checker
}

// StartShow publishes a tone and video in a codec as "main", and for H264 also video with
// B-frames as "guest".
func StartShow(t *testing.T, codec string) *Show {
	t.Helper()
	tone, video, guest := recordingtest.Tone(t), recordingtest.Video(t, codec, recordingtest.Small), bFrameClip(t, 0, 0)
	s := &Show{studio: newStudio(t)}
	s.cfg.AAC = playout.NewAACPool(ffmpeg.New(recordingtest.Program(t), slog.New(slog.DiscardHandler)), slog.New(slog.DiscardHandler))
	p, paused := s.publish("main", true), false
	p.play(&recordingtest.Sender{Clip: tone})
	p.play(&recordingtest.Sender{Clip: video, Edit: func(_ time.Duration, f *recordingtest.Frame) {
		if f.N == 3 { // so that the clip continues where it stopped
			paused = s.paused.Load()
		}
		if paused {
			f.Data = nil
		}
	}})
	if codec == "H264" {
		s.publish("guest", true).send(&stream{frames: guest})
	}
	testwait.Eventually(t, "a program", func() bool { info, _ := s.rooms.Info(testRoom); return info.Program != "" })
	s.start()
	s.serving.Store(s.packager)
	return s
}

func (s *Show) Pause(paused bool) { s.paused.Store(paused) }
func (s *Show) Mute(muted bool)   { s.mute(sfu.Muted{Video: muted}) }

func (s *Show) Switch(publication string) {
	if _, err := s.rooms.Update(testRoom, sfu.Settings{Program: publication, ProgramAudio: "main"}); err != nil {
		s.t.Fatal(err)
	}
}

func (s *Show) HandOver() {
	s.cfg.Resume = s.packager.Handover()
	s.launch()
	s.serving.Store(s.packager)
}

func (s *Show) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	directive := func(name string) int {
		if n, err := strconv.Atoi(r.FormValue(name)); err == nil {
			return n
		}
		return -1
	}
	for {
		var b []byte
		var err error
		switch p, name := s.serving.Load(), path.Base(r.URL.Path); {
		case name == "index.m3u8":
			b, err = p.Multivariant(r.Context())
		case path.Ext(name) == playlistSuffix:
			b, err = p.Playlist(r.Context(), name, directive("_HLS_msn"), directive("_HLS_part"))
		default:
			b, err = p.Object(r.Context(), name)
		}
		if errors.Is(err, ErrClosed) && r.Context().Err() == nil && s.t.Context().Err() == nil {
			time.Sleep(10 * time.Millisecond) // a handover is in progress
			continue
		}
		if err != nil {
			w.WriteHeader(http.StatusNotFound)
		} else if path.Ext(r.URL.Path) == playlistSuffix {
			if err := s.served.Check(r.URL.Path, b); err != nil {
				s.t.Error(err)
			}
		}
		w.Write(b)
		return
	}
}
