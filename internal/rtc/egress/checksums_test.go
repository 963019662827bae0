package egress

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

func TestChecksumLogGrowsWithThePacketRate(t *testing.T) {
	for rate, size := range map[uint64]int{50: minChecksums, 200: 1024, 5000: maxChecksums} {
		var log checksumLog
		src, total := newTrack(90000), 10*rate
		newPacket := func(index uint64) *packet.Packet { return src.packet(base+index, 0, "payload") }
		sent := make([]*packet.Packet, total)
		for index := range total {
			sent[index] = newPacket(index)
			log.record(sent[index], 0, index, time.Duration(index)*time.Second/time.Duration(rate))
			if oldest := index + 1 - min(index+1, uint64(size)); !log.match(sent[oldest], 0, oldest) {
				t.Fatalf("%d packets a second: packet %d is forgotten after packet %d", rate, oldest, index)
			}
		}
		if len(log.entries) != size || log.match(sent[0], 0, 0) {
			t.Errorf("%d packets a second: got %d entries, want %d without the first packet", rate, len(log.entries), size)
		}
	}
}
