package relay

import (
	"bytes"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/media/packet"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

func sfuNumber(p wirePacket) sfu.Number {
	return sfu.Number{Seq: p.seq, Arrived: time.Now().Add(-p.age)}
}

func TestFrames(t *testing.T) {
	now := time.Now()
	p := &packet.Packet{
		Seq: 7<<16 | 65535, Timestamp: 1 << 31, Marker: true, Payload: []byte("payload"), Arrived: now.Add(-time.Second),
		Extensions: []packet.HeaderExtension{{Kind: packet.ExtensionAudioLevel, Value: []byte{0x7f}}},
	}
	id := uint16(9)
	b, err := appendMessage(nil, &message{Keyframe: &id})
	if err != nil {
		t.Fatal(err)
	}
	b = appendPacket(b, 3, p, true, now)
	b = appendClock(b, 4, 5, 6)
	in := newFrameReader(bytes.NewReader(b))
	if m, err := in.message(); err != nil || m.Keyframe == nil || *m.Keyframe != 9 {
		t.Errorf("message %+v, %v", m, err)
	}
	kind, body, err := in.next()
	got, ok := parsePacket(body)
	if err != nil || kind != frameCut || !ok || got.track != 3 || got.seq != p.Seq || got.age != time.Second {
		t.Errorf("packet %+v of kind %d, %t, %v", got, kind, ok, err)
	}
	want := []byte{0x90, 0xe0, 0xff, 0xff, 0x80, 0, 0, 0, 0, 0, 0, 0, 0x10, 0, 0, 1, 3, 1, 0x7f, 0}
	if !bytes.Equal(got.rtp, append(want, "payload"...)) {
		t.Errorf("RTP %x", got.rtp)
	}
	kind, body, err = in.next()
	if track, ntp, timestamp, ok := parseClock(body); err != nil || kind != frameClock || !ok || track != 4 || ntp != 5 || timestamp != 6 {
		t.Errorf("clock %d %d %d %t", track, ntp, timestamp, ok)
	}
}

func FuzzFrames(f *testing.F) {
	for _, m := range []*message{
		{Hello: &hello{Version: 1, Node: "a", Room: "room", Have: []position{{Session: "s", Track: "audio//1", Seq: 1 << 17}}}},
		{Publication: &publication{ID: 1, Name: "main", Path: []string{"a"}, Tracks: []track{{ID: 1, Kind: "video"}}}},
		{Want: &want{Track: 1, On: true}, Watching: map[string]int{"": 1}},
	} {
		b, err := appendMessage(nil, m)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b)
	}
	f.Add(appendPacket(nil, 1, &packet.Packet{Seq: 1 << 16, Payload: []byte("x")}, false, time.Now()))
	f.Add(appendClock(nil, 1, 2, 3))
	f.Add([]byte{byte(framePacket), 0xff, 0xff, 0xff})
	f.Fuzz(func(t *testing.T, b []byte) {
		in := newFrameReader(bytes.NewReader(b))
		for {
			kind, body, err := in.next()
			if err != nil {
				return
			}
			switch kind {
			case framePacket, frameCut:
				if p, ok := parsePacket(body); ok && len(p.rtp) < 12 {
					t.Errorf("%d bytes of RTP", len(p.rtp))
				}
			case frameClock:
				parseClock(body)
			case frameMessage:
				if m, err := parseMessage(body); err == nil {
					if _, err := appendMessage(nil, m); err != nil {
						t.Errorf("cannot encode a parsed message: %v", err)
					}
				}
			default:
			}
		}
	})
}
