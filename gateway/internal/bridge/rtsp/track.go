package rtsp

import (
	"time"

	"github.com/bluenviron/gortsplib/v5/pkg/base"
	"github.com/pion/rtp"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
)

// audioTypeRun is the number of packets in a row that make audio change its payload type. Fewer
// may be comfort noise or metadata.
const audioTypeRun = 5

// maxTypeChanges limits the work that a server can cause, because each change reads the SDP again.
const maxTypeChanges = 256

// track is one RTP stream. Where its packets contradict the SDP, it goes by the packets.
type track struct {
	encoding
	url          *base.URL
	section      *sdpSection
	channel      int // of RTP; RTCP has the next
	payloadType  uint8
	depacketizer depacketizer
	sequence     sequencer
	clock        clock
	held         bridge.Frame // with its stamp as PTS; see decodingOrder.awaitsNext
	size         int          // of the packets with the current timestamp, in bytes
	ended        bool         // the server has sent BYE
	hasOthers    bool         // the SDP has further tracks of this kind, which are not played

	announcedType uint8
	confirmed     bool // a packet has had announcedType
	hasFrames     bool
	typeChanges   int
	otherType     uint8 // of the last packets that were not used
	otherRun      int   // their number
}

func newTrack(u *base.URL, section *sdpSection, payloadType uint8) *track {
	t := &track{url: u, section: section, payloadType: payloadType, announcedType: payloadType}
	e, _ := parseEncoding(section, payloadType)
	t.use(e, newDepacketizer(e))
	return t
}

// buffered returns the bytes that the track keeps.
func (t *track) buffered() int { return t.size + t.sequence.size() + len(t.held.Data) }

// use starts the track afresh with an encoding.
func (t *track) use(e encoding, d depacketizer) {
	t.encoding, t.depacketizer, t.hasFrames = e, d, false
	t.clock = clock{Clock: t.clock.Clock, rate: int64(e.rate), mayReorder: e.video}
	if t.clock.Clock != nil { // the reader sets it
		t.clock.Reset()
	}
}

// receive passes on the packets of the track's media that p completes, in order. Their numbers
// have a gap only after a loss.
func (t *track) receive(p *rtp.Packet, now time.Time, use func(*rtp.Packet)) {
	if t.changesType(p.PayloadType) {
		t.typeChanges++
		t.adoptType(p.PayloadType)
	}
	if p.PayloadType != t.payloadType {
		t.sequence.skip(p)
		return
	}
	t.otherRun = 0
	t.confirmed = t.confirmed || p.PayloadType == t.announcedType
	if codec := detectCodec(t.encoding, p.Payload); codec != t.name {
		t.name, t.fmtp = codec, ""
		t.depacketizer = newDepacketizer(t.encoding)
	}
	t.sequence.push(p, now, use)
}

// changesType reports whether the media seems to have the payload type of a new packet.
func (t *track) changesType(to uint8) bool {
	switch {
	case to == t.payloadType, t.confirmed && t.video, t.typeChanges == maxTypeChanges:
		return false
	case to == t.announcedType && !t.confirmed:
		return true
	case t.video: // other data yields no frame
		return !t.hasFrames
	case to != t.otherType:
		t.otherType, t.otherRun = to, 0
	}
	t.otherRun++
	return t.otherRun == audioTypeRun
}

// adoptType changes the payload type, unless it stands for a codec that is not supported.
func (t *track) adoptType(payloadType uint8) {
	const firstUnassigned = 35 // RFC 3551 section 6
	e, known := parseEncoding(t.section, payloadType)
	if !known && !t.confirmed && payloadType >= firstUnassigned {
		e = t.encoding
	}
	if d := newDepacketizer(e); isSupported(d) {
		t.payloadType, t.sequence = payloadType, sequencer{lossy: t.sequence.lossy}
		t.use(e, d)
	}
}
