package frames

import (
	"cmp"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/media/bitstream"
	"github.com/sluicemedia/sluice/internal/media/packet"
)

// Assembler reassembles the RTP packets of one track into frames. It is not safe for
// concurrent use. The caller pushes packets as they arrive and takes the frames that
// are ready:
//
//	a.Push(p)
//	for u, ok := a.Next(time.Now()); ok; u, ok = a.Next(time.Now()) {
//
// Next must also be called periodically while no packets arrive, because timeouts make
// frames ready too.
//
// A video frame ends where the timestamp changes. The marker bit alone does not end a
// frame, because some senders set it on every slice or on none. A frame is therefore
// returned when the next one begins, or after Config.Hold, unless Config.TrustMarker is set.
type Assembler struct {
	cfg    Config
	video  bool
	format format
	queue  queue
	extent extent

	next    uint64 // sequence number after the last processed packet; 0 before the first
	first   uint64 // first packet of the next frame, or of the padding before it; 0 if unknown
	gap     bool   // packets are missing right before next
	time    int64  // extended timestamp of the last processed frame
	hasTime bool   // time is valid
	lost    bool   // the last processed frame was dropped
	carry   []byte // data without a picture, to be prepended to the next frame

	awaitsKeyframe bool  // frames are dropped until the next keyframe
	falseKeyframe  bool  // the last frame began like a keyframe but was not one; parameter sets may precede any frame
	leading        bool  // decoding began in an open GOP, and no trailing picture has arrived since
	gopTime        int64 // timestamp of that GOP's keyframe

	strayMarker bool // a marker bit was seen inside a frame, so markers do not prove completeness
	unmarked    bool // the last frame had no marker bit, so its absence does not prove a loss
	marked      bool // a frame has ended with a marker bit

	flushed bool
	pending Unit // the unit that Next returns next
	track   *Track

	rotation int // as the publisher last stated it, in degrees

	color    bitstream.Color // as the publisher last stated it
	keyColor bitstream.Color // at the last keyframe, which is where stored video can change it
}

// New returns an Assembler, or ErrCodec if the codec cannot be recorded.
func New(cfg Config) (*Assembler, error) {
	f, err := newFormat(cfg.Codec)
	if err != nil {
		return nil, err
	}
	if cfg.Hold <= 0 {
		cfg.Hold = defaultHold
	}
	_, isAudio := f.(*audio)
	return &Assembler{cfg: cfg, format: f, video: !isAudio, awaitsKeyframe: !isAudio}, nil
}

// Restart prepares for the packets after a discontinuity, such as a mute. It forgets all but how the
// sender sets marker bits, so that the first frame need not wait for the second.
func (a *Assembler) Restart() {
	next, _ := New(a.cfg) // the codec has been checked
	next.strayMarker, next.unmarked, next.marked = a.strayMarker, a.unmarked, a.marked
	*a = *next
}

// Push adds a packet. Packets may be out of order or retransmitted. The Assembler keeps
// p, without modifying it, until its frame is returned.
func (a *Assembler) Push(p *packet.Packet) {
	if p.Seq >= a.next {
		a.queue.put(p)
	}
}

// Buffered returns the approximate memory, in bytes, of the packets and parameter sets that the
// Assembler keeps.
func (a *Assembler) Buffered() int {
	size := a.queue.weight + len(a.carry)
	if h, ok := a.format.(*h26x); ok {
		for _, set := range h.sets {
			size += 2 * len(set.nal) // the track's configuration has a copy
		}
	}
	return size
}

// Flush marks the end of the stream. Next then returns the remaining frames without
// waiting.
func (a *Assembler) Flush() { a.flushed = true }

// Next returns the next complete frame, or a report of packets that timed out by now.
// ok is false if nothing is ready. The caller owns u.Data.
func (a *Assembler) Next(now time.Time) (u Unit, ok bool) {
	for a.pending.Data == nil && len(a.queue.packets) > 0 {
		if !a.step(now) {
			break
		}
	}
	ready := a.pending.Data != nil || a.pending.Missing != nil || a.flushed && a.pending.Dropped > 0
	if ready {
		u, a.pending = a.pending, Unit{}
	}
	return u, ready
}

// NeedKeyframe reports whether no frame can be returned until a keyframe arrives, as at
// the start of video and after a loss, or a change of color waits for one. The caller
// should then request one, and repeat the request if necessary.
func (a *Assembler) NeedKeyframe() bool {
	coming := len(a.queue.packets) > 0 && a.queue.packets[0].Key && !a.falseKeyframe
	return (a.awaitsKeyframe || a.video && a.gap || a.color != a.keyColor) && !coming
}

// step processes the head of the queue. It returns false if it has to wait for more
// packets.
func (a *Assembler) step(now time.Time) bool {
	front := a.queue.packets[0]
	switch {
	case a.next != 0 && front.Seq != a.next:
		if !a.timedOut(a.queue.missingSince(a.next-1), now) {
			return false
		}
		a.pending.Missing = append(a.pending.Missing, Range{a.next, front.Seq - 1})
		a.next, a.first, a.gap, a.carry = front.Seq, 0, true, nil
	case len(front.Payload) == 0:
		a.consume(1)
	default:
		end := a.findEnd(now)
		if end == frameOpen {
			return false
		}
		a.takeFrame(end == frameComplete)
	}
	return true
}

// timedOut reports whether to stop a wait that began at since.
func (a *Assembler) timedOut(since, now time.Time) bool {
	return a.flushed || now.Sub(since) >= a.cfg.Hold || a.queue.weight > maxHeld/2
}

// consume removes the first n packets from the queue.
func (a *Assembler) consume(n int) {
	if a.first == 0 {
		a.first = a.queue.packets[0].Seq
	}
	a.next = a.queue.packets[n-1].Seq + 1
	a.queue.drop(n)
}

// takeFrame processes the frame at the head of the queue.
func (a *Assembler) takeFrame(complete bool) {
	packets := a.queue.packets[:a.extent.last+1]
	front, arrived := packets[0], packets[len(packets)-1].Arrived
	isRemainder := a.video && a.hasTime && uint32(a.time) == front.Timestamp     // the rest of a truncated frame
	a.strayMarker = a.strayMarker || isRemainder && a.cfg.TrustMarker && !a.lost // the frame was returned too early
	if a.gap {
		complete = complete && a.format.isFrameStart(front.Payload)
		a.awaitsKeyframe, a.gap = a.video, false
	}
	j := a.format.join(packets)
	a.rotation = rotationOf(packets, a.rotation)
	if j.track != nil {
		a.color = bitstream.Color{}
	}
	a.color = colorOf(packets, a.color)
	a.consume(len(packets))
	a.extendTimestamp(front.Timestamp)
	key := j.ok && j.track != nil
	a.falseKeyframe = front.Key && !key
	switch usable := complete && j.ok && !isRemainder; {
	case usable && !j.hasMedia && len(a.carry)+len(j.data) < maxCarry:
		a.carry = append(a.carry, j.data...)
		return
	case usable && !key && a.leading && a.time < a.gopTime:
		a.pending.Dropped++ // its references are missing, but no trailing picture refers to it
		a.lost = true
	case usable && j.hasMedia && (key || !a.awaitsKeyframe):
		a.emit(j, arrived)
	default:
		a.dropFrame(isRemainder)
	}
	a.first, a.carry = 0, nil
}

// maxCarry limits the bytes kept from frames without a picture.
const maxCarry = 64 << 10

// extendTimestamp updates a.time across wraparounds. Timestamps may go backwards when
// frames are not sent in presentation order.
func (a *Assembler) extendTimestamp(timestamp uint32) {
	if !a.hasTime {
		a.hasTime, a.time = true, int64(timestamp)
	}
	a.time += int64(int32(timestamp - uint32(a.time)))
}

// emit stores a frame in the pending unit.
func (a *Assembler) emit(j joinResult, arrived time.Time) {
	a.leading, a.gopTime = a.awaitsKeyframe && j.open, a.time
	if a.leading && j.track.Codec == H265 {
		breakLink(j.data)
	}
	u := &a.pending
	u.Frame = Frame{Time: a.time, Key: j.track != nil, Data: j.data}
	if len(a.carry) > 0 {
		u.Data = slices.Concat(a.carry, j.data)
	}
	u.First, u.Last, u.Arrived = a.first, a.next-1, arrived
	u.Rotation = a.rotation
	if j.track != nil {
		a.keyColor = a.color
		a.describe(a.recolorKeyframe(*j.track))
	} else { // it may repeat the headers
		u.Data, _ = recolor(a.track.Codec, u.Data, a.keyColor)
	}
	a.awaitsKeyframe, a.lost = false, false
}

// recolorKeyframe applies the stated color to the pending keyframe, and returns t with that color.
func (a *Assembler) recolorKeyframe(t Track) Track {
	u := &a.pending
	var changed bool
	u.Data, changed = recolor(t.Codec, u.Data, a.keyColor)
	if changed {
		t = *cmp.Or(NewDescriber(t.Codec).Describe(u.Frame, t.Width, t.Height), &t)
	}
	t.SetOuterColor(a.keyColor)
	return t
}

// describe attaches t to the pending unit if it differs from the previous description.
func (a *Assembler) describe(t Track) {
	t.Rate = a.cfg.Codec.ClockRate
	if a.track == nil || !a.track.equal(&t) {
		a.track = new(t)
		a.pending.Track = a.track
	}
}

// dropFrame drops a frame. A frame whose first part was already dropped is counted only
// once.
func (a *Assembler) dropFrame(isRemainder bool) {
	if !isRemainder || !a.lost {
		a.pending.Dropped++
	}
	a.lost, a.awaitsKeyframe = true, a.video
}
