package whipclient

import (
	"time"

	"github.com/pion/rtp"
	"github.com/pion/webrtc/v4"
)

const (
	// maxBuffered limits the packets of the next session that are buffered until the
	// switch.
	maxBuffered = 8192
	// maxTimestampGap is the largest timestamp difference between two sessions that
	// still counts as the same source.
	maxTimestampGap = 10 * time.Second
)

// arrival is a packet and the session and track that it came from.
type arrival struct {
	from   *liveSession
	track  *webrtc.TrackRemote
	packet *rtp.Packet
}

// splicedTrack joins the audio or the video of successive sessions into one stream with
// continuous sequence numbers and timestamps.
type splicedTrack struct {
	read  func(*webrtc.TrackRemote, *rtp.Packet)
	kind  webrtc.RTPCodecType
	clock uint32

	started bool   // a packet has been delivered, so the next three fields are valid
	last    uint32 // newest timestamp delivered, after shifting
	seq     uint16 // newest sequence number delivered, after shifting
	at      time.Time

	seqShift  uint16 // added to the current session's sequence numbers
	timeShift uint32 // added to the current session's timestamps

	renumber bool // recompute seqShift from the next packet

	next []arrival // buffered packets of the next session
	cut  *cut      // nil until the switch begins
}

// cut is the point at which a track switches sessions. The current session supplies the
// packets up to the shifted timestamp at, and the next session those after it.
type cut struct {
	at        uint32
	started   bool // a packet of the next session has been delivered
	seqShift  uint16
	timeShift uint32
}

// readCurrent delivers a packet of the current session. It reports whether the packet
// ends a frame, after which the track may switch.
func (s *splicedTrack) readCurrent(a arrival) (ends bool) {
	stamp := a.packet.Timestamp + s.timeShift
	if s.cut != nil && int32(stamp-s.cut.at) > 0 {
		return false // the next session supplies it
	}
	if s.renumber {
		s.renumber, s.seqShift = false, s.seq+1-a.packet.SequenceNumber
	}
	s.deliver(a, s.seqShift, s.timeShift)
	return s.cut == nil && stamp == s.last && (a.packet.Marker || s.kind == webrtc.RTPCodecTypeAudio)
}

func (s *splicedTrack) deliver(a arrival, seqShift uint16, timeShift uint32) {
	p := a.packet
	p.SequenceNumber += seqShift
	p.Timestamp += timeShift
	if !s.started || int16(p.SequenceNumber-s.seq) > 0 {
		s.seq = p.SequenceNumber
	}
	if !s.started || int32(p.Timestamp-s.last) > 0 {
		s.last, s.at = p.Timestamp, time.Now()
	}
	s.started = true
	s.read(a.track, p)
}

// readNext buffers a packet of the next session, or delivers it once the switch has
// begun.
func (s *splicedTrack) readNext(a arrival) {
	if s.cut == nil {
		if len(s.next) < maxBuffered {
			s.next = append(s.next, a)
		}
		return
	}
	if int32(a.packet.Timestamp+s.cut.timeShift-s.cut.at) <= 0 {
		return // already delivered from the current session
	}
	if !s.cut.started {
		s.cut.started, s.cut.seqShift = true, s.seq+1-a.packet.SequenceNumber
	}
	s.deliver(a, s.cut.seqShift, s.cut.timeShift)
}

// trySwitch switches to the next session if its buffered packets span the end of the
// last delivered frame. With force, which means that the current session is gone, it
// switches even if they do not. The offset is how far the current session's timestamps
// are ahead of the next one's.
func (s *splicedTrack) trySwitch(offset uint32, force bool) {
	if s.cut != nil || len(s.next) == 0 {
		return
	}
	shift := s.timeShift + offset
	first := int32(s.next[0].packet.Timestamp + shift - s.last)
	newest := int32(s.next[len(s.next)-1].packet.Timestamp + shift - s.last)
	far := int32(maxTimestampGap.Seconds() * float64(s.clock))
	switch {
	case !s.started || first > far || first < -far: // a different source: advance by the elapsed time
		elapsed := max(1, uint32(time.Since(s.at).Seconds()*float64(s.clock)))
		if !s.started {
			elapsed = 1
		}
		s.switchOver(s.last + elapsed - s.next[0].packet.Timestamp)
	case force || first <= 0 && newest >= 0:
		s.switchOver(shift)
	}
}

// switchOver sets the cut and delivers the buffered packets that follow it.
func (s *splicedTrack) switchOver(shift uint32) {
	s.cut = &cut{at: s.last, timeShift: shift}
	waiting := s.next
	s.next = nil
	for _, a := range waiting {
		s.readNext(a)
	}
}

// settled reports whether the track has switched or has never delivered a packet.
func (s *splicedTrack) settled() bool { return !s.started || s.switched() }

// switched reports whether the track delivers packets of the next session.
func (s *splicedTrack) switched() bool { return s.cut != nil && s.cut.started }

// finishSwitch makes the next session the current one.
func (s *splicedTrack) finishSwitch() {
	s.renumber = s.started && !s.switched()
	if s.cut != nil {
		s.seqShift, s.timeShift = s.cut.seqShift, s.cut.timeShift
	}
	s.next, s.cut = nil, nil
}
