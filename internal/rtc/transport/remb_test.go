package transport

import (
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
)

// rembLink is a publisher that obeys REMB, behind a link with a queue of 200 ms.
type rembLink struct {
	in       *inbound
	schedule feedbackSchedule
	random   *rand.Rand

	capacity, loss, limit float64 // limit is the most that the publisher has to send
	delay                 time.Duration
	estimate              float64
	now, idle, due        time.Time
	seq                   uint16
	messages              []*rtcp.ReceiverEstimatedMaximumBitrate
}

func newREMBLink(sendTime bool, feedback ...string) *rembLink {
	l := &rembLink{random: rand.New(rand.NewPCG(1, 2)), capacity: 1e7, limit: 3e6, estimate: 3e5, now: time.Now(), schedule: newFeedbackSchedule(1)}
	plain, _ := videoInbound(inboundLayer{})
	codec := &plain.sections[0].codec
	for _, f := range feedback {
		codec.RTCPFeedback = append(codec.RTCPFeedback, webrtc.RTCPFeedback{Type: f})
	}
	l.in = newInbound(l, plain.sections)
	if sendTime {
		l.in.setExtensions([][]negotiate.Extension{{{ID: 2, Kind: negotiate.ExtensionSendTime}}}, false)
	}
	l.due = l.now.Add(feedbackInterval(l.in))
	return l
}

func (l *rembLink) track(t *IncomingTrack) bool {
	t.OnPacket = func([]byte, time.Time) bool { return true }
	return true
}

func (l *rembLink) feedback(packets []rtcp.Packet) error {
	if remb, ok := packets[0].(*rtcp.ReceiverEstimatedMaximumBitrate); ok {
		l.estimate, l.messages = float64(remb.Bitrate), append(l.messages, remb)
	}
	return nil
}

// run sends for d, and returns the mean rate and the share of packets that overflowed the queue.
func (l *rembLink) run(d time.Duration) (rate, overflow float64) {
	packet := make([]byte, 1000)
	var sent, dropped float64
	for end := l.now.Add(d); l.now.Before(end); l.now = l.now.Add(time.Duration(8e12 / min(l.estimate, l.limit))) {
		sent++
		l.seq++
		if l.idle.Before(l.now) {
			l.idle = l.now
		}
		if l.idle.Sub(l.now) > 200*time.Millisecond {
			dropped++
			continue
		}
		l.idle = l.idle.Add(time.Duration(8e12 / l.capacity))
		if l.random.Float64() < l.loss {
			continue
		}
		arrived := l.idle.Add(l.delay + time.Duration(l.random.IntN(5e6)))
		if arrived.After(l.due) {
			l.schedule.send(l.in, arrived)
			l.due = arrived.Add(feedbackInterval(l.in))
		}
		h, at := rtp.Header{Version: 2, PayloadType: 96, SSRC: 7, SequenceNumber: l.seq}, l.now.UnixMicro()%64e6<<18/1e6
		_ = h.SetExtension(2, []byte{byte(at >> 16), byte(at >> 8), byte(at)})
		l.in.handleRTP(packet, &h, 20, arrived)
	}
	return sent * 8000 / d.Seconds(), dropped / sent
}

func TestREMBFollowsTheLink(t *testing.T) {
	for _, c := range []struct {
		sendTime bool
		react    time.Duration
		overflow float64
	}{{true, time.Second, 0}, {false, 3 * time.Second, 0.06}} {
		synctest.Test(t, func(t *testing.T) {
			l := newREMBLink(c.sendTime, "goog-remb")
			l.run(5 * time.Second)
			if l.estimate < l.limit || !slices.Equal(l.messages[0].SSRCs, []uint32{7}) {
				t.Errorf("%+v: got %.0f bit/s after the start, first %v", c, l.estimate, l.messages[0])
			}
			l.capacity = 6e5
			l.run(c.react)
			if l.estimate > l.capacity || l.estimate < l.capacity/2 {
				t.Errorf("%+v: got %.0f bit/s for a link of %.0f", c, l.estimate, l.capacity)
			}
			if rate, overflow := l.run(70 * time.Second); rate < 0.8*l.capacity || overflow > c.overflow { // abs-send-time wraps
				t.Errorf("%+v: got %.0f bit/s with an overflow of %.3f on a link of %.0f", c, rate, overflow, l.capacity)
			}
			l.capacity = 1e7
			l.run(30 * time.Second)
			if l.estimate < l.limit || l.estimate > 2.1*l.limit {
				t.Errorf("%+v: got %.0f bit/s after the link has recovered", c, l.estimate)
			}
		})
	}
}

func TestREMBNoFalseAlarm(t *testing.T) {
	for name, change := range map[string]func(*rembLink){
		"5 % loss":       func(l *rembLink) { l.loss = 0.05 },
		"a longer route": func(l *rembLink) { l.delay = 150 * time.Millisecond },
		"a static image": func(l *rembLink) { l.limit = 3e4 },
		"a pause":        func(l *rembLink) { l.now = l.now.Add(40 * time.Second) },
	} {
		synctest.Test(t, func(t *testing.T) {
			l := newREMBLink(true, "goog-remb")
			l.run(3 * time.Second)
			before := l.estimate
			change(l)
			l.run(10 * time.Second)
			if l.estimate < before {
				t.Errorf("%s: the estimate fell from %.0f to %.0f", name, before, l.estimate)
			}
		})
	}
}

func TestREMBOnlyWithoutTransportFeedback(t *testing.T) {
	for _, feedback := range [][]string{nil, {"transport-cc", "goog-remb"}} {
		l := newREMBLink(true, feedback...)
		l.run(3 * time.Second)
		if len(l.messages) > 0 || feedbackInterval(l.in) != reportInterval {
			t.Errorf("%v: got %d estimates, and an interval of %v", feedback, len(l.messages), feedbackInterval(l.in))
		}
	}
}

// An estimate would cap the video of a publisher that makes its own.
func TestREMBFollowsTheVideoSection(t *testing.T) {
	section := func(kind, feedback string) *inboundSection {
		s := &inboundSection{kind: kind}
		s.codec.RTCPFeedback = []webrtc.RTCPFeedback{{Type: feedback}}
		return s
	}
	for name, c := range map[string]struct {
		sections []*inboundSection
		want     bool
	}{
		"audio alone":           {[]*inboundSection{section("audio", "goog-remb")}, true},
		"only audio lacks TWCC": {[]*inboundSection{section("audio", "goog-remb"), section("video", "transport-cc")}, false},
		"only video lacks TWCC": {[]*inboundSection{section("video", "goog-remb"), section("audio", "transport-cc")}, true},
	} {
		if got := newInbound(&recorder{}, c.sections).remb != nil; got != c.want {
			t.Errorf("%s: REMB is %t, want %t", name, got, c.want)
		}
	}
}
