package bench

import (
	"testing"
	"time"

	"github.com/pion/rtcp"
)

func TestLossyLink(t *testing.T) {
	if newLossyLink(0, 1).loses() {
		t.Error("got a lost packet without loss")
	}
	link, lost := newLossyLink(3, 1), 0
	for range 10_000 {
		if link.loses() {
			lost++
		}
	}
	if lost < 250 || lost > 350 {
		t.Errorf("got %d of 10000 packets lost, want about 3 %%", lost)
	}

	link.lastReport, link.lastReportAt = 77, time.Now()
	var early, late rtcp.ReceptionReport
	link.reportRoundTrip(&early, link.lastReportAt.Add(lossyRoundTrip/2))
	link.reportRoundTrip(&late, link.lastReportAt.Add(lossyRoundTrip+time.Second/2))
	if early.LastSenderReport != 0 || late.LastSenderReport != 77 || late.Delay != 1<<15 {
		t.Errorf("got %+v and %+v, want no sender report in the first, and a delay of half a second in the second", early, late)
	}
}
