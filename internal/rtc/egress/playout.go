package egress

import (
	"time"

	"github.com/sluicemedia/sluice/internal/base/rtptime"
	"github.com/sluicemedia/sluice/internal/media/packet"
)

// The playout-delay extension holds two limits of 12 bits each.
const (
	playoutUnit     = 10 * time.Millisecond
	maxPlayoutUnits = 1<<12 - 1
)

// Parameters of AdaptPlayoutDelay.
const (
	// firstBuffer is the first delay. It exceeds a browser's own by less than a viewer notices.
	firstBuffer = 100 * time.Millisecond
	// bufferStep is the change per second. libwebrtc moves the sound only in response to an offset, and
	// needs one of about ten steps to keep up.
	bufferStep = 7 * time.Millisecond
	// maxBuffer limits the delay. A later packet belongs to an outage, which no buffer hides.
	maxBuffer = 500 * time.Millisecond
	// decodeTime is how much earlier than its display a frame is needed.
	decodeTime = 20 * time.Millisecond
	// defaultMostDelay is libwebrtc's own limit. A lower one would override its lip sync.
	defaultMostDelay = 10 * time.Second
	// Late packets within lateEventGap are one event. The buffer grows while events keep coming within
	// growWithin, and shrinks after none has needed it for bufferHold.
	lateEventGap, growWithin, bufferHold = 200 * time.Millisecond, 4 * time.Second, 15 * time.Second
)

// SetPlayoutDelay asks the receiver to buffer each frame for a time between least and most,
// which are rounded down to 10 ms and limited to 40.95 s. It replaces the source's
// playout-delay extension.
//
// It does nothing if that extension was not negotiated. Only the first call counts, and only
// before the first packet: without RTX, a retransmission must repeat the original header.
func (s *Stream) SetPlayoutDelay(least, most time.Duration) {
	s.viewer.mu.Lock()
	defer s.viewer.mu.Unlock()
	id := s.ids[packet.ExtensionPlayoutDelay]
	if id == 0 || s.sent {
		return
	}
	s.playoutDelay, s.buffer = encodePlayoutDelay(id, least, most), nil
	s.ids[packet.ExtensionPlayoutDelay] = 0 // stops forwarding
}

// encodePlayoutDelay returns the value of header.playoutDelay.
func encodePlayoutDelay(id uint8, least, most time.Duration) uint32 {
	units := func(d time.Duration) uint32 { return uint32(min(max(0, d/playoutUnit), maxPlayoutUnits)) }
	return uint32(id)<<24 | units(least)<<12 | units(max(least, most))
}

// AdaptPlayoutDelay asks the receiver to buffer frames for as long as a repair takes, while repairs
// are frequent, and for at most half a second. On a clean link nothing is sent.
//
// It does nothing without the playout-delay extension and RTX, after SetPlayoutDelay, and for a
// source that sets its own playout delay.
func (s *Stream) AdaptPlayoutDelay() {
	s.viewer.mu.Lock()
	defer s.viewer.mu.Unlock()
	if id := s.ids[packet.ExtensionPlayoutDelay]; id != 0 {
		s.buffer = &adaptiveBuffer{id: id}
	}
}

// playoutElement returns the playout-delay element that the gateway writes for p, or 0.
// Viewer.mu must be held.
func (s *Stream) playoutElement(b *binding, p *packet.Packet) uint32 {
	if s.buffer == nil {
		return s.playoutDelay
	}
	for _, e := range p.Extensions {
		b.delays = b.delays || e.Kind == packet.ExtensionPlayoutDelay
	}
	if b.delays || !s.rtx(b) {
		return 0
	}
	return s.buffer.element
}

// lateness returns how long after its frame's turn a packet is sent. Viewer.mu must be held.
func (s *Stream) lateness(b *binding, p *packet.Packet) time.Duration {
	const frameTime = time.Second / 30 // s.last is up to that old
	return rtptime.Duration32(int32(s.last-b.timestamp(p)), max(1, b.format.ClockRate)) + frameTime/2
}

// adaptiveBuffer chooses the least playout delay from the packets that come late. Its methods do
// nothing if it is nil.
type adaptiveBuffer struct {
	id      uint8
	events  [3]lateEvent // the newest first
	least   time.Duration
	needed  time.Time // when the events last called for least
	element uint32    // 0 until least is first raised; a receiver keeps the last value
}

// lateEvent is a packet that reaches the viewer late, or several close together.
type lateEvent struct {
	at       time.Time
	lateness time.Duration
}

// observe records a packet that reaches the viewer late.
func (a *adaptiveBuffer) observe(lateness time.Duration, now time.Time) {
	if a == nil || lateness > maxBuffer {
		return
	}
	if now.Sub(a.events[0].at) >= lateEventGap {
		copy(a.events[1:], a.events[:])
		a.events[0] = lateEvent{at: now}
	}
	a.events[0].lateness = max(a.events[0].lateness, lateness)
}

// adjust moves the delay by one step. It is called about once a second.
func (a *adaptiveBuffer) adjust(now time.Time) {
	if a == nil {
		return
	}
	var wanted time.Duration
	if e := a.events; now.Sub(e[2].at) < bufferHold {
		median := max(min(e[0].lateness, e[1].lateness), min(max(e[0].lateness, e[1].lateness), e[2].lateness))
		wanted = min(median+decodeTime, maxBuffer)
	}
	if wanted >= a.least {
		a.needed = now
	}
	switch {
	case wanted > max(a.least, firstBuffer) && now.Sub(a.events[0].at) < growWithin:
		a.least = min(max(a.least+bufferStep, firstBuffer), wanted)
	case a.least > playoutUnit && now.Sub(a.needed) >= bufferHold:
		// At 0, Chromium would change to a renderer that ignores timestamps, for the rest of the session.
		a.least = max(a.least-bufferStep, playoutUnit)
	default:
		return
	}
	a.element = encodePlayoutDelay(a.id, a.least, defaultMostDelay)
}
