package egress

import (
	"encoding/hex"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

func TestPlayoutDelay(t *testing.T) {
	for name, tc := range map[string]struct {
		id     uint8
		limits []time.Duration
		want   string
	}{
		"the source's":   {5, nil, "001002"},
		"zero":           {5, []time.Duration{0, 0}, "000000"},
		"a range":        {14, []time.Duration{409 * time.Millisecond, 10 * time.Second}, "0283e8"},
		"out of range":   {5, []time.Duration{-time.Second, time.Hour}, "000fff"},
		"reversed":       {5, []time.Duration{time.Second, 0}, "064064"},
		"not negotiated": {0, []time.Duration{0, 0}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			_, v, client := start(t, gcm, []StreamConfig{{Kind: "video", SSRC: videoSSRC, RTXSSRC: videoRTX, Extensions: map[packet.ExtensionKind]uint8{packet.ExtensionPlayoutDelay: tc.id}}})
			s, src := v.Stream("video"), newTrack(90000)
			if tc.limits != nil {
				s.SetPlayoutDelay(tc.limits[0], tc.limits[1])
			}
			receive := func(ssrc uint32) (seq uint16) {
				t.Helper()
				got := client.takeRTP(ssrc)
				if len(got) != 1 {
					t.Fatalf("got %d packets, want 1", len(got))
				}
				if h := got[0].Header; hex.EncodeToString(h.GetExtension(tc.id)) != tc.want || len(h.Extensions) != len(tc.want)/6 {
					t.Errorf("got the extensions %v, want only %q", h.Extensions, tc.want)
				}
				return got[0].SequenceNumber
			}
			p := src.key(base, 0, "key")
			p.Extensions = []packet.HeaderExtension{{Kind: packet.ExtensionPlayoutDelay, Value: []byte{0, 0x10, 2}}}
			s.Join(src, videoFormat, []*packet.Packet{p})
			seq := receive(videoSSRC)
			s.SetPlayoutDelay(time.Minute, time.Minute) // too late
			client.nack(v, videoSSRC, seq)
			receive(videoRTX)
		})
	}
}

func TestAdaptiveBuffer(t *testing.T) {
	const ms = time.Millisecond
	a, now := &adaptiveBuffer{id: playoutID}, time.Now()
	for _, step := range []struct {
		name           string
		lateness       time.Duration
		every, seconds int // one packet is late in every so many seconds
		low, high      time.Duration
	}{
		{"a clean link", 0, 1000, 30, 0, 0},
		{"quick repairs", 40 * ms, 1, 30, 0, 0},
		{"outages", 2 * time.Second, 1, 30, 0, 0},
		{"rare repairs", 250 * ms, 10, 60, 0, 0},
		{"frequent slow repairs", 250 * ms, 1, 5, firstBuffer, firstBuffer + 5*bufferStep},
		{"more of them", 250 * ms, 1, 40, 250 * ms, 280 * ms},
		{"a short pause", 0, 1000, 15, 250 * ms, 280 * ms},
		{"the slowest repairs", maxBuffer, 1, 60, maxBuffer, maxBuffer},
		{"a clean link again", 0, 1000, 110, playoutUnit, playoutUnit},
	} {
		for second := range step.seconds {
			now = now.Add(time.Second)
			if second%step.every == step.every-1 {
				a.observe(step.lateness, now)
			}
			a.adjust(now)
		}
		if sent := time.Duration(a.element>>12&maxPlayoutUnits) * playoutUnit; sent < step.low || sent > step.high {
			t.Errorf("after %s: got a least delay of %v, want %v to %v", step.name, sent, step.low, step.high)
		}
	}
}
