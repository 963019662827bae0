package session

import (
	"time"

	"github.com/pion/rtp"
	"github.com/pion/webrtc/v4"
)

const (
	// maxBuffered bounds the packets of a new session that wait for their turn.
	maxBuffered = 8192
	// maxTimestampGap is how far timestamps of the same moment may differ; beyond it
	// they are those of different sources.
	maxTimestampGap = 10 * time.Second
)

// arrival is a packet of a session.
type arrival struct {
	from   *liveSession
	track  *webrtc.TrackRemote
	packet *rtp.Packet
}

// splicedTrack is the media of one kind over all sessions: one sequence of packets with
// unbroken numbers.
type splicedTrack struct {
	read  func(*webrtc.TrackRemote, *rtp.Packet)
	kind  webrtc.RTPCodecType
	clock uint32

	started bool   // a packet was read: what follows is set
	last    uint32 // newest timestamp that was read, as it was given on
	seq     uint16 // newest sequence number, likewise
	at      time.Time

	seqShift  uint16 // what is added to the numbers of the present session
	timeShift uint32 // and to its timestamps

	renumber bool // seqShift is that which the next packet needs

	next []arrival // of the session to come
	cut  *cut      // nil: the present session is read
}

// cut is where a strand goes over to the next session: the present one is read up
// to a timestamp, as it is given on, and the next one after it.
type cut struct {
	at        uint32
	started   bool // a packet of the next session was read
	seqShift  uint16
	timeShift uint32
}

// readCurrent reads a packet of the present session, and tells whether a picture ends
// with it: then the next session may follow.
func (s *splicedTrack) readCurrent(a arrival) (ends bool) {
	stamp := a.packet.Timestamp + s.timeShift
	if s.cut != nil && int32(stamp-s.cut.at) > 0 {
		return false // the next session has it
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

// readNext keeps a packet of the next session until its turn, or reads it.
func (s *splicedTrack) readNext(a arrival) {
	if s.cut == nil {
		if len(s.next) < maxBuffered {
			s.next = append(s.next, a)
		}
		return
	}
	if int32(a.packet.Timestamp+s.cut.timeShift-s.cut.at) <= 0 {
		return // it was read
	}
	if !s.cut.started {
		s.cut.started, s.cut.seqShift = true, s.seq+1-a.packet.SequenceNumber
	}
	s.deliver(a, s.cut.seqShift, s.cut.timeShift)
}

// trySwitch goes over to the next session when that has what comes after the picture
// that was just read to its end, and has caught up with it; late: what there is will
// do, for the present session is gone. Offset is what the timestamps of the present
// session are ahead of those of the next.
func (s *splicedTrack) trySwitch(offset uint32, force bool) {
	if s.cut != nil || len(s.next) == 0 {
		return
	}
	shift := s.timeShift + offset
	first := int32(s.next[0].packet.Timestamp + shift - s.last)
	newest := int32(s.next[len(s.next)-1].packet.Timestamp + shift - s.last)
	far := int32(maxTimestampGap.Seconds() * float64(s.clock))
	switch {
	case !s.started || first > far || first < -far: // another source: it goes on by the time gone by
		elapsed := max(1, uint32(time.Since(s.at).Seconds()*float64(s.clock)))
		if !s.started {
			elapsed = 1
		}
		s.switchOver(s.last + elapsed - s.next[0].packet.Timestamp)
	case force || first <= 0 && newest >= 0:
		s.switchOver(shift)
	}
}

// switchOver gives on what waits of the next session and was not read yet.
func (s *splicedTrack) switchOver(shift uint32) {
	s.cut = &cut{at: s.last, timeShift: shift}
	waiting := s.next
	s.next = nil
	for _, a := range waiting {
		s.readNext(a)
	}
}

// settled tells whether the strand has nothing to wait for.
func (s *splicedTrack) settled() bool { return !s.started || s.switched() }

// switched tells whether the next session is being read.
func (s *splicedTrack) switched() bool { return s.cut != nil && s.cut.started }

// finishSwitch makes the next session the present one.
func (s *splicedTrack) finishSwitch() {
	s.renumber = s.started && !s.switched()
	if s.cut != nil {
		s.seqShift, s.timeShift = s.cut.seqShift, s.cut.timeShift
	}
	s.next, s.cut = nil, nil
}
