package egress

import (
	"bytes"
	"encoding/binary"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pion/interceptor/pkg/flexfec"
	"github.com/pion/rtp"
)

// coveredBy returns the sequence numbers in the masks of a repair packet.
func coveredBy(repair *rtp.Packet) (seqs []uint16) {
	first := binary.BigEndian.Uint16(repair.Payload[16:])
	mask := uint64(binary.BigEndian.Uint16(repair.Payload[18:]))<<31 | uint64(binary.BigEndian.Uint32(repair.Payload[20:])&^(1<<31))
	for i := range uint16(fecWindow) {
		if mask>>(fecWindow-1-i)&1 != 0 {
			seqs = append(seqs, first+i)
		}
	}
	return seqs
}

// checkRepairPackets compares each repair packet with the one that pion makes of the same packets.
// It returns the repair packets that cover each packet of video, by their positions.
func checkRepairPackets(t *testing.T, sent []*rtp.Packet) (covering map[uint16][]int) {
	t.Helper()
	video, covering := map[uint16]*rtp.Packet{}, map[uint16][]int{}
	for at, p := range sent {
		if p.SSRC == videoSSRC {
			video[p.SequenceNumber] = p
		}
		if p.SSRC != videoFEC {
			continue
		}
		var media []rtp.Packet
		for i, seq := range coveredBy(p) {
			if video[seq] == nil {
				t.Fatalf("got a repair packet for %d, which was not sent before it", seq)
			}
			covering[seq] = append(covering[seq], at)
			q := video[seq].Clone()
			q.SequenceNumber = uint16(i) // pion needs consecutive numbers, which are not part of the parity
			clear(q.GetExtension(transportID))
			media = append(media, *q)
		}
		want := flexfec.NewFlexEncoder03(fecType, videoFEC).EncodeFec(media, 1)[0].Payload
		wantBody := want[len(want)-len(p.Payload[fecHeader:]):]
		if p.PayloadType != fecType || !bytes.Equal(p.Payload[:16], want[:16]) || !bytes.Equal(p.Payload[fecHeader:], wantBody) {
			t.Fatalf("got the repair packet %x, want %x apart from the masks", p.Payload, want)
		}
	}
	return covering
}

// If no two packets are covered by the same two repair packets, any two losses can be recovered.
func TestFlexFECRecoversAnyTwoLosses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startLossyViewer(t, 0.04)
		l.Stream("video").AdaptPlayoutDelay()
		sent := l.play(10 * time.Second)
		covering, seen := checkRepairPackets(t, sent), map[[2]int]bool{}
		video := slices.DeleteFunc(sent, func(p *rtp.Packet) bool { return p.SSRC != videoSSRC })
		for _, p := range video[len(video)/2 : len(video)-fecWindow] {
			repairs := covering[p.SequenceNumber]
			if len(repairs) != 2 || seen[[2]int(repairs)] {
				t.Fatalf("got packet %d covered by %v, want two repair packets that cover no other packet together", p.SequenceNumber, repairs)
			}
			seen[[2]int(repairs)] = true
		}
	})
}
