package rtsp

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/base/rawio"
	"github.com/sluicemedia/sluice/internal/media/clocksync"
)

const (
	// frameTimeout is how long packets may arrive without a usable frame. It exceeds the
	// keyframe interval of cameras.
	frameTimeout = time.Minute
	// videoTimeout is how long audio is dropped while the first keyframe is awaited. Clients of
	// HLS and RTSP would take the stream for audio alone. They wait 8 s for a source.
	videoTimeout = 7 * time.Second
	// batchInterval is how late the packets of an unwatched stream are read.
	batchInterval = 50 * time.Millisecond
	// maxLead is a little below the lead from which the node paces a source.
	maxLead = 14 * time.Second
	// packetOverhead makes empty packets count towards the size of a frame.
	packetOverhead = 32
)

// ErrNoMedia means that a connection has ended before its first packet of media.
var ErrNoMedia = errors.New("no media has arrived")

// reader implements bridge.Reader.
type reader struct {
	*client
	tracks []*track // video first
	clocks *clocksync.Synchronizer
	batch  func(time.Duration)
	ready  []bridge.Frame // those that the last packet completed

	awaitsVideo bool // there is a video track, and it has had no frame
	opening     opening
	report      func(change int) // of the sizes of tracks; nil without Meter

	undecodedSince time.Time // the first packet of video after its last frame; zero without one
	lacksKeyframe  atomic.Bool
}

var (
	_ bridge.Announcer = (*reader)(nil)
	_ bridge.Batcher   = (*reader)(nil)
	_ bridge.Counter   = (*reader)(nil)
	_ bridge.Diagnoser = (*reader)(nil)
	_ bridge.Selector  = (*reader)(nil)
)

func newReader(c *client, tracks []*track) *reader {
	clocks := clocksync.New(clocksync.Config{MaxLead: maxLead, MaxBatch: batchInterval})
	for _, t := range tracks {
		t.clock.Clock = clocks.Audio
		if t.video {
			t.clock.Clock = clocks.Video
		}
	}
	return &reader{client: c, tracks: tracks, clocks: clocks, batch: rawio.Batcher(c.conn), awaitsVideo: tracks[0].video}
}

func (r *reader) Read() (f bridge.Frame, err error) {
	defer recoverAsError(&err)
	began := time.Now()
	for progress := true; len(r.ready) == 0; {
		if !slices.ContainsFunc(r.tracks, func(t *track) bool { return !t.ended }) {
			return f, io.EOF
		}
		now := time.Now()
		if now.Sub(began) > frameTimeout {
			if r.LacksKeyframe() {
				return f, bridge.ErrNoKeyframe
			}
			return f, malformed("no frame can be decoded")
		}
		if progress { // reports and responses do not count
			_ = r.conn.SetDeadline(now.Add(bridge.SilenceTimeout)) // if it fails, so does the read
		}
		if progress, err = r.readPacket(); err != nil {
			if r.clocks.Start().IsZero() {
				err = fmt.Errorf("%w: %w", ErrNoMedia, err)
			}
			return f, err
		}
	}
	f, r.ready[0] = r.ready[0], bridge.Frame{}
	r.ready = r.ready[1:]
	return f, nil
}

// Announced implements bridge.Announcer, by the SDP.
func (r *reader) Announced() bridge.Tracks {
	if s, ok := r.tracks[0].depacketizer.(*transportStream); ok {
		return s.Announced()
	}
	return bridge.Tracks{Audio: !r.tracks[len(r.tracks)-1].video, Video: r.tracks[0].video}
}

// Dropped implements bridge.Selector, by the SDP.
func (r *reader) Dropped() (kinds bridge.Tracks) {
	if s, ok := r.tracks[0].depacketizer.(*transportStream); ok {
		return s.Dropped()
	}
	for _, t := range r.tracks {
		if t.video {
			kinds.Video = t.hasOthers
		} else {
			kinds.Audio = t.hasOthers
		}
	}
	return kinds
}

// Packets implements bridge.Counter.
func (r *reader) Packets() (sum bridge.Packets) {
	for _, t := range r.tracks {
		sum.Received, sum.Lost = sum.Received+t.sequence.received, sum.Lost+t.sequence.lost
	}
	return sum
}

// LacksKeyframe implements bridge.Diagnoser.
func (r *reader) LacksKeyframe() bool { return r.lacksKeyframe.Load() }

// Batch implements bridge.Batcher.
func (r *reader) Batch() time.Time {
	until := bridge.Align(time.Now().Add(batchInterval), batchInterval)
	if r.udp == nil && !r.clocks.NeedsExactArrivals() {
		r.batch(time.Until(until))
	}
	return until
}

// Meter implements bridge.Reader.
func (r *reader) Meter(report func(change int)) { r.report = report }

// Release implements bridge.Reader.
func (r *reader) Release() { r.tracks, r.clocks, r.ready, r.opening = nil, nil, nil, opening{} }

// readPacket processes one packet and reports whether it carried media.
func (r *reader) readPacket() (isMedia bool, err error) {
	in, err := r.nextPacket()
	if err != nil {
		return false, err
	}
	t, isRTCP := r.trackOf(in.Channel, in.Payload)
	var p rtp.Packet
	switch {
	case t == nil:
	case isRTCP:
		r.handleRTCP(t, in.Payload)
	case p.Unmarshal(in.Payload) == nil:
		err = r.handleRTP(t, &p)
		return p.PayloadType == t.payloadType, err
	}
	return false, nil
}

// trackOf returns the track of a packet, or nil.
func (r *reader) trackOf(channel int, packet []byte) (_ *track, isRTCP bool) {
	// Some servers send both on one channel. RFC 5761 section 4 tells them apart.
	isRTCP = len(packet) > 1 && packet[1] >= byte(rtcp.TypeSenderReport) && packet[1] <= byte(rtcp.TypeApplicationDefined)
	for _, t := range r.tracks {
		if channel == t.channel || channel == t.channel+1 && isRTCP {
			return t, isRTCP
		}
	}
	return nil, false
}

func (r *reader) handleRTP(t *track, p *rtp.Packet) error {
	for _, other := range r.tracks {
		if other != t { // some cameras have one counter for both
			other.sequence.skip(p)
		}
	}
	now, before := time.Now(), t.buffered()+r.opening.size()
	t.receive(p, now, func(p *rtp.Packet) { r.depacketize(t, p, now) })
	if r.report != nil {
		r.report(t.buffered() + r.opening.size() - before)
	}
	if s, ok := t.depacketizer.(*transportStream); ok {
		return s.err
	}
	if t.size > bridge.MaxFrameSize {
		return malformed("a frame exceeds 8 MiB")
	}
	return nil
}

func (r *reader) depacketize(t *track, p *rtp.Packet, now time.Time) {
	if p.Timestamp != t.clock.timestamp {
		t.size = 0
	}
	t.size += p.MarshalSize() + packetOverhead
	depth := t.clock.order.depth
	pts, dts := t.clock.advance(p.Timestamp, now)
	if t.clock.order.depth > depth && !t.hasFrames { // the clock may have begun with a picture that was sent early
		t.clock.Reset()
		t.clock.setReport(t.clock.report)
	}
	r.clocks.Advance(t.clock.Clock, pts, dts, now)
	if s, ok := t.depacketizer.(*transportStream); ok {
		r.demux(t, s, p)
		return
	}
	if t.held.Format != nil && t.held.PTS != pts {
		r.deliver(t, t.held, now)
		t.held = bridge.Frame{}
	}
	decoded := false
	t.depacketizer.push(p, func(timestamp uint32, f bridge.Frame) {
		decoded = true
		t.hasFrames = true
		t.clock.probeRate(timestamp, f.Duration())
		t.clock.ObserveBurst(t.clock.stamp(timestamp), f.Duration())
		f.PTS = t.clock.stamp(timestamp)
		if t.clock.order.awaitsNext(f.PTS) {
			t.held = f
		} else {
			r.deliver(t, f, now)
		}
	})
	if t.video {
		r.watchVideo(decoded, now)
	}
}

// deliver passes on a frame whose PTS is its stamp.
func (r *reader) deliver(t *track, f bridge.Frame, now time.Time) {
	f.PTS, f.DTS = t.clock.At(f.PTS), t.clock.At(f.PTS-t.clock.order.lead(f.PTS))
	r.awaitsVideo = r.awaitsVideo && !t.video && now.Sub(r.clocks.Start()) < videoTimeout
	switch {
	case t.clock.Repeats(f.PTS):
	case r.awaitsVideo:
		r.opening.keepAudio(f)
	default:
		r.ready = r.opening.appendReady(r.ready, f)
	}
}

// watchVideo notes whether a packet of video has completed a frame.
func (r *reader) watchVideo(decoded bool, now time.Time) {
	if decoded {
		r.undecodedSince = time.Time{}
	} else if r.undecodedSince.IsZero() {
		r.undecodedSince = now
	}
	r.lacksKeyframe.Store(!decoded && now.Sub(r.undecodedSince) >= bridge.SilenceTimeout)
}

// handleRTCP reads the parts of a compound packet separately, because cameras send invalid SDES.
func (r *reader) handleRTCP(t *track, b []byte) {
	for h := new(rtcp.Header); h.Unmarshal(b) == nil; {
		size := min(len(b), 4+4*int(h.Length))
		var report rtcp.SenderReport
		if report.Unmarshal(b[:size]) == nil {
			t.clock.setReport(senderReport{report.NTPTime, report.RTPTime})
		}
		t.ended = t.ended || h.Type == rtcp.TypeGoodbye
		b = b[size:]
	}
	r.clocks.FollowReports()
}
