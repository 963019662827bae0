package egress

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

// FuzzHeader checks that pion parses every header and finds only the given values in
// it.
func FuzzHeader(f *testing.F) {
	f.Add([]byte{4, 3, 1, 13, 0, 0, 12, 0}, "audio", []byte("\x03\x01a\x07\x02bc"), uint16(7), true)
	f.Add([]byte{14, 14, 14, 1, 15, 200}, "0123456789abcdef", bytes.Repeat([]byte("\x07\x10aaaaaaaaaaaaaaaa"), 9), uint16(0), false)
	f.Fuzz(func(t *testing.T, table []byte, mid string, elements []byte, seq uint16, transport bool) {
		negotiated := map[packet.ExtensionKind]uint8{}
		for i, id := range table {
			negotiated[packet.ExtensionKind(i)] = id
		}
		ids := newExtensionIDs(negotiated)
		h := header{payloadType: uint8(seq), seq: seq, timestamp: 9, ssrc: 8, mid: mid, ids: &ids, transportSeq: ^seq, hasTransport: transport}
		h.form = ids.form(seq&1 == 0)
		for len(elements) >= 2 {
			kind, n := packet.ExtensionKind(elements[0]), min(int(elements[1]), len(elements)-2)
			h.forward = append(h.forward, packet.HeaderExtension{Kind: kind, Value: elements[2 : 2+n]})
			elements = elements[2+n:]
		}
		b := bytes.Repeat([]byte{0xee}, bufferSize)
		n := h.put(b)
		var got rtp.Header
		if m, err := got.Unmarshal(b[:n]); err != nil || m != n || n > maxHeader {
			t.Fatalf("pion reads %d of %d bytes, of %d at most: %v", m, n, maxHeader, err)
		}
		if got.SequenceNumber != seq || got.PayloadType != uint8(seq)&0x7f || got.SSRC != 8 || got.Timestamp != 9 {
			t.Errorf("got %+v", got)
		}
		for _, id := range got.GetExtensionIDs() {
			value := got.GetExtension(id)
			known := id == ids[packet.ExtensionMID] && string(value) == mid
			known = known || transport && id == ids[packet.ExtensionTransportCC] && len(value) == 2
			for _, e := range h.forward {
				known = known || e.Kind < packet.ExtensionKinds && id == ids[e.Kind] && (bytes.Equal(value, e.Value) || isHDR(e) && bytes.Equal(value, e.Value[:colorSize]))
			}
			if !known {
				t.Errorf("got unexpected extension %d with value %x", id, value)
			}
		}
	})
}

// rewriteFuzzer drives one viewer's video stream from fuzz input, with two alternating
// sources, and checks the output.
type rewriteFuzzer struct {
	t      *testing.T
	plane  *Plane
	v      *Viewer
	client *fakeClient
	now    time.Time
	tracks [2]*track
	newest [2]uint64
	bound  int

	highest map[uint32]uint64            // by SSRC, unwrapped
	sent    map[uint32]map[uint64][]byte // by SSRC and packet index
}

func newRewriteFuzzer(t *testing.T) *rewriteFuzzer {
	t.Helper()
	client := newFakeClient(t, gcm)
	r := &rewriteFuzzer{
		t: t, client: client, now: time.Now(),
		plane:   newPlane(slog.New(slog.DiscardHandler), client),
		tracks:  [2]*track{newTrack(90000), newTrack(90000)},
		newest:  [2]uint64{base, 5 << 16},
		highest: map[uint32]uint64{}, sent: map[uint32]map[uint64][]byte{},
	}
	client.plane, client.onRTP = r.plane, r.arrived
	r.v = r.plane.NewViewer(ViewerConfig{CNAME: "gateway", Streams: defaultStreams()})
	if err := r.v.Start(client.keys, viewerAddr); err != nil {
		t.Fatal(err)
	}
	return r
}

// arrived checks the invariants of an outgoing packet.
func (r *rewriteFuzzer) arrived(ciphertext []byte, p *rtp.Packet) {
	if want := map[uint32]string{videoSSRC: "\x60\x66", videoRTX: "\x61"}[p.SSRC]; !strings.Contains(want, string(rune(p.PayloadType))) || want == "" {
		r.t.Errorf("payload type %d on SSRC %x", p.PayloadType, p.SSRC)
	}
	if r.sent[p.SSRC] == nil {
		r.sent[p.SSRC], r.highest[p.SSRC] = map[uint64][]byte{}, 1<<16|uint64(p.SequenceNumber)
	}
	number := r.highest[p.SSRC] + uint64(int64(int16(p.SequenceNumber-uint16(r.highest[p.SSRC]))))
	r.highest[p.SSRC] = max(number, r.highest[p.SSRC])
	before, again := r.sent[p.SSRC][number]
	if again && !bytes.Equal(before, ciphertext) {
		r.t.Errorf("number %d of SSRC %x went out as two different packets", number, p.SSRC)
	}
	r.sent[p.SSRC][number] = bytes.Clone(ciphertext)
}

// step performs the operation encoded in four bytes.
func (r *rewriteFuzzer) step(b []byte) {
	s, i := r.v.Stream("video"), r.bound
	src := r.tracks[i]
	write := func(gap uint64, payload string, key bool) *packet.Packet {
		r.newest[i] += gap
		p := src.packet(r.newest[i], uint32(b[2])*3000, payload)
		p.Key, p.Marker = key, b[3]&2 != 0
		p.Extensions = []packet.HeaderExtension{{Kind: packet.ExtensionKind(b[3]), Value: b[1:]}}
		return p
	}
	switch b[0] % 12 {
	case 0, 1:
		r.bound = int(b[1] & 1)
		i, src = r.bound, r.tracks[r.bound]
		format := videoFormat
		if b[1]&2 != 0 {
			format = plainFormat
		}
		var backlog []*packet.Packet
		for n := range int(b[2] % 8) {
			backlog = append(backlog, write(1, strings.Repeat("b", 1+int(b[3])), n == 0))
		}
		s.Bind(src, format, backlog)
	case 2:
		s.Unbind(r.tracks[b[1]&1])
	case 3: // a gap of any size that sfu accepts
		s.Write(write(1+uint64(b[1])<<4, "after a hole", b[3]&1 != 0))
	case 4:
		s.Write(write(1+uint64(b[1])<<4, "", false))
	case 5:
		s.Write(write(1, strings.Repeat("x", int(b[1])*8), true))
	case 6: // late, or a second time
		if p := src.Packet(r.newest[i] - uint64(b[1])); p != nil {
			s.Write(p)
		}
	case 7: // a NACK, possibly for unsent packets
		highest := uint16(r.highest[videoSSRC])
		r.now = r.now.Add(time.Duration(b[3]) * time.Millisecond)
		nack := &rtcp.TransportLayerNack{SenderSSRC: 1, MediaSSRC: videoSSRC, Nacks: rtcp.NackPairsFromSequenceNumbers(
			[]uint16{highest - uint16(b[1]), highest - uint16(b[2]), highest + uint16(b[3])})}
		_ = r.v.HandleRTCP(r.client.encrypt(nack)) // refused after too many senders
	case 8:
		r.now = r.now.Add(time.Duration(b[1]) * time.Millisecond)
		r.plane.paceNow(r.now)
	case 9:
		r.v.reportNow(r.now.Add(time.Duration(b[1]) * time.Second))
	case 10: // arbitrary authenticated RTCP
		_ = r.v.HandleRTCP(r.client.encryptRaw(append([]byte{0x80 | b[1]&0x1f, 200 + b[2]%8, 0, 1}, 0x11, 0x11, 0x11, b[3])))
	default:
		s.Write(write(1, string(b), b[3]&1 != 0))
	}
}

// FuzzRewrite checks that no sequence of packets, gaps, sources and reports yields a
// packet that fails to decrypt, or two packets with one index.
func FuzzRewrite(f *testing.F) {
	f.Add([]byte("\x00\x00\x00\x00\x05\x01\x00\x00\x0b\x00\x01\x00\x0b\x00\x02\x02\x07\x01\x02\x00\x00\x01\x03\x05\x08\x10\x00\x00\x06\x02\x00\x00"))
	f.Add([]byte("\x00\x02\x00\x00\x05\x01\x00\x00\x03\xff\x01\x00\x04\xff\x01\x00\x04\xff\x01\x00\x0b\x00\x02\x02\x07\x01\x02\x00\x02\x00\x00\x00\x09\x05\x00\x00"))
	f.Add(append([]byte("\x00\x00\x00\x00\x05\x01\x00\x00"), bytes.Repeat([]byte("\x04\xff\x00\x00"), 40)...))
	f.Fuzz(func(t *testing.T, b []byte) {
		r := newRewriteFuzzer(t)
		for ; len(b) >= 4 && !t.Failed(); b = b[4:] {
			r.step(b[:4])
		}
		r.plane.paceNow(r.now.Add(time.Second))
		r.v.Stop()
	})
}
