package bench

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/pion/interceptor/pkg/twcc"
	"github.com/pion/rtcp"
)

const (
	// feedbackInterval is libwebrtc's default interval of transport feedback.
	feedbackInterval = 100 * time.Millisecond
	// A lost packet is requested at once, and again with each feedback.
	maxRequests = 10
	maxMissing  = tallyWindow / 2
	viewerSSRC  = 1
)

// feedback is what a browser-like viewer keeps to send transport feedback and NACKs. It
// is guarded by fleet.mu.
type feedback struct {
	arrivals *twcc.Recorder
	missing  []missingPacket // of the video track, oldest first

	requested, repaired uint64 // packets
}

type missingPacket struct {
	number   uint16
	requests int
}

func newFeedback() *feedback { return &feedback{arrivals: twcc.NewRecorder(viewerSSRC)} }

// recordArrival notes a packet for the next transport feedback.
func (v *viewer) recordArrival(packet []byte, arrival int64) {
	if _, err := v.header.Unmarshal(packet); err != nil || v.answer.twccID == 0 {
		return
	}
	if number := v.header.GetExtension(v.answer.twccID); len(number) >= 2 {
		v.feedback.arrivals.Record(v.header.SSRC, binary.BigEndian.Uint16(number), (arrival-v.start.UnixNano())/1000)
	}
}

// requestGap sends a NACK for the video packets between the highest so far and number.
func (v *viewer) requestGap(ssrc uint32, number uint16) {
	t, f := &v.tracks[video], v.feedback
	gap := int(int16(number-uint16(t.high))) - 1
	if !t.started || t.ssrc != ssrc || gap <= 0 || len(f.missing)+gap > maxMissing {
		return
	}
	from := len(f.missing)
	for n := uint16(t.high) + 1; n != number; n++ {
		f.missing = append(f.missing, missingPacket{number: n})
	}
	f.requested += uint64(gap)
	v.sendRTCP(v.nack(f.missing[from:]))
}

// nack returns a request for packets, and counts it in them.
func (v *viewer) nack(packets []missingPacket) rtcp.Packet {
	numbers := make([]uint16, len(packets))
	for i := range packets {
		packets[i].requests++
		numbers[i] = packets[i].number
	}
	return &rtcp.TransportLayerNack{SenderSSRC: viewerSSRC, MediaSSRC: v.tracks[video].ssrc, Nacks: rtcp.NackPairsFromSequenceNumbers(numbers)}
}

// repair stops the requests for a packet, and reports whether it was missing.
func (f *feedback) repair(number uint16) bool {
	i := slices.IndexFunc(f.missing, func(m missingPacket) bool { return m.number == number })
	if i < 0 {
		return false
	}
	f.missing = slices.Delete(f.missing, i, i+1)
	f.repaired++
	return true
}

// handleRTX counts a retransmission (RFC 4588) as the packet that it repairs. Padding
// and repetitions, with which servers probe the link, are not media.
func (v *viewer) handleRTX(b []byte, arrival int64, now time.Time) {
	if !v.connected {
		return
	}
	payload, ok := v.decrypt(b)
	if !ok || len(payload) < 2 {
		return
	}
	number := binary.BigEndian.Uint16(payload)
	if !v.feedback.repair(number) {
		return
	}
	t := &v.tracks[video]
	t.count(t.ssrc, number, len(b))
	if v.sampled {
		v.readVideo(payload[2:], arrival, now)
	}
}

// sendFeedback reports the arrivals since the last call, and repeats the NACKs.
func (v *viewer) sendFeedback() {
	f := v.feedback
	if packets := f.arrivals.BuildFeedbackPacket(); len(packets) > 0 {
		v.sendRTCP(packets...)
	}
	f.missing = slices.DeleteFunc(f.missing, func(m missingPacket) bool { return m.requests == maxRequests })
	if len(f.missing) > 0 {
		v.sendRTCP(v.nack(f.missing))
	}
}

// sendRTCP sends packets in one datagram. It ignores errors, as keepAlive does.
func (v *viewer) sendRTCP(packets ...rtcp.Packet) {
	if !v.connected {
		return
	}
	raw, err := rtcp.Marshal(packets)
	if err == nil {
		raw, err = v.out.EncryptRTCP(nil, raw, nil)
	}
	if err == nil {
		_ = v.sock.send(raw)
	}
}
