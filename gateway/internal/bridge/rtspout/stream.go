package rtspout

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/media/packet"
)

const (
	// How long packets wait for the retransmission of an earlier one, and how many may wait.
	videoHold = 400 * time.Millisecond
	audioHold = 60 * time.Millisecond
	maxHeld   = 1024

	controlPrefix = "track="
)

// stream is one track of a viewer. It implements sfu.Output. It puts packets in order, which
// clients do not do over TCP, and numbers them continuously across sources.
type stream struct {
	kind          string
	codec         webrtc.RTPCodecCapability
	payloadType   uint8
	parameterSets []string // as format parameters
	ssrc          uint32
	hold          time.Duration
	channels      *[2]int // of RTP and RTCP; nil before SETUP
	queued        chan<- struct{}

	mu         sync.Mutex       // guards the fields below; taken under the track's lock
	source     packet.Source    // nil while unbound
	next       uint64           // the source's next packet; 0 until the stream can begin
	held       []*packet.Packet // those after a gap, in order
	sequence   uint16           // of the last queued packet
	timeline   timeline
	queue      queue
	recharging bool // a timer will call charge

	reported        time.Time // when the last sender report was sent
	packets, octets uint32    // sent so far
}

// newStreams returns a stream for the first video codec and the first audio codec.
func newStreams(codecs []webrtc.RTPCodecCapability, queued chan<- struct{}) (streams []*stream) {
	add := func(kind string, hold time.Duration) {
		if i := slices.IndexFunc(codecs, func(c webrtc.RTPCodecCapability) bool { return strings.HasPrefix(c.MimeType, kind) }); i >= 0 {
			streams = append(streams, &stream{
				kind: kind, codec: codecs[i], payloadType: payloadTypeOf(codecs[i].MimeType), hold: hold, queued: queued,
				timeline: timeline{rate: codecs[i].ClockRate}, ssrc: rand.Uint32(), //nolint:gosec // the SSRC is no secret
			})
		}
	}
	add("video", videoHold)
	add("audio", audioHold)
	return streams
}

// control returns the stream's URL, relative to that of the presentation.
func (s *stream) control() string { return controlPrefix + s.kind }

func (s *stream) carries(mimeType string) bool { return strings.EqualFold(s.codec.MimeType, mimeType) }

func (s *stream) Bind(src packet.Source, _ packet.Format, backlog []*packet.Packet) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.source, s.next, s.held = src, 0, nil
	now := time.Now()
	for _, p := range backlog {
		s.add(p, now)
	}
	if s.next == 0 {
		src.RequestKeyframe()
	}
}

func (s *stream) Join(src packet.Source, f packet.Format, packets []*packet.Packet) {
	s.Bind(src, f, packets)
}

func (s *stream) Write(p *packet.Packet) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.add(p, time.Now())
}

// Hold does nothing, because the queued packets predate the mute.
func (*stream) Hold() {}

func (s *stream) Unbind(src packet.Source) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.source == src {
		s.source, s.next, s.held = nil, 0, nil
		s.charge(time.Now())
	}
}

// hasBegun reports whether the stream has had a packet of its current source.
func (s *stream) hasBegun() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.next != 0
}

func (s *stream) canStartAt(p *packet.Packet) bool {
	return len(p.Payload) > 0 && (p.Key || s.kind == "audio")
}

func (s *stream) add(p *packet.Packet, now time.Time) {
	if s.next == 0 {
		if s.source == nil || !s.canStartAt(p) {
			return
		}
		s.timeline.begin(s.source, p.Timestamp, now)
		s.next, s.reported = p.Seq, time.Time{}
	}
	at, found := slices.BinarySearchFunc(s.held, p.Seq, func(q *packet.Packet, seq uint64) int { return cmp.Compare(q.Seq, seq) })
	if !found && p.Seq >= s.next {
		s.held = slices.Insert(s.held, at, p)
		s.release(now)
	}
}

// release queues the held packets that are in order, or have waited long enough.
func (s *stream) release(now time.Time) {
	n := 0
	for _, p := range s.held {
		if p.Seq != s.next {
			if now.Sub(p.Arrived) < s.hold && len(s.held)-n <= maxHeld {
				break
			}
			s.sequence++ // so that the client sees the loss
			s.source.RequestKeyframe()
		}
		n, s.next = n+1, p.Seq+1
		if len(p.Payload) == 0 { // padding
			continue
		}
		s.sequence++
		if s.queue.push(queuedPacket{p, now, s.timeline.translate(p.Timestamp), s.sequence}, s.canStartAt(p)) {
			s.source.RequestKeyframe()
		}
		if p.Marker || s.kind == "audio" || s.queue.isDue(now) { // one write per frame
			s.wake()
		}
	}
	s.held = slices.Delete(s.held, 0, n)
	s.charge(now)
}

// charge updates the queue's account. A client that keeps up with a track is not charged for the
// payloads, which the track holds anyway: otherwise an audience that joins would count the keyframe
// cache once each. A timer looks again, because the track and the client may both stop.
func (s *stream) charge(now time.Time) {
	shared := s.source != nil && s.queue.lag(now) <= memory.MinLag
	s.queue.charge(shared)
	if shared && s.queue.size > 0 && !s.recharging {
		s.recharging = true
		time.AfterFunc(memory.MinLag, s.recharge)
	}
}

func (s *stream) recharge() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.recharging = false
	s.charge(time.Now())
}

func (s *stream) wake() {
	select {
	case s.queued <- struct{}{}:
	default:
	}
}
