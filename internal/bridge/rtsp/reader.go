package rtsp

import (
	"io"
	"slices"
	"time"

	"github.com/bluenviron/gortsplib/v5/pkg/base"
	"github.com/pion/rtcp"
	"github.com/pion/rtp"

	"github.com/sluicemedia/sluice/internal/bridge"
)

const (
	// frameTimeout is how long packets may arrive without a usable frame. It exceeds the
	// keyframe interval of cameras.
	frameTimeout = time.Minute
	// videoTimeout is how long audio is dropped while the first keyframe is awaited. Clients of
	// HLS and RTSP would take the stream for audio alone. They wait 8 s for a source.
	videoTimeout = 7 * time.Second
	// packetOverhead makes empty packets count towards the size of a frame.
	packetOverhead = 32
)

// reader implements bridge.Reader.
type reader struct {
	*client
	tracks []*track       // video first
	start  time.Time      // arrival of the first packet
	ready  []bridge.Frame // those that the last packet completed

	awaitsVideo bool             // there is a video track, and it has had no frame
	report      func(change int) // of the sizes of tracks; nil without Meter
}

// track is one RTP stream.
type track struct {
	video        bool
	url          *base.URL
	channel      int // of RTP; RTCP has the next
	payloadType  uint8
	depacketizer depacketizer
	clock        clock
	size         int  // of the packets with the current timestamp, in bytes
	ended        bool // the server has sent BYE

	ssrc     uint32 // of the last packet of payloadType
	sequence uint16 // of that packet, minus skipped
	skipped  uint16 // packets of other types, which have used up sequence numbers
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
			return f, malformed("no frame can be decoded")
		}
		if progress { // reports and responses do not count
			_ = r.conn.SetDeadline(now.Add(bridge.SilenceTimeout)) // if it fails, so does the read
		}
		if progress, err = r.readPacket(); err != nil {
			return f, err
		}
	}
	f, r.ready = r.ready[0], r.ready[1:]
	return f, nil
}

// Meter implements bridge.Metered.
func (r *reader) Meter(report func(change int)) { r.report = report }

// Release implements bridge.Releaser.
func (r *reader) Release() { r.tracks, r.ready = nil, nil }

// readPacket processes one packet and reports whether it carried media.
func (r *reader) readPacket() (isMedia bool, err error) {
	in, err := r.nextPacket()
	if err != nil {
		return false, err
	}
	for _, t := range r.tracks {
		var p rtp.Packet
		switch {
		case in.Channel == t.channel+1:
			r.handleRTCP(t, in.Payload)
		case in.Channel != t.channel || p.Unmarshal(in.Payload) != nil:
		case p.PayloadType == t.payloadType:
			p.SequenceNumber -= t.skipped
			t.ssrc, t.sequence = p.SSRC, p.SequenceNumber
			return true, r.handleRTP(t, &p, len(in.Payload))
		case p.SSRC == t.ssrc && p.SequenceNumber-t.skipped == t.sequence+1: // such as a camera's metadata
			t.skipped++
		}
	}
	return false, nil
}

func (r *reader) handleRTP(t *track, p *rtp.Packet, size int) error {
	if r.start.IsZero() {
		r.start = time.Now()
	}
	if !t.clock.started {
		t.clock.start(p.Timestamp, time.Since(r.start))
		for _, other := range r.tracks {
			if other != t {
				t.clock.alignStart(&other.clock)
			}
		}
	}
	before := t.size
	if p.Timestamp != t.clock.timestamp {
		t.size = 0
	}
	t.size += size + packetOverhead
	if t.size > bridge.MaxFrameSize {
		return malformed("a frame exceeds 8 MiB")
	}
	if r.report != nil {
		r.report(t.size - before)
	}
	t.clock.advance(p.Timestamp)
	t.depacketizer.push(p, func(timestamp uint32, f bridge.Frame) {
		f.PTS = t.clock.at(timestamp)
		f.DTS = f.PTS
		r.awaitsVideo = r.awaitsVideo && !t.video && time.Since(r.start) < videoTimeout
		if !t.clock.repeats(f.PTS) && !r.awaitsVideo {
			r.ready = append(r.ready, f)
		}
	})
	return nil
}

// handleRTCP reads the parts of a compound packet separately, because cameras send invalid SDES.
func (r *reader) handleRTCP(t *track, b []byte) {
	for h := new(rtcp.Header); h.Unmarshal(b) == nil; {
		size := min(len(b), 4+4*int(h.Length))
		var report rtcp.SenderReport
		if report.Unmarshal(b[:size]) == nil {
			t.clock.reportNTP, t.clock.reportRTP = report.NTPTime, report.RTPTime
		}
		t.ended = t.ended || h.Type == rtcp.TypeGoodbye
		b = b[size:]
	}
	if len(r.tracks) == 2 {
		r.tracks[1].clock.follow(&r.tracks[0].clock)
	}
}
