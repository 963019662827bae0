package egress

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pion/rtcp"
)

// What is asked for again and again is counted by its size, once for each packet.
func TestStuckPackets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, v, far := start(t, gcm, defaultStreams())
		src := newTrack(90000)
		s := v.Stream("video")
		s.Bind(src, videoFormat, nil)
		for i, size := range []int{1100, 100, 1100} {
			p := src.packet(base+uint64(i), 0, strings.Repeat("x", size))
			p.Key = i == 0
			s.Write(p)
		}
		synctest.Wait()
		first := far.takeRTP(videoSSRC)[0].SequenceNumber
		for range 5 {
			far.nack(v, videoSSRC, first, first+1)
			time.Sleep(100 * time.Millisecond)
		}
		far.nack(v, videoSSRC, first+2)
		if got, want := v.Stats().Arrival, (Arrival{Large: 2, Small: 1, StuckLarge: 1, StuckSmall: 1}); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	})
}

// A report tells of progress when it knows of newer packets than the last one.
func TestProgressOfReports(t *testing.T) {
	v, far, _, first := playing(t, videoFormat, 4)
	for i, tt := range []struct {
		highest  uint32
		progress uint64
	}{{0, 0}, {uint32(first), 1}, {uint32(first), 1}, {uint32(first) + 3, 2}} {
		report := &rtcp.ReceiverReport{SSRC: 1, Reports: []rtcp.ReceptionReport{{SSRC: videoSSRC, LastSequenceNumber: tt.highest}}}
		if err := v.HandleRTCP(far.encrypt(report)); err != nil {
			t.Fatal(err)
		}
		if got := v.Stats().Arrival; got.Reports != uint64(i+1) || got.Progress != tt.progress {
			t.Errorf("report %d: got %+v, want progress %d", i+1, got, tt.progress)
		}
	}
}
