package egress

import (
	"testing"
	"time"
)

func TestOvertakenPacketIsNoQueue(t *testing.T) {
	const ms = time.Millisecond
	l := &sendLog{}
	for i := range uint16(12) {
		l.sent(i, 1000, epoch)
	}
	for _, c := range []struct {
		name     string
		base     uint16
		arrivals []time.Duration
		queued   time.Duration
	}{
		{"200 ms of jitter", 0, []time.Duration{200 * ms, 0, 150 * ms, -1, 50 * ms, 100 * ms}, 0},
		{"one slow packet", 3, []time.Duration{200 * ms}, 0},
		{"five slow packets", 6, []time.Duration{200 * ms, 200 * ms, 200 * ms, 200 * ms, 200 * ms}, 100 * ms},
		{"one packet beyond the jitter", 11, []time.Duration{300 * ms}, 100 * ms},
	} {
		raw, err := pionFeedback(c.base, 0, c.arrivals).Marshal()
		if err != nil {
			t.Fatal(err)
		}
		f, err := parseTransportFeedback(raw)
		if err != nil {
			t.Fatal(err)
		}
		if r, ok := l.report(f); !ok || r.queued != c.queued {
			t.Errorf("%s: got %+v, want a queue of %v", c.name, r, c.queued)
		}
	}
}
