package frameio

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"
	"github.com/pion/rtp/codecs"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/egress"
	"github.com/sluicemedia/sluice/sfu"
)

const (
	// maxPayload leaves room for headers, SRTP and TURN within IPv6's minimum MTU.
	maxPayload = 1120
	// payloadType is arbitrary, because the SFU rewrites it for each viewer.
	payloadType = 96
	// orientationID is the ID of the video orientation header extension.
	orientationID = 1
)

// Errors of Source.WriteFrame.
var (
	ErrClosed = errors.New("frameio: the source is closed")
	ErrFull   = errors.New("frameio: the source's track is not reading")
)

// Source packetizes frames of H264, VP8 or Opus for a track. It implements sfu.Source and
// is safe for concurrent use.
type Source struct {
	codec             webrtc.RTPCodecCapability
	ssrc              uint32
	onKeyframeRequest func()

	mu       sync.Mutex // guards the fields below
	ready    sync.Cond  // signalled when packets grows or closed is set
	packets  []rtp.Packet
	size     int // of the payloads in packets
	closed   bool
	sequence uint16
	picture  uint16 // VP8 picture ID
	h264     codecs.H264Payloader
	rotation []byte // value of the orientation extension; nil until the video is rotated
}

var _ sfu.Source = (*Source)(nil)

// NewSource returns a Source. onKeyframeRequest, which may be nil and must not block, is
// called for each PLI or FIR.
func NewSource(codec webrtc.RTPCodecCapability, onKeyframeRequest func()) *Source {
	s := &Source{codec: codec, ssrc: rand.Uint32() | 1, onKeyframeRequest: onKeyframeRequest} //nolint:gosec // the SSRC is no secret
	s.ready.L = &s.mu
	return s
}

// SSRC returns the SSRC of the packets.
func (s *Source) SSRC() uint32 { return s.ssrc }

// TrackConfig describes the packets. For video it enables keyframe requests and rotation.
func (s *Source) TrackConfig() sfu.TrackConfig {
	cfg := sfu.TrackConfig{Kind: "audio", Codec: s.codec, SSRC: s.ssrc}
	if !s.is(webrtc.MimeTypeOpus) {
		cfg.Kind = "video"
		cfg.Codec.RTCPFeedback = []webrtc.RTCPFeedback{{Type: "nack", Parameter: "pli"}}
		cfg.Extensions = map[uint8]egress.ExtensionKind{orientationID: egress.ExtensionOrientation}
	}
	return cfg
}

func (s *Source) is(mimeType string) bool { return strings.EqualFold(s.codec.MimeType, mimeType) }

// SetRotation tells viewers to turn the following frames clockwise, as in Frame.Rotation.
func (s *Source) SetRotation(degrees int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if degrees != 0 || s.rotation != nil {
		s.rotation = []byte{byte(degrees / 90 & 3)}
	}
}

// WriteFrame queues a frame, in the format of Packet.Data, and does not keep data. It
// never blocks: if more than MaxFrameSize bytes are unread, it returns ErrFull.
func (s *Source) WriteFrame(timestamp uint32, data []byte) error {
	if err := checkSize(int64(len(data))); err != nil {
		return fmt.Errorf("packetize: %w", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return ErrClosed
	}
	payloads, err := s.split(data)
	if err != nil {
		return fmt.Errorf("packetize: %w", err)
	}
	if s.size > MaxFrameSize {
		s.sequence += uint16(len(payloads)) // so that receivers see a loss
		return ErrFull
	}
	for i, payload := range payloads {
		s.sequence++
		h := rtp.Header{Version: 2, PayloadType: payloadType, SequenceNumber: s.sequence, Timestamp: timestamp, SSRC: s.ssrc}
		h.Marker = i == len(payloads)-1 && !s.is(webrtc.MimeTypeOpus)
		if h.Marker && s.rotation != nil {
			_ = h.SetExtension(orientationID, s.rotation) // the ID and size are valid
		}
		s.packets = append(s.packets, rtp.Packet{Header: h, Payload: payload})
		s.size += len(payload)
	}
	s.ready.Signal()
	return nil
}

// split returns the RTP payloads of a frame.
func (s *Source) split(data []byte) (payloads [][]byte, err error) {
	switch {
	case len(data) == 0:
		return nil, errors.New("empty frame")
	case s.is(webrtc.MimeTypeH264):
		nals, err := splitNALs(data)
		for _, nal := range nals {
			payloads = append(payloads, s.h264.Payload(maxPayload, nal)...)
		}
		return payloads, err
	case s.is(webrtc.MimeTypeVP8):
		// pion's payloader changes the width of the picture ID while it counts, but a
		// viewer's IDs must continue across layer switches (RFC 7741 section 4.2).
		s.picture++
		descriptor := []byte{0x90, 0x80, 0x80 | byte(s.picture>>8), byte(s.picture)}
		for piece := range slices.Chunk(data, maxPayload-len(descriptor)) {
			payloads = append(payloads, slices.Concat(descriptor, piece))
			descriptor[0] = 0x80 // not the start of the frame
		}
		return payloads, nil
	case !s.is(webrtc.MimeTypeOpus):
		return nil, fmt.Errorf("codec %s is not supported", s.codec.MimeType)
	case len(data) > maxPayload:
		return nil, fmt.Errorf("audio frame of %d bytes: the limit is %d", len(data), maxPayload)
	}
	return [][]byte{slices.Clone(data)}, nil
}

// Read implements sfu.Source. After Close it returns io.EOF.
func (s *Source) Read(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(s.packets) == 0 {
		if s.closed {
			return 0, io.EOF
		}
		s.ready.Wait()
	}
	p := s.packets[0]
	s.packets[0] = rtp.Packet{}
	s.packets, s.size = s.packets[1:], s.size-len(p.Payload)
	return p.MarshalTo(b)
}

// WriteRTCP implements sfu.Source.
func (s *Source) WriteRTCP(packets []rtcp.Packet) error {
	for _, p := range packets {
		switch p.(type) {
		case *rtcp.PictureLossIndication, *rtcp.FullIntraRequest:
			if s.onKeyframeRequest != nil {
				s.onKeyframeRequest()
			}
		}
	}
	return nil
}

// Close drops the unread packets and ends the track.
func (s *Source) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed, s.packets = true, nil
	s.ready.Broadcast()
}
