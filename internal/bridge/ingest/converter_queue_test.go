package ingest

import (
	"encoding/binary"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/bridge"
	"github.com/sluicemedia/sluice/internal/broadcast/frameio"
	"github.com/sluicemedia/sluice/recording/frames"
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
