package egress

import (
	"bytes"
	"slices"
	"testing"

	"github.com/pion/rtp"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

func TestHeaderExtensions(t *testing.T) {
	all := map[packet.ExtensionKind]uint8{}
	for kind := packet.ExtensionMID; kind < packet.ExtensionKinds; kind++ {
		all[kind] = uint8(kind) + 3
	}
	full := bytes.Repeat([]byte{7}, maxExtension)
	hdr := bytes.Repeat([]byte{9}, hdrColorSize)
	for _, tc := range []struct {
		name    string
		ids     map[packet.ExtensionKind]uint8
		mid     string
		forward []packet.HeaderExtension
		want    map[uint8]string
	}{
		{"none negotiated", nil, "0", []packet.HeaderExtension{{Kind: packet.ExtensionAudioLevel, Value: []byte{1}}}, nil},
		{"mid only", all, "audio", nil, map[uint8]string{4: "audio"}},
		{"longest mid", all, "0123456789abcdef", nil, map[uint8]string{4: "0123456789abcdef"}},
		{"mid too long", all, "0123456789abcdefg", nil, nil},
		{"no mid", all, "", nil, nil},
		{
			"ids out of range",
			map[packet.ExtensionKind]uint8{packet.ExtensionAudioLevel: 0, packet.ExtensionKinds: 3, 255: 4},
			"0",
			[]packet.HeaderExtension{{Kind: packet.ExtensionOrientation, Value: []byte{1}}, {Kind: packet.ExtensionKinds, Value: []byte{1}}, {Kind: 255, Value: []byte{1}}},
			nil,
		},
		{
			"ids above 14",
			map[packet.ExtensionKind]uint8{packet.ExtensionMID: 15, packet.ExtensionTransportCC: 5, packet.ExtensionColorSpace: 255},
			"0",
			[]packet.HeaderExtension{{Kind: packet.ExtensionColorSpace, Value: hdr}},
			map[uint8]string{15: "0", 255: string(hdr)},
		},
		{"empty and too long values", all, "", []packet.HeaderExtension{
			{Kind: packet.ExtensionAudioLevel, Value: nil}, {Kind: packet.ExtensionColorSpace, Value: make([]byte, maxExtension+1)},
		}, nil},
		{"the first of a kind", all, "", []packet.HeaderExtension{
			{Kind: packet.ExtensionAudioLevel, Value: []byte{1}}, {Kind: packet.ExtensionAudioLevel, Value: []byte{2}},
		}, map[uint8]string{6: "\x01"}},
		{"not the gateway's own", all, "0", []packet.HeaderExtension{
			{Kind: packet.ExtensionMID, Value: []byte("x")}, {Kind: packet.ExtensionTransportCC, Value: []byte{1, 2}},
		}, map[uint8]string{4: "0"}},
		{"everything", all, "0123456789abcdef", []packet.HeaderExtension{
			{Kind: packet.ExtensionAudioLevel, Value: full},
			{Kind: packet.ExtensionOrientation, Value: full},
			{Kind: packet.ExtensionAbsCaptureTime, Value: full},
			{Kind: packet.ExtensionPlayoutDelay, Value: full},
			{Kind: packet.ExtensionColorSpace, Value: full},
		}, map[uint8]string{4: "0123456789abcdef", 6: string(full), 7: string(full), 8: string(full), 9: string(full), 10: string(full)}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			ids := newExtensionIDs(tc.ids)
			for _, transport := range []bool{false, true} {
				h := header{
					payloadType: 0xff, marker: true, seq: 65535, timestamp: 1 << 31, ssrc: 0xfedcba98,
					mid: tc.mid, ids: &ids, form: ids.form(false), forward: tc.forward, transportSeq: 0xabcd, hasTransport: transport,
				}
				b := bytes.Repeat([]byte{0xee}, bufferSize) // pooled buffers are not zeroed
				n := h.put(b)
				if n > maxHeader {
					t.Fatalf("got %d bytes, want at most %d", n, maxHeader)
				}
				var got rtp.Header
				if m, err := got.Unmarshal(b[:n]); err != nil || m != n {
					t.Fatalf("pion reads %d of %d bytes: %v", m, n, err)
				}
				if !got.Marker || got.PayloadType != 0x7f || got.SequenceNumber != 65535 || got.Timestamp != 1<<31 || got.SSRC != 0xfedcba98 {
					t.Errorf("got %+v", got)
				}
				want := len(tc.want)
				if transport && ids[packet.ExtensionTransportCC] != 0 {
					want++
					if v := got.GetExtension(5); !bytes.Equal(v, []byte{0xab, 0xcd}) {
						t.Errorf("got transport-wide number %x", v)
					}
				}
				if len(got.GetExtensionIDs()) != want {
					t.Errorf("got extensions %v, want %d", got.GetExtensionIDs(), want)
				}
				for id, value := range tc.want {
					if v := got.GetExtension(id); string(v) != value {
						t.Errorf("extension %d: got %q, want %q", id, v, value)
					}
				}
			}
		})
	}
}

func TestHeaderWithHDR(t *testing.T) {
	hdr := []byte("0123456789abcdefghijklmnopqr")
	ids := newExtensionIDs(map[packet.ExtensionKind]uint8{packet.ExtensionMID: 1, packet.ExtensionColorSpace: 8})
	for _, tc := range []struct {
		mixed       bool
		value, want []byte
		profile     uint16
	}{
		{true, hdr, hdr, twoByteHeader},
		{true, hdr[:4], hdr[:4], oneByteHeader},
		{false, hdr, hdr[:4], oneByteHeader},
	} {
		h := header{mid: "1", ids: &ids, form: ids.form(tc.mixed), playoutDelay: 5<<24 | 0x616263, forward: []packet.HeaderExtension{{Kind: packet.ExtensionColorSpace, Value: tc.value}}}
		b := make([]byte, maxHeader)
		var got rtp.Header
		if _, err := got.Unmarshal(b[:h.put(b)]); err != nil {
			t.Fatal(err)
		}
		values := string(slices.Concat(got.GetExtension(1), got.GetExtension(5), got.GetExtension(8)))
		if want := "1abc" + string(tc.want); values != want || got.ExtensionProfile != tc.profile {
			t.Errorf("mixed %t: got %q in profile %x, want %q in %x", tc.mixed, values, got.ExtensionProfile, want, tc.profile)
		}
	}
}

// typicalHeader returns a header with a MID, a transport-wide sequence number and a
// forwarded extension, and a buffer for it.
func typicalHeader() (h header, b []byte) {
	ids := newExtensionIDs(map[packet.ExtensionKind]uint8{packet.ExtensionMID: 1, packet.ExtensionTransportCC: 2, packet.ExtensionOrientation: 3})
	return header{
		payloadType: 96, marker: true, ssrc: 1, mid: "1", ids: &ids, hasTransport: true,
		forward: []packet.HeaderExtension{{Kind: packet.ExtensionOrientation, Value: []byte{1}}},
	}, make([]byte, bufferSize)
}

func BenchmarkHeader(b *testing.B) {
	h, buf := typicalHeader()
	b.ReportAllocs()
	for b.Loop() {
		h.seq++
		h.put(buf)
	}
}

func TestHeaderAllocations(t *testing.T) {
	h, buf := typicalHeader()
	h.playoutDelay = 5 << 24
	if got := testing.AllocsPerRun(500, func() { h.put(buf) }); got != 0 {
		t.Errorf("got %v allocations, want none", got)
	}
}
