package sfu

import (
	"sync"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/webrtc/v4"
)

// nacksPerPacket limits the sequence numbers in one RTCP packet. A loss burst is split
// across several.
const nacksPerPacket = 64

// receiver holds a track's receive-side state: losses, keyframe requests and counters.
// The packet path, feedbackLoop and viewers' requests all use it, so its lock is held
// only briefly.
type receiver struct {
	pli, fir bool // negotiated keyframe request types; immutable
	relayed  bool // the upstream node caches a keyframe and asks the publisher if necessary
	sender   uint32
	media    uint32

	mu         sync.Mutex // guards the fields below
	losses     lossTracker
	requests   keyframeRequester
	firs       uint8
	packets    uint64
	bytes      uint64
	duplicates uint64
	malformed  uint64
	meter      rateMeter
	frames     rateMeter // counts frames, not bytes
	largest    int       // largest payload in bytes since the last takeLargest
}

func newReceiver(feedback []webrtc.RTCPFeedback, sender, media uint32, now time.Time) *receiver {
	r := &receiver{sender: sender, media: media, meter: rateMeter{epoch: now}, frames: rateMeter{epoch: now}}
	for _, f := range feedback {
		switch f {
		case webrtc.RTCPFeedback{Type: "nack"}:
			r.losses.nackEnabled = true
		case webrtc.RTCPFeedback{Type: "nack", Parameter: "pli"}:
			r.pli = true
		case webrtc.RTCPFeedback{Type: "ccm", Parameter: "fir"}:
			r.fir = true
		}
	}
	return r
}

// arrived records a packet that is not a duplicate. key marks the start of a keyframe
// and last the end of any frame. It reports whether feedbackLoop must recompute its
// deadlines.
func (r *receiver) arrived(seq uint64, size int, key, last bool, now time.Time) (urgent bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.packets++
	r.bytes += uint64(size)
	r.largest = max(r.largest, size)
	r.meter.add(size, now)
	if last {
		r.frames.add(1, now)
	}
	urgent, outage := r.losses.arrived(seq, now)
	if outage {
		urgent = r.requestKeyframeLocked() || urgent
	}
	if key {
		r.requests.arrived(now)
	}
	return urgent
}

// takeLargest returns the largest payload size since the previous call.
func (r *receiver) takeLargest() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	n := r.largest
	r.largest = 0
	return n
}

func (r *receiver) countDuplicate() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.duplicates++
}

func (r *receiver) countMalformed() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.malformed++
}

func (r *receiver) restart() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.losses.restart()
}

// requestKeyframe schedules a keyframe request. It returns false if the publisher
// supports neither PLI nor FIR.
func (r *receiver) requestKeyframe() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.requestKeyframeLocked()
}

func (r *receiver) requestKeyframeLocked() bool {
	if !r.pli && !r.fir {
		return false
	}
	r.requests.want()
	return true
}

// responsiveness reports whether the publisher responds quickly to keyframe requests,
// and whether there is enough information to know.
func (r *receiver) responsiveness() (fast, known bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.relayed {
		return false, true
	}
	return r.requests.fast(), r.requests.known() || !r.pli && !r.fir
}

// requestState returns the time of the oldest unanswered keyframe request (zero if
// none), whether the last series of requests was answered in time, and whether the
// publisher supports PLI or FIR.
func (r *receiver) requestState() (since time.Time, responsive, supported bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.requests.firstRequest, r.requests.responsive, r.pli || r.fir
}

// due returns the feedback to send now. Each packet needs its own datagram, because
// ffmpeg reads only the first RTCP packet of a datagram. timedOut reports that a
// keyframe request went unanswered. next is the next deadline, or the zero time if
// there is none.
func (r *receiver) due(now time.Time) (pkts []rtcp.Packet, timedOut bool, next time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for nacks := r.losses.sweep(now); len(nacks) > 0; {
		n := min(len(nacks), nacksPerPacket)
		pkts = append(pkts, &rtcp.TransportLayerNack{
			SenderSSRC: r.sender, MediaSSRC: r.media, Nacks: rtcp.NackPairsFromSequenceNumbers(nacks[:n]),
		})
		nacks = nacks[n:]
	}
	send, timedOut := r.requests.due(now)
	if send {
		pkts = append(pkts, r.newKeyframeRequest())
	}
	next = r.losses.next()
	if t := r.requests.next(); next.IsZero() || !t.IsZero() && t.Before(next) {
		next = t
	}
	return pkts, timedOut, next
}

func (r *receiver) newKeyframeRequest() rtcp.Packet {
	if r.pli {
		return &rtcp.PictureLossIndication{SenderSSRC: r.sender, MediaSSRC: r.media}
	}
	r.firs++
	return &rtcp.FullIntraRequest{
		SenderSSRC: r.sender, MediaSSRC: r.media,
		FIR: []rtcp.FIREntry{{SSRC: r.media, SequenceNumber: r.firs}},
	}
}

// rates returns the current bitrate and frame rate.
func (r *receiver) rates(now time.Time) (bitrate uint64, fps float64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.meter.rate(now), float64(r.frames.rate(now)) / 8
}

func (r *receiver) stats(now time.Time) TrackStats {
	r.mu.Lock()
	defer r.mu.Unlock()
	return TrackStats{
		Packets: r.packets, Bytes: r.bytes,
		Lost: r.losses.lost, Duplicates: r.duplicates, Malformed: r.malformed,
		NACKs: r.losses.requested, Recovered: r.losses.recovered,
		PLIs: r.requests.total, Bitrate: r.meter.rate(now),
	}
}

// rateMeter measures a bitrate over the last two seconds.
type rateMeter struct {
	epoch time.Time
	slots [9]uint64 // bytes per slot, including the current partial one
	at    int64     // number of the current slot
}

const meterSlot = 250 * time.Millisecond

func (m *rateMeter) add(size int, now time.Time) {
	m.advance(now)
	m.slots[m.at%int64(len(m.slots))] += uint64(size)
}

func (m *rateMeter) advance(now time.Time) {
	at := int64(now.Sub(m.epoch) / meterSlot)
	if at-m.at > int64(len(m.slots)) {
		m.at = at - int64(len(m.slots))
	}
	for m.at < at {
		m.at++
		m.slots[m.at%int64(len(m.slots))] = 0
	}
}

// rate returns the bitrate in bit/s.
func (m *rateMeter) rate(now time.Time) uint64 {
	m.advance(now)
	var sum uint64
	for i, n := range m.slots {
		if int64(i) != m.at%int64(len(m.slots)) || m.at < int64(len(m.slots)-1) {
			sum += n
		}
	}
	if m.at < int64(len(m.slots)-1) { // the window is not full yet
		return sum * 8 * uint64(time.Second) / uint64(max(now.Sub(m.epoch), meterSlot))
	}
	return sum * 8 * uint64(time.Second) / uint64(meterSlot*time.Duration(len(m.slots)-1))
}
