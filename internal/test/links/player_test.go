package links

import (
	"encoding/binary"
	"maps"
	"slices"
	"time"

	"github.com/pion/interceptor/pkg/twcc"
	"github.com/pion/rtcp"
	"github.com/pion/rtp"
)

// These are libwebrtc's values for a receiver that does not know the round-trip time.
const (
	playerTick      = 20 * ms
	nackInterval    = 100 * ms
	maxNACKAttempts = 10
	maxMissing      = 1000
	keyframeTimeout = 200 * ms
	frameTimeout    = 3 * second
)

// player receives packets and sends feedback, as a browser does.
type player struct {
	w        *world
	screen   screen
	fec      fecDecoder
	arrivals *twcc.Recorder
	heard    map[uint32]bool // audio frames

	newest  int64 // extended sequence number of the video; 0 before the first packet
	missing map[int64]*request
	lastPLI time.Duration

	lastReport   *rtcp.SenderReport
	lastReportAt time.Duration
	reception    map[uint32]*reception // by SSRC
}

// request is the state of the NACKs for a packet.
type request struct {
	attempts int
	at       time.Duration
}

// reception counts the packets of one SSRC for receiver reports.
type reception struct {
	highest                  uint32
	expected, lost           int // in total
	expectedThen, lostBefore int // at the last report
}

func newPlayer(w *world) *player {
	return &player{
		w: w, screen: newScreen(w), arrivals: twcc.NewRecorder(1),
		heard: map[uint32]bool{}, missing: map[int64]*request{}, reception: map[uint32]*reception{},
	}
}

func (p *player) receive(packet *rtp.Packet, raw []byte) {
	if number := packet.GetExtension(transportID); number != nil {
		p.arrivals.Record(videoSSRC, binary.BigEndian.Uint16(number), p.w.now.Microseconds())
		clear(number) // in raw too, as libwebrtc does for FlexFEC
	}
	switch packet.SSRC {
	case audioSSRC:
		p.count(packet)
		p.receiveAudio(packet)
		return
	case rtxSSRC:
		if len(packet.Payload) > 0 {
			packet.SequenceNumber, packet.Payload = binary.BigEndian.Uint16(packet.Payload), packet.Payload[2:]
			p.receiveVideo(packet)
		}
		return
	case videoSSRC:
		p.count(packet)
		p.receiveVideo(packet)
		p.fec.addMedia(packet.SequenceNumber, raw)
	case fecSSRC:
		p.fec.addRepair(packet.Payload)
	}
	for _, recovered := range p.fec.recover() {
		p.receiveVideo(recovered)
	}
}

// receiveAudio notes the frames in a packet of Opus or RED (RFC 2198).
func (p *player) receiveAudio(packet *rtp.Packet) {
	p.heard[labelOf(packet.Payload).frame] = true
	if packet.PayloadType != redType {
		return
	}
	blocks := 0
	for packet.Payload[4*blocks]&0x80 != 0 {
		blocks++
	}
	data := packet.Payload[4*blocks+1:]
	for i := range blocks {
		header := binary.BigEndian.Uint32(packet.Payload[4*i:])
		age, size := header>>10&0x3fff, header&0x3ff
		frame := labelOf(data[:size]).frame
		if want := labelOf(packet.Payload).frame - age/audioTicks; frame != want {
			p.w.Fatalf("got audio frame %d in a redundant block, want %d", frame, want)
		}
		p.heard[frame], data = true, data[size:]
	}
}

func (p *player) receiveVideo(packet *rtp.Packet) {
	if p.newest == 0 {
		p.newest = 1<<16 + int64(packet.SequenceNumber)
	}
	n := p.newest + int64(int16(packet.SequenceNumber-uint16(p.newest)))
	if len(p.missing)+int(n-p.newest-1) > maxMissing {
		clear(p.missing)
		p.requestKeyframe()
	} else if n > p.newest+1 {
		for gap := p.newest + 1; gap < n; gap++ {
			p.missing[gap] = &request{}
		}
		p.sendNACKs()
	}
	p.newest = max(p.newest, n)
	_, requested := p.missing[n]
	delete(p.missing, n)
	p.screen.add(n, packet, requested)
}

func (p *player) sendNACKs() {
	if p.w.client.withoutNACK {
		clear(p.missing)
	}
	var due []uint16
	for _, n := range slices.Sorted(maps.Keys(p.missing)) {
		switch r := p.missing[n]; {
		case n < p.screen.next || r.attempts == maxNACKAttempts:
			delete(p.missing, n)
		case r.attempts == 0 || p.w.now-r.at >= nackInterval:
			r.attempts, r.at, due = r.attempts+1, p.w.now, append(due, uint16(n))
		}
	}
	for pairs := range slices.Chunk(rtcp.NackPairsFromSequenceNumbers(due), 250) {
		p.w.sendFeedback(&rtcp.TransportLayerNack{MediaSSRC: videoSSRC, Nacks: pairs})
	}
}

func (p *player) requestKeyframe() {
	p.lastPLI = p.w.now
	p.w.logEvent("keyframe request")
	p.w.sendFeedback(&rtcp.PictureLossIndication{MediaSSRC: videoSSRC})
}

func (p *player) tick(n int) {
	p.sendNACKs()
	timeout := frameTimeout
	if len(p.screen.shown) == 0 {
		timeout = keyframeTimeout
	}
	receivesKeyframe := p.w.now-p.screen.keyframePacketAt < keyframeTimeout
	if p.newest != 0 && !receivesKeyframe && p.w.now-max(p.lastPLI, p.screen.decodedAt) >= timeout {
		p.requestKeyframe()
	}
	if n%5 == 0 {
		if feedback := p.arrivals.BuildFeedbackPacket(); len(feedback) > 0 {
			p.w.sendFeedback(feedback...)
		}
	}
	if n%50 == 25 {
		p.sendReceiverReport()
	}
}

func (p *player) count(packet *rtp.Packet) {
	r := p.reception[packet.SSRC]
	if r == nil {
		r = &reception{highest: uint32(packet.SequenceNumber) - 1}
		p.reception[packet.SSRC] = r
	}
	ahead := max(0, int(int16(packet.SequenceNumber-uint16(r.highest))))
	r.highest, r.expected, r.lost = r.highest+uint32(ahead), r.expected+ahead, r.lost+ahead-1
}

func (p *player) sendReceiverReport() {
	report := &rtcp.ReceiverReport{}
	for _, ssrc := range slices.Sorted(maps.Keys(p.reception)) {
		r := p.reception[ssrc]
		block := rtcp.ReceptionReport{
			SSRC: ssrc, LastSequenceNumber: r.highest, TotalLost: uint32(max(0, r.lost)),
			FractionLost: uint8(255 * max(0, r.lost-r.lostBefore) / max(1, r.expected-r.expectedThen)),
		}
		if p.lastReport != nil && ssrc == videoSSRC {
			block.LastSenderReport, block.Delay = uint32(p.lastReport.NTPTime>>16), uint32((p.w.now-p.lastReportAt)<<16/second)
		}
		r.expectedThen, r.lostBefore, report.Reports = r.expected, r.lost, append(report.Reports, block)
	}
	p.w.sendFeedback(report)
}
