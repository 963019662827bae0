package restream

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
)

// The test is not parallel, because a script cannot run while another test's fork has it open for writing.
func TestProbesFFmpegBeforeThePublisherComes(t *testing.T) {
	s, program := newStudio(t), filepath.Join(t.TempDir(), "ffmpeg")
	s.must(os.WriteFile(program, []byte("#!/bin/sh\n: >\"$0.ran\"\n"), 0o700))
	s.pusher.cfg.AAC = playout.NewAACPool(ffmpeg.New(program, nil), slog.New(slog.DiscardHandler))
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	err := s.pusher.AwaitPublisher(ctx, testRoom, "", &s.handover, func(state, _ string) {
		if _, err := os.Stat(program + ".ran"); err != nil {
			t.Errorf("the destination is %s, and ffmpeg has not run: %v", state, err)
		}
		cancel()
	})
	if !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want %v", err, context.Canceled)
	}
}
