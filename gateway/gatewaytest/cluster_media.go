//go:build linux

package gatewaytest

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/pion/rtp"
	"github.com/pion/rtp/codecs"
	"github.com/pion/webrtc/v4"
)

// Studio generates numbered frames at a fixed rate, independently of any connection.
// Several connections can send its track at once, so a publisher can move without
// skipping a frame.
type Studio struct {
	Track *webrtc.TrackLocalStaticRTP
	Sent  Reel

	codec Codec
	end   context.CancelFunc
	work  sync.WaitGroup
}

// StartStudio generates frames until the test ends: fake VP8 if film is nil, or else
// the H264 stream film in a loop. There is a keyframe every second and none on request.
func StartStudio(t testing.TB, film []byte) *Studio {
	t.Helper()
	s := &Studio{codec: numberedCodec(film != nil)}
	var err error
	s.Track, err = webrtc.NewTrackLocalStaticRTP(s.codec.Parameters.RTPCodecCapability, "video", "studio")
	if err != nil {
		t.Fatal(err)
	}
	frame := func(n int) []byte { return s.codec.Frame(n, n%30 == 0) }
	if film != nil {
		units := accessUnits(film)
		frame = func(n int) []byte {
			// Decoders ignore data after the end of a slice.
			unit := units[n%len(units)]
			return append(slices.Clip(unit), filler(n, frameNumberLen)...)
		}
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(t.Context()))
	s.end = cancel
	s.work.Go(func() { s.run(ctx, frame) })
	t.Cleanup(s.Stop)
	return s
}

// Stop stops generating frames.
func (s *Studio) Stop() {
	s.end()
	s.work.Wait()
}

// numberedCodec returns the codec of a Studio: H264 for a film, otherwise VP8.
func numberedCodec(film bool) Codec {
	name := "VP8"
	if film {
		name = "H264"
	}
	for _, c := range Codecs() {
		if c.Name == name {
			return c
		}
	}
	return Codec{}
}

func (s *Studio) run(ctx context.Context, frame func(int) []byte) {
	payloader := rtp.Payloader(&codecs.VP8Payloader{})
	if s.codec.Name == "H264" {
		payloader = &codecs.H264Payloader{}
	}
	packetizer := rtp.NewPacketizer(1200, 0, 0, payloader, rtp.NewRandomSequencer(), s.codec.Parameters.ClockRate)
	began := time.Now()
	for n := 0; ; n++ {
		// Use the clock rather than a ticker, to catch up after the machine was busy.
		select {
		case <-time.After(time.Until(began.Add(time.Duration(n) * frameTime))):
		case <-ctx.Done():
			return
		}
		packets := packetizer.Packetize(frame(n), 3000)
		s.Sent.Saw(n, time.Now())
		for _, p := range packets {
			if err := s.Track.WriteRTP(p); err != nil && !errors.Is(err, io.ErrClosedPipe) {
				break // a closing connection loses its frames, as intended
			}
		}
	}
}

// Peer returns a peer connection that reaches the cluster from outside. It offers the
// codec of s, or both Studio codecs if s is nil.
func (c *Cluster) Peer(s *Studio) (*webrtc.PeerConnection, error) {
	list := []Codec{numberedCodec(true), numberedCodec(false)}
	if s != nil {
		list = []Codec{s.codec}
	}
	var failed error
	api := newAPI(c.t, list, func(s *webrtc.SettingEngine) { failed = c.tune(s) })
	if failed != nil {
		return nil, failed
	}
	return api.NewPeerConnection(webrtc.Configuration{})
}

// Watch records the completion time of every frame of a track, until the track ends.
func (r *Reel) Watch(track *webrtc.TrackRemote) {
	var a frameAssembler
	for {
		packet, _, err := track.ReadRTP()
		if err != nil {
			return
		}
		if number := a.add(packet, track.Codec().MimeType); number >= 0 {
			r.Saw(number, time.Now())
		}
	}
}

// frameAssembler detects complete frames among the most recent packets of a track.
type frameAssembler [1024]struct {
	present      bool
	seq          uint16
	timestamp    uint32
	head, marker bool
	tail         []byte // the last media bytes of the packet
}

// add records a packet and returns the number of the frame that it completes, or -1.
func (a *frameAssembler) add(p *rtp.Packet, mimeType string) int {
	if len(p.Payload) < 2 {
		return -1 // padding; a real payload has at least part of a frame number
	}
	at := func(seq uint16) (i int, same bool) {
		i = int(seq) % len(a)
		return i, a[i].present && a[i].seq == seq && a[i].timestamp == p.Timestamp
	}
	head, media := parsePayload(p.Payload, mimeType == webrtc.MimeTypeH264)
	i, _ := at(p.SequenceNumber)
	a[i].present, a[i].seq, a[i].timestamp, a[i].head, a[i].marker = true, p.SequenceNumber, p.Timestamp, head, p.Marker
	a[i].tail = media[max(0, len(media)-frameNumberLen):]
	last, first := p.SequenceNumber, p.SequenceNumber
	for !a[int(last)%len(a)].marker {
		last++
		if _, same := at(last); !same {
			return -1
		}
	}
	for {
		if _, same := at(first - 1); !same {
			break
		}
		first--
	}
	if !a[int(first)%len(a)].head {
		return -1
	}
	// The number may span two packets.
	tail := a[int(last)%len(a)].tail
	if i, same := at(last - 1); same && len(tail) < frameNumberLen {
		tail = append(slices.Clip(a[i].tail), tail...)
	}
	return FrameNumber(tail)
}

// parsePayload strips the payload header, as pion's H264 and VP8 payloaders write it,
// and reports whether the payload starts a NAL unit or a partition.
func parsePayload(payload []byte, h264 bool) (head bool, media []byte) {
	const fragment, begins = 28, 0x80 // RFC 6184 section 5.8
	switch {
	case !h264:
		return payload[0]&0x10 != 0, payload[1:]
	case payload[0]&0x1f == fragment:
		return payload[1]&begins != 0, payload[2:]
	default:
		return true, payload
	}
}
