//go:build e2e && linux

package encoder

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
	"github.com/sluicemedia/sluice/internal/media/frames"
)

func TestE2ERemeasureKeepsTheBetterFigures(t *testing.T) {
	tool := ffmpeg.New("/usr/bin/ffmpeg", nil)
	l, _ := New(tool, Config{})
	busy := Speed{Encode: 1, Decode: 1e18}
	l.trials[frames.H264].result.Store(&trialResult{speed: busy, at: time.Now(), pause: time.Hour})
	l.Remeasure(t.Context(), frames.H264)
	if tool.CPU() != 0 {
		t.Error("a recent trial was repeated")
	}
	l.trials[frames.H264].result.Store(&trialResult{speed: busy, at: time.Now().Add(-firstPause), pause: firstPause})
	l.Remeasure(t.Context(), frames.H264)
	if got, err := l.Speed(t.Context(), frames.H264); err != nil || got.Encode <= busy.Encode || got.Decode != busy.Decode {
		t.Errorf("got %+v and %v after %+v", got, err, busy)
	}
	if cpu := tool.WorkCPU(); cpu != 0 {
		t.Errorf("the trial counts as %v of work", cpu)
	}
}

func TestE2EOldVersionIsNamed(t *testing.T) {
	path := filepath.Join(t.TempDir(), "ffmpeg")
	script := "#!/bin/sh\necho ffmpeg version 4.4.2-0ubuntu0.22.04.1; echo ------; echo V libx264"
	if err := os.WriteFile(path, []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	l, _ := New(ffmpeg.New(path, nil), Config{})
	if _, err := l.Speed(t.Context(), frames.H264); !errors.Is(err, ErrEncoderFailed) || !strings.Contains(err.Error(), "want 5.1") {
		t.Errorf("got %v, want the required version", err)
	}
}
