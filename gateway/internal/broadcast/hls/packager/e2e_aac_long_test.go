//go:build e2e && long && linux

package packager

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
	"github.com/sluicemedia/sluice/internal/base/aac"
	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/test/testlog"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// These tests need an ffmpeg that keeps up with real time: late audio is replaced by silence.

// await waits on the real clock until a rendition's history meets a condition.
func (s *studio) await(what, rendition string, ok func(*history) bool) {
	s.t.Helper()
	testwait.Eventually(s.t, what, func() bool {
		s.observe()
		return ok(s.of(rendition))
	})
}

// audible counts the parts that have more than silence.
func audible(parts []seenPart) (n int) {
	for _, p := range parts {
		if slices.ContainsFunc(p.samples, func(s seenSample) bool { return len(s.data) > 100 }) {
			n++
		}
	}
	return n
}

// TestE2EAAC measures lip sync through the encoder, across a pause of the audio as in DTX.
func TestE2EAAC(t *testing.T) {
	t.Parallel()
	video := recordingtest.Video(t, "H264", recordingtest.Small)
	for i, codec := range []string{"opus", "PCMU", "G722", "PCMA"} {
		for j, path := range ffmpegs(t, i+1) {
			t.Run(fmt.Sprint(codec, j), func(t *testing.T) {
				t.Parallel()
				audio := recordingtest.Audio(t, codec)
				s := newStudio(t)
				s.cfg.Log = slog.New(slog.NewTextHandler(testlog.Output(t), nil))
				tool := ffmpeg.New(path, s.cfg.Log)
				s.cfg.AAC = playout.NewAACPool(tool, s.cfg.Log)
				p := s.publish("main", true)
				p.play(&recordingtest.Sender{Clip: video})
				p.play(&recordingtest.Sender{Clip: audio, Late: 100 * time.Millisecond, Edit: func(at time.Duration, f *recordingtest.Frame) {
					if at/time.Second%3 == 1 {
						f.Data = nil
					}
				}})
				testwait.Eventually(t, "a program", func() bool { info, _ := s.rooms.Info(testRoom); return info.Program != "" })
				if got := s.start().Variants[0].Codecs; !slices.Contains(got, "mp4a.40.2") {
					t.Errorf("got the codecs %v, want AAC", got)
				}
				s.await("some beeps", "audio", func(h *history) bool { return h.duration() > 5*time.Second && audible(h.parts) >= 4 })
				index := s.save(t.TempDir())
				if n := tool.Running(); n != 0 {
					t.Errorf("got %d children after the end", n)
				}
				if _, n := decode(t, path, index); n < 5*audioRate/aac.FrameLength {
					t.Errorf("got %d audio frames, want those of 5 s", n)
				}
				offsets := recordingtest.Offsets(t, index)
				t.Log("from flash to beep:", offsets)
				if median := offsets[len(offsets)/2]; median.Abs() > 45*time.Millisecond {
					t.Errorf("the audio is %v late", median)
				}
			})
		}
	}
}

// TestE2EAACEncoderFails kills and stops ffmpeg.
func TestE2EAACEncoderFails(t *testing.T) {
	t.Parallel()
	tone := recordingtest.Tone(t)
	for i, signal := range []syscall.Signal{syscall.SIGKILL, syscall.SIGSTOP} {
		t.Run(signal.String(), func(t *testing.T) {
			t.Parallel()
			wrapper := filepath.Join(t.TempDir(), "ffmpeg")
			script := fmt.Sprintf("#!/bin/sh\necho $$ >'%s.pid'\nexec %s \"$@\"\n", wrapper, ffmpegs(t, i)[0])
			syscall.ForkLock.RLock() // a child that inherited the open file would make it busy
			err := os.WriteFile(wrapper, []byte(script), 0o700)
			syscall.ForkLock.RUnlock()
			if err != nil {
				t.Fatal(err)
			}
			s := newStudio(t)
			s.cfg.Log = slog.New(slog.NewTextHandler(testlog.Output(t), nil))
			s.cfg.AAC = playout.NewAACPool(ffmpeg.New(wrapper, s.cfg.Log), s.cfg.Log)
			s.publish("main", false).play(&recordingtest.Sender{Clip: tone})
			testwait.Eventually(t, "a program", func() bool { info, _ := s.rooms.Info(testRoom); return info.Program != "" })
			checkVariants(t, s.start(), "audio  mp4a.40.2")
			s.await("the tone", "audio", func(h *history) bool { return audible(h.parts) > 0 })

			text, _ := os.ReadFile(wrapper + ".pid")
			pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
			if err != nil || syscall.Kill(pid, signal) != nil {
				t.Fatalf("no process %q", text)
			}
			parts := len(s.of("audio").parts)
			s.await("silence", "audio", func(h *history) bool {
				return slices.ContainsFunc(h.parts[parts:], func(p seenPart) bool {
					parts++
					return bytes.Equal(p.samples[0].data, silentFrame(frames.AAC).Data)
				})
			})
			s.await("the tone's return", "audio", func(h *history) bool { return audible(h.parts[parts:]) > 0 })
			if err := syscall.Kill(pid, 0); !errors.Is(err, syscall.ESRCH) || s.of("audio").discontinuities() != 0 {
				t.Errorf("got %v for the old process, want it gone, and no discontinuity", err)
			}
		})
	}
}
