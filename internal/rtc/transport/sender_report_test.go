package transport

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"
)

func TestReportBeforeFirstPacket(t *testing.T) {
	for name, c := range map[string]struct {
		ssrc, timestamp uint32
		age             time.Duration
		want            bool
	}{
		"recent":        {ssrc: 1, timestamp: 1<<32 - 900, age: 10 * time.Millisecond, want: true},
		"lookahead":     {ssrc: 1, timestamp: 3 * 90000, want: true},
		"old":           {ssrc: 1, age: 2 * maxReportLead},
		"another clock": {ssrc: 1, timestamp: 1 << 30},
		"another SSRC":  {ssrc: 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			in, r := videoInbound(inboundLayer{ssrc: 1})
			report, _ := rtcp.SenderReport{SSRC: c.ssrc, NTPTime: 1 << 32, RTPTime: c.timestamp}.Marshal()
			arrived := time.Now()
			in.handleRTCP(report, arrived)
			time.Sleep(c.age)
			in.receive(packetOf(t, rtp.Header{PayloadType: 96, SSRC: 1}, "first"), time.Now())
			if got := r.tracks[0].reception.reportAt.Equal(arrived); got != c.want {
				t.Errorf("%s: got a delivery of %v, want %v", name, got, c.want)
			}
		})
	}
}
