package egress

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pion/rtcp"
)

// A packet that is NACKed repeatedly is counted once, by size.
func TestStuckPackets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, v, client := start(t, gcm, defaultStreams())
		src := newTrack(90000)
		s := v.Stream("video")
		s.Bind(src, videoFormat, nil)
		for i, size := range []int{1100, 100, 1100} {
			p := src.packet(base+uint64(i), 0, strings.Repeat("x", size))
			p.Key = i == 0
			s.Write(p)
		}
		synctest.Wait()
		first := client.takeRTP(videoSSRC)[0].SequenceNumber
		for range 5 {
			client.nack(v, videoSSRC, first, first+1)
			time.Sleep(100 * time.Millisecond)
		}
		client.nack(v, videoSSRC, first+2)
		if got, want := v.Stats().Arrival, (Arrival{Large: 2, Small: 1, StuckLarge: 1, StuckSmall: 1}); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	})
}

// A report counts as progress if its highest sequence number is new.
func TestReportProgress(t *testing.T) {
	v, client, _, first := startPlaying(t, videoFormat, 4)
	for i, tt := range []struct {
		highest  uint32
		progress uint64
	}{{0, 0}, {uint32(first), 1}, {uint32(first), 1}, {uint32(first) + 3, 2}} {
		report := &rtcp.ReceiverReport{SSRC: 1, Reports: []rtcp.ReceptionReport{{SSRC: videoSSRC, LastSequenceNumber: tt.highest}}}
		if err := v.HandleRTCP(client.encrypt(report)); err != nil {
			t.Fatal(err)
		}
		if got := v.Stats().Arrival; got.Reports != uint64(i+1) || got.Progress != tt.progress {
			t.Errorf("report %d: got %+v, want progress %d", i+1, got, tt.progress)
		}
	}
}
