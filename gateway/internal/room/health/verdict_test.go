package health

import (
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

func liveRoom(publisherID string, delivery sfu.Trouble) sfu.RoomInfo {
	return sfu.RoomInfo{Live: true, Publications: []sfu.PublicationInfo{{Live: true, Session: publisherID, Delivery: delivery}}}
}

func withPublisher(id, protocol string, cause diagnosis.Cause) total {
	return total{Publishers: map[string]publisher{id: {Protocol: protocol, Cause: cause}}}
}

func TestPoorLinkOfAnEncoder(t *testing.T) {
	for _, tc := range []struct {
		protocol                 string
		delivery                 sfu.Trouble
		isRepaired, namesLatency bool
	}{
		{"whip", "", true, false},
		{"whip", sfu.Lossy, false, false},
		{"srt", "", true, true},
		{"srt", sfu.Lossy, false, true},
	} {
		got := judge(liveRoom("a", tc.delivery), withPublisher("a", tc.protocol, diagnosis.CausePoorLink))
		if got.Verdict != Encoder || got.Repaired != tc.isRepaired || strings.Contains(got.Remedy, "latency") != tc.namesLatency {
			t.Errorf("got %+v for %+v", got, tc)
		}
	}
}

func TestVerdictIsHeldOnlyForItsPublisher(t *testing.T) {
	for next, want := range map[string]Verdict{"a": Encoder, "b": Good} {
		h, now := &history{}, time.Now()
		h.add(liveRoom("a", ""), now)
		h.record(judge(liveRoom("a", ""), withPublisher("a", "rtmp", diagnosis.CauseGaps)))
		h.add(liveRoom(next, ""), now.Add(sampleInterval))
		if got := h.record(judge(liveRoom(next, ""), withPublisher(next, "rtmp", ""))); got.Verdict != want {
			t.Errorf("publisher %s after a: got %s, want %s", next, got.Verdict, want)
		}
	}
}
