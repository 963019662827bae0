package egress

import (
	"bytes"
	"encoding/binary"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

// startPlaying starts a viewer, sends it n video packets numbered from base, and
// returns the first outgoing sequence number.
func startPlaying(t *testing.T, f packet.Format, n int) (v *Viewer, client *fakeClient, src *track, first uint16) {
	t.Helper()
	_, v, client = start(t, gcm, defaultStreams())
	src = newTrack(90000)
	s := v.Stream("video")
	s.Bind(src, f, nil)
	for i := range n {
		p := src.packet(base+uint64(i), uint32(i)*3000, strings.Repeat(string(rune('a'+i%26)), 100))
		p.Key = i == 0
		s.Write(p)
	}
	got := client.takeRTP(videoSSRC)
	if len(got) != n {
		t.Fatalf("got %d packets, want %d", len(got), n)
	}
	return v, client, src, got[0].SequenceNumber
}

func TestNACKAnsweredByRTX(t *testing.T) {
	v, client, _, first := startPlaying(t, videoFormat, 8)
	client.nack(v, videoSSRC, first+2, first+5) // before and after the wrap of the incoming numbers
	got := client.takeRTP(videoRTX)
	if len(got) != 2 {
		t.Fatalf("got %d retransmissions, want 2", len(got))
	}
	inSequence(t, got)
	for i, n := range []uint16{2, 5} {
		p := got[i]
		if osn := binary.BigEndian.Uint16(p.Payload); osn != first+n {
			t.Errorf("got original sequence number %d, want %d", osn, first+n)
		}
		if want := strings.Repeat(string(rune('a'+n)), 100); string(p.Payload[2:]) != want {
			t.Errorf("got payload %q, want %q", p.Payload[2:], want)
		}
		if p.PayloadType != 97 || string(p.GetExtension(4)) != "1" {
			t.Errorf("got payload type %d, mid %q", p.PayloadType, p.GetExtension(4))
		}
	}
	if d := got[1].Timestamp - got[0].Timestamp; d != 9000 {
		t.Errorf("got timestamps %d apart, want those of the originals", d)
	}
	if st := v.Stats(); st.NACKs != 2 || st.Retransmitted != 2 || st.Packets != 8 {
		t.Errorf("got statistics %+v", st)
	}
}

func TestFirstPacketsOfAnotherCodecAreRepeated(t *testing.T) {
	other := videoFormat
	other.PayloadType, other.RTXPayloadType = 108, 109
	v, client, _, first := startPlaying(t, videoFormat, 1)
	s := v.Stream("video")
	for _, want := range [][]uint16{{first + 1, first + 2, first + 3}, nil} { // the second source keeps the codec
		src := newTrack(90000)
		s.Bind(src, other, nil)
		for i := range uint64(5) {
			p := src.packet(base+i, 0, "payload")
			p.Key = i == 0
			s.Write(p)
		}
		var got []uint16
		for _, p := range client.take() {
			if p.rtp != nil && p.rtp.PayloadType == other.RTXPayloadType {
				got = append(got, binary.BigEndian.Uint16(p.rtp.Payload))
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("got copies of the packets %v, want %v", got, want)
		}
	}
}

func TestNACKAnsweredByIdenticalPacket(t *testing.T) {
	for _, tc := range profiles {
		t.Run(tc.name, func(t *testing.T) {
			_, v, client := start(t, tc.profile, defaultStreams())
			s := v.Stream("video")
			s.next = 1<<16 - 2 // the outgoing numbers wrap: the resend needs the old rollover counter
			src := newTrack(90000)
			s.Bind(src, plainFormat, nil)
			for i := range uint64(5) {
				p := src.packet(base+i, 0, "payload")
				p.Key = i == 0
				p.Extensions = []packet.HeaderExtension{{Kind: packet.ExtensionOrientation, Value: []byte{byte(i)}}}
				s.Write(p)
			}
			sent := client.take()[1:]
			client.nack(v, videoSSRC, 65535)
			again := client.take()
			if len(again) != 1 || !bytes.Equal(again[0].ciphertext, sent[1].ciphertext) {
				t.Fatalf("got %d datagrams, want one, identical to the first transmission", len(again))
			}
		})
	}
}

func TestNACKIgnored(t *testing.T) {
	v, client, src, first := startPlaying(t, videoFormat, 4)
	for _, tc := range []struct {
		name string
		ssrc uint32
		seq  uint16
	}{
		{"unknown SSRC", 0xdeadbeef, first},
		{"SSRC of the retransmissions", videoRTX, first},
		{"stream never bound", audioSSRC, first},
		{"before the first", videoSSRC, first - 1},
		{"not sent yet", videoSSRC, first + 4},
		{"half the numbers away", videoSSRC, first + 1<<15},
	} {
		t.Run(tc.name, func(t *testing.T) {
			client.nack(v, tc.ssrc, tc.seq)
			if got := client.take(); len(got) != 0 {
				t.Errorf("got %d datagrams, want none", len(got))
			}
		})
	}
	src.mu.Lock()
	delete(src.ring, base+1)
	src.mu.Unlock()
	client.nack(v, videoSSRC, first+1)
	if got := client.take(); len(got) != 0 {
		t.Errorf("got %d datagrams for a packet that is gone", len(got))
	}

	f := plainFormat
	f.NACK = false
	v, client, _, first = startPlaying(t, f, 2)
	client.nack(v, videoSSRC, first)
	if got := client.take(); len(got) != 0 {
		t.Errorf("got %d datagrams where NACK was not negotiated", len(got))
	}
}

func TestNACKLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v, client, _, first := startPlaying(t, videoFormat, 4)
		client.nack(v, videoSSRC, first+1, first+1)
		client.nack(v, videoSSRC, first+1)
		if got := client.takeRTP(videoRTX); len(got) != 1 {
			t.Errorf("got %d retransmissions at once, want 1", len(got))
		}
		for range 10 {
			time.Sleep(minRetransmitInterval)
			client.nack(v, videoSSRC, first+1)
		}
		if got := client.takeRTP(videoRTX); len(got) != maxRetransmits-1 {
			t.Errorf("got %d further retransmissions, want %d", len(got), maxRetransmits-1)
		}
		// Once the RTT is known, retransmissions are half an RTT apart.
		v.mu.Lock()
		v.stats.RTT = 140 * time.Millisecond
		v.mu.Unlock()
		for range 7 { // 60 ms
			client.nack(v, videoSSRC, first+2)
			time.Sleep(minRetransmitInterval)
		}
		if got := client.takeRTP(videoRTX); len(got) != 1 {
			t.Errorf("got %d retransmissions within half a round trip, want 1", len(got))
		}
		// However long it is, each request of a browser is answered.
		v.mu.Lock()
		v.stats.RTT = 400 * time.Millisecond
		v.mu.Unlock()
		for range 10 { // 450 ms
			client.nack(v, videoSSRC, first+3)
			time.Sleep(50 * time.Millisecond)
		}
		if got := client.takeRTP(videoRTX); len(got) != 5 {
			t.Errorf("got %d retransmissions on a long path, want one in every 100 ms", len(got))
		}
		// The log is freed after a period without NACKs.
		time.Sleep(keepRetransmitLog + 3*time.Second)
		v.mu.Lock()
		if v.Stream("video").retransmits != nil {
			t.Error("the retransmit log was not freed")
		}
		v.mu.Unlock()
		_ = v.plane.Close()
	})
}

func TestNACKBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, v, client := start(t, gcm, defaultStreams())
		src := newTrack(90000)
		s := v.Stream("video")
		s.Bind(src, videoFormat, nil)
		payload := strings.Repeat("x", 1000)
		var sent int
		for i := range 2000 {
			p := src.packet(base+uint64(i), uint32(i)*3000, payload)
			p.Key = i == 0
			s.Write(p)
			sent += len(payload)
		}
		packets := client.takeRTP(videoSSRC)
		for range 5 {
			for i := 0; i < len(packets); i += 16 {
				var seqs []uint16
				for _, p := range packets[i:min(i+16, len(packets))] {
					seqs = append(seqs, p.SequenceNumber)
				}
				client.nack(v, videoSSRC, seqs...)
			}
			time.Sleep(minRetransmitInterval)
		}
		var again int
		for _, p := range client.takeRTP(videoRTX) {
			again += len(p.Payload) - 2
		}
		// The budget is capped.
		if again == 0 || again > maxRepair+repairPerSec {
			t.Errorf("got %d retransmitted bytes for %d sent, want at most %d", again, sent, maxRepair)
		}
		_ = v.plane.Close()
	})
}

func TestNACKWithThousandsOfEntries(t *testing.T) {
	v, client, _, first := startPlaying(t, videoFormat, 4)
	pairs := make([]rtcp.NackPair, 250)
	for i := range pairs {
		pairs[i] = rtcp.NackPair{PacketID: first, LostPackets: 0xffff}
	}
	if err := v.HandleRTCP(client.encrypt(&rtcp.TransportLayerNack{MediaSSRC: videoSSRC, Nacks: pairs})); err != nil {
		t.Fatal(err)
	}
	if st := v.Stats(); st.NACKs > maxNACKs || st.Retransmitted != 4 {
		t.Errorf("got %d sequence numbers handled and %d packets sent, want at most %d and 4", st.NACKs, st.Retransmitted, maxNACKs)
	}
}

// A NACK finds the right packet and source across renumberings.
func TestNACKAfterRebase(t *testing.T) {
	_, v, client := start(t, gcm, defaultStreams())
	s := v.Stream("video")
	first, second := newTrack(90000), newTrack(90000)
	s.Bind(first, videoFormat, nil)
	s.Write(first.key(base, 0, "a0"))
	s.Write(first.packet(base+1, 0, ""))
	s.Write(first.packet(base+2, 0, "a2"))
	s.Bind(second, videoFormat, nil)
	s.Write(second.key(base, 0, "b0")) // the same numbers
	s.Write(second.packet(base+2, 0, "b2"))
	s.Write(second.packet(base+30000, 0, "far"))

	sent := client.takeRTP(videoSSRC)
	for i, want := range strings.Fields("a0 a2 b0 b2 far") {
		if got := string(sent[i].Payload); got != want {
			t.Fatalf("got packets %q", payloads(sent))
		}
		client.nack(v, videoSSRC, sent[i].SequenceNumber)
		got := client.takeRTP(videoRTX)
		if len(got) != 1 || string(got[0].Payload[2:]) != want {
			t.Errorf("NACK of %q: got %q", want, payloads(got))
			continue
		}
		if got[0].Timestamp != sent[i].Timestamp {
			t.Errorf("NACK of %q: got timestamp %d, want %d", want, got[0].Timestamp, sent[i].Timestamp)
		}
	}
	// A NACK for the gap of a late packet triggers its first transmission.
	second.packet(base+1, 0, "b1")
	client.nack(v, videoSSRC, sent[3].SequenceNumber-1)
	if got := client.takeRTP(videoSSRC); payloads(got) != "b1" {
		t.Errorf("got %q for the hole, want b1 as a first transmission", payloads(got))
	}
	s.Write(second.Packet(base + 1))
	if got := client.take(); len(got) != 0 {
		t.Errorf("got %d datagrams when it came late, want none: it was sent", len(got))
	}
}

// If a source returns a different packet for an old sequence number, that packet must
// not be encrypted under the old index.
func TestNACKOfChangedPacket(t *testing.T) {
	for _, tc := range []struct {
		name   string
		change func(*packet.Packet)
	}{
		{"payload", func(p *packet.Packet) { p.Payload = []byte("other") }},
		{"timestamp", func(p *packet.Packet) { p.Timestamp++ }},
		{"marker", func(p *packet.Packet) { p.Marker = true }},
		{"extension added", func(p *packet.Packet) {
			p.Extensions = []packet.HeaderExtension{{Kind: packet.ExtensionOrientation, Value: []byte{1}}}
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			v, client, src, first := startPlaying(t, plainFormat, 3)
			changed := new(packet.Packet)
			src.Packet(base + 1).CopyTo(changed)
			tc.change(changed)
			src.mu.Lock()
			src.ring[base+1] = changed
			src.mu.Unlock()
			client.nack(v, videoSSRC, first+1)
			if got := client.take(); len(got) != 0 {
				t.Errorf("got %d datagrams, want none", len(got))
			}
			client.nack(v, videoSSRC, first+2)
			if got := client.take(); len(got) != 1 {
				t.Errorf("got %d datagrams for a packet that is unchanged, want 1", len(got))
			}
		})
	}
}

// Without its marker, a viewer of a lower spatial layer would never complete the frame.
func TestNACKRestoresAddedMarker(t *testing.T) {
	for ssrc, format := range map[uint32]packet.Format{videoRTX: videoFormat, videoSSRC: plainFormat} {
		v, client, src, first := startPlaying(t, format, 1)
		end := new(packet.Packet)
		src.packet(base+1, 0, "end").CopyTo(end)
		end.Marker, end.MarkerAdded = true, true
		v.Stream("video").Write(end)
		v.Stream("video").Write(src.packet(base+2, 3000, "next"))
		client.take()
		client.nack(v, videoSSRC, first, first+1, first+2)
		var markers []bool
		for _, p := range client.takeRTP(ssrc) {
			markers = append(markers, p.Marker)
		}
		if want := []bool{false, true, false}; !slices.Equal(markers, want) {
			t.Errorf("on SSRC %d: got the markers %v, want %v", ssrc, markers, want)
		}
	}
}

// A source that is bound again may have restarted its sequence numbers.
func TestNACKAfterSameSourceIsBoundAgain(t *testing.T) {
	v, client, src, first := startPlaying(t, videoFormat, 3)
	s := v.Stream("video")
	s.Bind(src, videoFormat, nil)
	s.Write(src.key(base, 0, "fresh"))
	client.take()
	client.nack(v, videoSSRC, first)
	if got := client.take(); len(got) != 0 {
		t.Errorf("got %d datagrams for a packet of the old binding, want none", len(got))
	}
	client.nack(v, videoSSRC, first+3)
	if got := client.takeRTP(videoRTX); len(got) != 1 || string(got[0].Payload[2:]) != "fresh" {
		t.Errorf("got %q, want the packet of the new binding", payloads(got))
	}
}

// The source may also restart while a NACK is being handled.
func TestNACKWhileSameSourceIsBoundAgain(t *testing.T) {
	v, client, src, first := startPlaying(t, videoFormat, 3)
	s := v.Stream("video")
	v.mu.Lock()
	lost, ok := v.find(videoSSRC, first+1)
	v.mu.Unlock()
	if !ok {
		t.Fatal("the packet is not found")
	}
	s.Bind(src, videoFormat, nil)
	src.key(base+1, 0, "fresh")
	v.resend(videoSSRC, []lookup{lost}, time.Now())
	if got := client.take(); len(got) != 0 {
		t.Errorf("got %d datagrams, want none", len(got))
	}
}

func TestHistoryIsBounded(t *testing.T) {
	_, v, client := start(t, gcm, defaultStreams())
	s := v.Stream("audio")
	src := newTrack(48000)
	s.Bind(src, audioFormat, nil)
	for i := range uint64(4 * maxSegments) {
		s.Write(src.packet(base+3*i, 0, "x"))
		s.Write(src.packet(base+3*i+1, 0, ""))
		s.Write(src.packet(base+3*i+2, 0, "y"))
	}
	if got := client.takeRTP(audioSSRC); len(got) != 8*maxSegments {
		t.Fatalf("got %d packets, want %d", len(got), 8*maxSegments)
	} else {
		inSequence(t, got)
	}
	if n := len(s.past.segments); n > maxSegments {
		t.Errorf("got %d segments, want at most %d", n, maxSegments)
	}
}

// Encrypting two packets under one index would reveal the GCM authentication key.
func TestIndexIsNeverUsedTwice(t *testing.T) {
	for _, f := range []packet.Format{videoFormat, plainFormat} {
		_, v, client := start(t, gcm, defaultStreams())
		seen := map[uint64]string{} // SSRC and sequence number; fewer than 65536 packets
		client.onRTP = func(ciphertext []byte, p *rtp.Packet) {
			id := uint64(p.SSRC)<<16 | uint64(p.SequenceNumber)
			if was, ok := seen[id]; ok && was != string(ciphertext) {
				t.Errorf("SSRC %x sequence number %d was used for two different packets", p.SSRC, p.SequenceNumber)
			}
			seen[id] = string(ciphertext)
		}
		s := v.Stream("video")
		rng := newRand(7)
		for range 20 {
			src := newTrack(90000)
			var backlog []*packet.Packet
			at := base + rng(1000)
			if rng(2) == 0 {
				backlog = []*packet.Packet{src.key(at, 0, "backlog"), src.packet(at+1, 0, "backlog 2")}
				at += 2
			}
			s.Bind(src, f, backlog)
			for range 60 {
				seq := at + rng(40) - rng(20)
				p := src.Packet(seq) // a duplicate is the same packet
				if p == nil {
					payload := "x" + itoa(int64(rng(100000)))
					if rng(5) == 0 {
						payload = ""
					}
					p = src.packet(seq, uint32(seq)*90, payload)
					p.Key = rng(4) == 0
				}
				s.Write(p)
				if rng(3) == 0 {
					v.mu.Lock()
					next := s.next
					v.mu.Unlock()
					client.nack(v, videoSSRC, uint16(next-rng(30)))
				}
				if rng(3) == 0 {
					s.paceNow()
				}
				at++
			}
		}
		_ = v.plane.Close()
		client.mu.Lock()
		if len(seen) < 300 {
			t.Errorf("got %d packets, want at least 300", len(seen))
		}
		client.mu.Unlock()
	}
}

// newRand returns a deterministic pseudo-random generator.
func newRand(seed uint64) func(n uint64) uint64 {
	return func(n uint64) uint64 {
		seed = seed*6364136223846793005 + 1442695040888963407
		return seed >> 33 % n
	}
}

// After an outage a viewer requests packets that have expired. Only a keyframe and the
// packets after it can help then.
func TestNACKForExpiredPacket(t *testing.T) {
	for name, tc := range map[string]struct {
		keyframe                bool // packet 4 starts one
		retransmitted, requests int
	}{
		"before a keyframe":       {true, 2, 0},
		"after the last keyframe": {false, 0, 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				v, client, src, first := startPlaying(t, videoFormat, 4)
				p := src.packet(base+4, 12000, "frame")
				p.Key = tc.keyframe
				v.Stream("video").Write(p)
				v.Stream("video").Write(src.packet(base+5, 15000, "frame"))
				client.takeRTP(videoSSRC)
				src.mu.Lock()
				delete(src.ring, base+1)
				src.mu.Unlock()
				before := src.keyframeRequests()
				for range 2 {
					client.nack(v, videoSSRC, first+1, first+2, first+3, first+4, first+5)
				}
				if got := len(client.takeRTP(videoRTX)); got != tc.retransmitted {
					t.Errorf("got %d retransmissions, want %d", got, tc.retransmitted)
				}
				if got := src.keyframeRequests() - before; got != tc.requests {
					t.Errorf("got %d keyframe requests, want %d", got, tc.requests)
				}
			})
		})
	}
}
