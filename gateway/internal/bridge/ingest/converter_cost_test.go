//go:build e2e && long && bench && linux

package ingest

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/bluenviron/mediacommon/v2/pkg/codecs/mpeg4audio"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
	"github.com/sluicemedia/sluice/internal/test/realtime"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

func childrenCPU() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_CHILDREN, &usage)
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// TestE2EConverterCost converts stereo noise in real time. The CPU time includes ffmpeg's start.
func TestE2EConverterCost(t *testing.T) {
	file := filepath.Join(t.TempDir(), "noise.aac")
	recordingtest.FFmpeg(t, append(strings.Fields("-v error -f lavfi -i anoisesrc=c=pink:seed=1 -t 40 -ac 2 -b:a 160k"), file)...)
	var input mpeg4audio.ADTSPackets
	data, err := os.ReadFile(file)
	if err == nil {
		err = input.Unmarshal(data)
	}
	if err != nil {
		t.Fatal(err)
	}
	log := slog.New(slog.DiscardHandler)
	var delays []time.Duration
	began, before := time.Now(), childrenCPU()
	c := &converter{
		tool: ffmpeg.New(recordingtest.Program(t), log), bitrate: 128_000, log: log, in: make(chan bridge.Frame, converterQueue),
		dropped: func() { t.Error("a frame was dropped") },
		emit:    func(pts time.Duration, _ []byte) { delays = append(delays, time.Since(began)-pts) },
	}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { c.run(ctx) })
	format := &bridge.Format{Codec: bridge.AAC, Rate: 48000, Channels: 2, Config: []byte{0x11, 0x90}}
	for i, packet := range input {
		at := time.Duration(i) * 1024 * time.Second / 48000
		time.Sleep(time.Until(began.Add(at)))
		c.write(bridge.Frame{Format: format, PTS: at, DTS: at, Data: packet.AU})
	}
	cancel()
	running.Wait()
	if len(delays) < len(input) {
		t.Fatalf("got %d packets for %d frames", len(delays), len(input))
	}
	slices.Sort(delays)
	delay, percent := delays[len(delays)/2], 100*float64(childrenCPU()-before)/float64(time.Since(began))
	realtime.AtMost(t, "median delay from AAC to Opus", delay, 60*time.Millisecond)
	realtime.AtMost(t, "percent of a core for ffmpeg", percent, 3)
}
