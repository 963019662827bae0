package rtsp

import (
	"testing"
	"time"

	"github.com/pion/rtp"
)

func TestLossesOverTCP(t *testing.T) {
	// Each frame has three packets. A dot is one that arrives, and x one that the server drops. In
	// the result, ! is a packet after a loss. The depacketizer notices a frame without its start.
	for sent, want := range map[string]string{
		"......xxx...xxx...xxx...": "......!..!..!..",
		"......x...x....xxx...":    ".........!...!..",
	} {
		var s sequencer
		var got string
		var last uint16
		for i, fate := range sent {
			if fate == 'x' {
				continue
			}
			header := rtp.Header{SequenceNumber: uint16(i), Timestamp: uint32(i / 3 * 3600), Marker: i%3 == 2}
			s.push(&rtp.Packet{Header: header}, time.Time{}, func(p *rtp.Packet) {
				got += map[uint16]string{1: ".", 2: "!"}[p.SequenceNumber-last]
				last = p.SequenceNumber
			})
		}
		if got != want {
			t.Errorf("%s: got %s, want %s", sent, got, want)
		}
	}
}

func TestNewSourceRestartsTheNumbers(t *testing.T) {
	s, passed := sequencer{lossy: true}, 0
	for _, h := range []rtp.Header{{SSRC: 1, SequenceNumber: 300}, {SSRC: 2, SequenceNumber: 100}, {SSRC: 2, SequenceNumber: 101}} {
		s.push(&rtp.Packet{Header: h}, time.Time{}, func(*rtp.Packet) { passed++ })
	}
	if passed != 3 {
		t.Errorf("got %d packets, want 3", passed)
	}
}
