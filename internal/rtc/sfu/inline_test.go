package sfu

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/media/bitstream"
	"github.com/sluicemedia/sluice/internal/media/packet"
)

// TryReceive forwards a packet without the room's lock, or declines it without effect.
func TestTryReceive(t *testing.T) {
	for name, c := range map[string]struct {
		prepare func(*testing.T, *Track)
		want    bool
	}{
		"live":      {func(*testing.T, *Track) {}, true},
		"not live":  {func(_ *testing.T, track *Track) { track.claim.state.Store(int32(claimStarted)) }, false},
		"B-frames":  {func(_ *testing.T, track *Track) { track.diagnostics.reordered.count.Store(recurrenceThreshold) }, false},
		"reformat":  {func(_ *testing.T, track *Track) { track.needsReformat = true }, false},
		"first SPS": {func(_ *testing.T, track *Track) { track.codec = bitstream.H264 }, false},
		"jump":      {func(_ *testing.T, track *Track) { track.receive(datagram(30000, 0, vp8Key), time.Now()) }, false},
		"locked":    {func(t *testing.T, track *Track) { t.Helper(); track.mu.Lock(); t.Cleanup(track.mu.Unlock) }, false},
		"many viewers": {func(_ *testing.T, track *Track) {
			for range maxInlineOutputs + 1 {
				track.attach(&discard{}, packet.Format{}, nil, false)
			}
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			track, claim := newDirectTrack(t)
			track.receive(datagram(1, 0, vp8Key), time.Now())
			c.prepare(t, track)
			claim.room.mu.Lock()
			got := track.TryReceive(datagram(2, 3000, vp8Delta), time.Now())
			claim.room.mu.Unlock()
			if stored := track.recv.stats(time.Now()).Packets == 2; got != c.want || stored != c.want {
				t.Errorf("got %v with the packet stored = %v, want %v", got, stored, c.want)
			}
		})
	}
}
