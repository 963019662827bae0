package finisher_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/recording/finisher"
	"github.com/sluicemedia/sluice/recording/spool"
)

func TestThumbnailProgramGetsNoSecrets(t *testing.T) {
	t.Setenv("SLUICE_CLUSTER_SECRET", "secret")
	dir := t.TempDir()
	program := filepath.Join(dir, "ffmpeg")
	if err := os.WriteFile(program, []byte("#!/bin/sh\nenv"), 0o700); err != nil {
		t.Fatal(err)
	}
	part := &finisher.Part{Tracks: []finisher.Track{{Kind: spool.Video}}}
	if err := finisher.Thumbnail(t.Context(), program, 0, dir, part); err != nil {
		t.Fatal(err)
	}
	env, err := os.ReadFile(filepath.Join(dir, part.Thumbnail))
	if err != nil || strings.Contains(string(env), "SLUICE_CLUSTER_SECRET") || !strings.Contains(string(env), "PATH=") {
		t.Errorf("got %v, or an environment with the secret or without PATH", err)
	}
}
