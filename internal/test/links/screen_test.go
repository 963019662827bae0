package links

import (
	"encoding/binary"
	"time"

	"github.com/pion/rtp"
)

const (
	// ownBuffer is the delay that a browser gives its video by itself, to keep it with the sound.
	ownBuffer = 60 * ms
	// clockWindow is the number of frames over which the screen averages their transit times.
	clockWindow = 150
	// frozenAfter is the longest gap between two frames that is no freeze.
	frozenAfter = 200 * ms
)

// screen assembles frames, and shows those that can be decoded at the times that their timestamps give.
type screen struct {
	w       *world
	packets map[int64]bool
	frames  map[int64]*frame // not yet decoded, by the number of their first packet
	next    int64            // the number after the last decoded frame

	decodedAt, keyframePacketAt time.Duration
	transit                     time.Duration // the mean of arrival time minus timestamp
	transits                    int
	leastDelay                  time.Duration // from the playout-delay extension
	shown                       []shownFrame
}

type frame struct {
	label
	received  uint16
	timestamp uint32
	repaired  bool
}

type shownFrame struct {
	at        time.Duration
	number    uint32
	timestamp uint32
}

func newScreen(w *world) screen {
	return screen{w: w, packets: map[int64]bool{}, frames: map[int64]*frame{}, decodedAt: w.join}
}

func (s *screen) isKeyframe(l label) bool { return int(l.frame)%s.w.stream.interval == 0 }

// add takes the packet with the extended sequence number n.
func (s *screen) add(n int64, p *rtp.Packet, repaired bool) {
	if n < s.next || s.packets[n] {
		return
	}
	s.packets[n] = true
	l := labelOf(p.Payload)
	first := n - int64(l.index)
	f := s.frames[first]
	if f == nil {
		f = &frame{label: l, timestamp: p.Timestamp}
		s.frames[first] = f
	}
	if f.frame != l.frame || f.timestamp != p.Timestamp {
		s.w.Fatalf("got frame %d with timestamp %d in the place of frame %d with %d", l.frame, p.Timestamp, f.frame, f.timestamp)
	}
	if s.isKeyframe(l) {
		s.keyframePacketAt = s.w.now
	}
	if limits := p.GetExtension(playoutID); limits != nil {
		s.leastDelay = time.Duration(binary.BigEndian.Uint16(limits)>>4) * 10 * ms
	}
	f.received, f.repaired = f.received+1, f.repaired || repaired
	if f.received < f.count {
		return
	}
	if !f.repaired {
		s.transits = min(s.transits+1, clockWindow)
		s.transit += (s.w.now - timeOf(f.timestamp) - s.transit) / time.Duration(s.transits)
	}
	if s.isKeyframe(l) {
		s.next = first
	}
	for f := s.frames[s.next]; f != nil && f.received == f.count; f = s.frames[s.next] {
		delete(s.frames, s.next)
		s.next += int64(f.count)
		s.show(f)
	}
}

func (s *screen) show(f *frame) {
	at := s.w.now
	if s.transits > 0 && s.w.client.playoutDelay { // other players show a frame at once
		at = max(at, timeOf(f.timestamp)+s.transit+max(ownBuffer, s.leastDelay))
	}
	if len(s.shown) > 0 {
		last := s.shown[len(s.shown)-1]
		if !s.isKeyframe(f.label) && f.frame != last.number+1 || int32(f.timestamp-last.timestamp) <= 0 {
			s.w.Fatalf("got frame %d with timestamp %d after frame %d with %d", f.frame, f.timestamp, last.number, last.timestamp)
		}
		at = max(at, last.at)
		if at-last.at > frozenAfter {
			s.w.logEvent("frame %d ends a freeze of %v", f.frame, at-last.at)
		}
	}
	s.shown, s.decodedAt = append(s.shown, shownFrame{at, f.frame, f.timestamp}), s.w.now
}

func timeOf(timestamp uint32) time.Duration { return time.Duration(timestamp) * second / 90000 }
