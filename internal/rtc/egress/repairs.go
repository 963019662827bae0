package egress

import (
	"cmp"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

const (
	// repairOverdraft is how many bytes of retransmissions may be sent to a full link. Waiting
	// would only add to the freeze that a few lost packets cause.
	repairOverdraft = 4000
	// maxRepairs limits the retransmissions that wait, like a browser's list of missing packets.
	maxRepairs = 1000
	// nackMargin is added to the round trip, for the time that a receiver takes to react.
	nackMargin = 20 * time.Millisecond
)

// repair is a retransmission that waits for room on the link. After an outage, a viewer requests
// more than the link's queue holds, and gives up within a second.
type repair struct {
	lookup
	packet *packet.Packet
}

// mustDeferRepair reports whether a retransmission has to wait. Viewer.mu must be held.
func (s *Stream) mustDeferRepair() bool {
	return s.kind == "video" && (len(s.repairs) > 0 || s.viewer.spare.isFull(repairOverdraft))
}

// deferRepair queues a retransmission, unless it waits already or is under way. Viewer.mu must be held.
func (s *Stream) deferRepair(l lookup, p *packet.Packet, now time.Time) {
	v := s.viewer
	i, waits := slices.BinarySearchFunc(s.repairs, l.index, func(r repair, index uint64) int { return cmp.Compare(r.index, index) })
	underWay := s.retransmits != nil && s.retransmits.isRecent(l.index, now.Sub(v.start), v.stats.RTT+nackMargin)
	if waits || underWay || l.index < s.keyStart && s.lateness(l.from, p) > skipThreshold {
		return
	}
	s.noteDamage(l.index) // the viewer may have given up by the time that it could ask again
	if len(s.repairs) < maxRepairs {
		s.repairs = slices.Insert(s.repairs, i, repair{l, p})
		s.startPacing()
	}
}

// sendDeferredRepair sends the oldest retransmission that waits. Viewer.mu must be held and the keys set.
func (s *Stream) sendDeferredRepair(out *batch, now time.Time) {
	r := s.repairs[0]
	s.repairs[0], s.repairs = repair{}, s.repairs[1:]
	if len(s.repairs) == 0 {
		s.repairs = nil
	}
	if !r.from.invalid && r.index >= s.repairFrom {
		s.resendPacket(out, r.lookup, r.packet, now)
	}
}

// dropStaleRepairs gives up the retransmissions that wait, and the packets behind them, if a new
// keyframe is far ahead of them. Viewer.mu must be held.
func (s *Stream) dropStaleRepairs(key *packet.Packet) {
	if len(s.repairs) == 0 || s.repairs[0].from != s.current {
		return
	}
	ahead := int32(key.Timestamp - s.repairs[0].packet.Timestamp)
	if float64(ahead) <= skipThreshold.Seconds()*float64(s.current.format.ClockRate) {
		return
	}
	s.repairs, s.repairFrom = nil, s.next
	if s.catchup != nil && s.catchup.isLive {
		s.abandon()
	}
}
