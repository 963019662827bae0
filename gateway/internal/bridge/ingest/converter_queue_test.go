package ingest

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"log/slog"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/rtc/frameio"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// A burst arrives before ffmpeg reads anything.
func TestConverterKeepsABurstOrReportsItsLoss(t *testing.T) {
	capability, _ := frameio.Capability(frames.Opus)
	source := frameio.NewSource(capability, nil, nil)
	defer source.Close()
	c := &converter{in: make(chan bridge.Frame, converterQueue), dropped: source.MarkLoss}
	var last uint16
	// missingAfter queues AAC at 48 kHz, and returns how many packets precede the next one unseen.
	missingAfter := func(audio time.Duration) (missing uint16) {
		for range audio * 48000 / 1024 / time.Second {
			c.write(bridge.Frame{})
		}
		packet := make([]byte, 1500)
		if err := source.WriteFrame(0, []byte{0xfc}); err != nil {
			t.Fatal(err)
		}
		if _, err := source.Read(packet); err != nil {
			t.Fatal(err)
		}
		sequence := binary.BigEndian.Uint16(packet[2:])
		missing, last = sequence-last-1, sequence
		return missing
	}
	if got := missingAfter(maxLead[bridge.RTSP]); got != 0 {
		t.Errorf("the longest burst of a source: got %d lost packets, want none", got)
	}
	if got := missingAfter(time.Minute); got != 1 {
		t.Errorf("a longer burst: got %d lost packets, want 1", got)
	}
	if got := missingAfter(0); got != 0 {
		t.Errorf("after the loss: got %d lost packets, want none", got)
	}
}

// A stream that ends right after a burst waits for this condition; see publisher.finish.
func TestConverterIsBehindUntilABurstIsConverted(t *testing.T) {
	const burst, frameDuration = 4 * time.Second, 1024 * time.Second / 48000
	log := slog.New(slog.DiscardHandler)
	var packets atomic.Int64
	c := &converter{
		tool: ffmpeg.New(recordingtest.Program(t), log), bitrate: 128_000, log: log, in: make(chan bridge.Frame, converterQueue),
		emit: func(time.Duration, []byte) { packets.Add(1) },
	}
	format := &bridge.Format{Codec: bridge.AAC, Rate: 48000, Channels: 2, Config: []byte{0x11, 0x90}}
	silence := []byte{0x21, 0x10, 0x04, 0x60, 0x8c, 0x1c}
	for at := time.Duration(0); at < burst; at += frameDuration {
		c.write(bridge.Frame{Format: format, PTS: origin + at, DTS: origin + at, Data: silence})
		if got, want := c.isBehind(), at > converterDelay; got != want {
			t.Fatalf("with %v of audio queued: got behind = %t, want %t", at, got, want)
		}
	}
	var running sync.WaitGroup
	running.Go(func() { c.run(t.Context()) })
	t.Cleanup(running.Wait)
	testwait.Eventually(t, "the converter has caught up", func() bool { return !c.isBehind() })
	if got, want := time.Duration(packets.Load())*opusDuration, burst-converterDelay-frameDuration; got < want {
		t.Errorf("got %v of audio, want at least %v", got, want)
	}
}

func TestConversionKeepsShortGaps(t *testing.T) {
	const length, packetSize = 4 * time.Second, 100
	var input bytes.Buffer
	w, err := frameio.NewMatroskaWriter(&input, converterTrack(&bridge.Format{Codec: bridge.L16, Rate: 8000, Channels: 1}))
	for at := time.Duration(0); at < length && err == nil; at += opusDuration {
		if isGap := at >= time.Second && at%time.Second < minGap; !isGap {
			err = w.Write((origin + at).Milliseconds(), true, make([]byte, 320))
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), recordingtest.Program(t), strings.Fields(fmt.Sprintf(opusArgs, "pipe:0", packetSize*bitrateStep, "pipe:1"))...)
	cmd.Stdin = &input
	output, err := cmd.Output()
	if got := time.Duration(len(output)/packetSize) * opusDuration; err != nil || (got-length).Abs() > opusDuration {
		t.Errorf("got %v of Opus and the error %v, want %v", got, err, length)
	}
}
