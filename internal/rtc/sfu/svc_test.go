package sfu

import (
	"encoding/binary"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/internal/media/bitstream"
	"github.com/sluicemedia/sluice/internal/media/packet"
)

// vp9Packet returns a single-packet layer frame whose content is its layer IDs.
func vp9Packet(spatial, temporal int, key, up bool) []byte {
	flags, ids := byte(0x20|0x08|0x04), byte(temporal<<5|spatial<<1) // L, B, E
	if !key {
		flags |= 0x40
	}
	if up {
		ids |= 0x10
	}
	return []byte{flags, ids, 0, 0x82, byte(spatial), byte(temporal)}
}

// A viewer of scalable VP9 gets the layers that it selects. Layers are dropped at the
// next frame. Spatial layers are added at a keyframe, and temporal ones at a switching
// point (spec row WHEP-LAY-06).
func TestSVC(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		vp9 := vp8
		vp9.MimeType = "video/VP9"
		rs := newRooms(t, Config{})
		p := &publisher{src: newSource(t)}
		var err error
		p.Claim, err = rs.Publish("r", "", ClaimConfig{})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(p.Close)
		p.track, err = p.AddTrack(TrackConfig{Kind: "video", Codec: vp9, SSRC: 7}, p.src)
		if err != nil {
			t.Fatal(err)
		}
		if err := p.Start(); err != nil {
			t.Fatal(err)
		}
		seq, timestamp := uint16(0), uint32(0)
		sendFrame := func(temporal int, key, up bool) {
			timestamp += 3000
			for spatial := range 2 {
				seq++
				b := datagram(seq, timestamp, vp9Packet(spatial, temporal, key, up))
				if spatial == 1 {
					b[1] |= 0x80
				}
				p.src.write(b)
			}
			synctest.Wait()
		}
		sendFrame(0, true, false)
		sendFrame(1, false, false)
		s := subscribe(t, rs, "r")
		v := &viewer{}
		s.start([kinds]sink{video: {out: v, format: plays("video/VP9")}})
		sent := 0
		// got returns 10*spatial+temporal for each packet since the last call, plus 100
		// if it has the marker, or -1 for a skipped packet.
		got := func() (positions []int) {
			t.Helper()
			for _, p := range v.packets()[sent:] {
				switch {
				case len(p.Payload) == 0:
					positions = append(positions, -1)
				case p.MarkerAdded != (p.Marker && p.Payload[4] == 0):
					t.Errorf("packet %d: MarkerAdded is %t", p.Seq, p.MarkerAdded)
				case p.Marker:
					positions = append(positions, 100+10*int(p.Payload[4])+int(p.Payload[5]))
				default:
					positions = append(positions, 10*int(p.Payload[4])+int(p.Payload[5]))
				}
			}
			sent = len(v.packets())
			return positions
		}
		got()
		step := func(what string, want Selection, frames func(), positions ...int) {
			t.Helper()
			if err := s.Select(want); err != nil {
				t.Fatalf("%s: %v", what, err)
			}
			frames()
			if g := got(); !slices.Equal(g, positions) {
				t.Errorf("%s: got %v, want %v", what, g, positions)
			}
		}
		two := func() { sendFrame(0, false, false); sendFrame(1, false, false) }
		step("all", Selection{}, two, 0, 110, 1, 111)
		step("lowest spatial", Selection{Spatial: LayerLimit{1, true}}, two, 100, -1, 101, -1)
		step("lowest of both", Selection{Spatial: LayerLimit{1, true}, Temporal: LayerLimit{1, false}}, two, 100, -1, -1, -1)
		step("all again, before a switching point", Selection{}, two, 100, -1, -1, -1)
		step("more temporal layers", Selection{}, func() { sendFrame(1, false, true) }, 101, -1)
		step("a keyframe", Selection{}, func() { sendFrame(0, true, false) }, 0, 110)
		step("limit above the layer count", Selection{Spatial: LayerLimit{3, false}, Temporal: LayerLimit{2, true}}, two, 0, 110, 1, 111)
		for _, want := range []Selection{{Spatial: LayerLimit{3, true}}, {Temporal: LayerLimit{3, true}}} {
			wantErr(t, "select", s.Select(want), ErrNoLayer)
		}
	})
}

// Dropping layers allocates no more for many viewers than for one.
func TestRestrictionDoesNotAllocate(t *testing.T) {
	cost := func(viewers int) float64 {
		track, claim := newDirectTrack(t)
		defer claim.Close()
		track.codec = bitstream.VP9
		for range viewers {
			out := new(discard)
			track.restrict(track.attach(out, packet.Format{}, nil, false), layerLimits{spatial: 1})
		}
		now, seq := time.Now(), uint16(0)
		lower, upper := datagram(0, 0, vp9Packet(0, 0, true, false)), datagram(0, 0, vp9Packet(1, 0, false, false))
		sendFrame := func() {
			for _, b := range [][]byte{lower, upper} {
				seq++
				binary.BigEndian.PutUint16(b[2:], seq)
				track.receive(b, now)
			}
		}
		sendFrame()
		lower = datagram(0, 0, vp9Packet(0, 0, false, false))
		return testing.AllocsPerRun(1000, sendFrame)
	}
	if one, many := cost(1), cost(100); many > one {
		t.Errorf("%v allocations per frame with 100 viewers, want %v as with one", many, one)
	}
}

func TestParseLayerPosition(t *testing.T) {
	for _, c := range []struct {
		name string
		c    bitstream.Codec
		in   []byte
		want layerPosition
	}{
		{"VP8 without", bitstream.VP8, []byte{0x10, 0}, layerPosition{}},
		{"VP8 with TID 2 and Y", bitstream.VP8, []byte{0x90, 0x20, 0xa0, 0}, layerPosition{temporal: 2, up: true}},
		{"VP8 cut off", bitstream.VP8, []byte{0x90, 0x20}, layerPosition{}},
		{"VP9", bitstream.VP9, []byte{0x6c, 0x52, 0, 0x82}, layerPosition{spatial: 1, temporal: 2, up: true, end: true}},
		{"VP9 cut off", bitstream.VP9, []byte{0x6c}, layerPosition{}},
		{"H264", bitstream.H264, []byte{0x65, 0x52}, layerPosition{}},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got := parseLayerPosition(c.c, c.in); got != c.want {
				t.Errorf("got %+v, want %+v", got, c.want)
			}
		})
	}
}
