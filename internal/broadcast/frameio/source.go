package frameio

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"sync"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/egress"
	"github.com/sluicemedia/sluice/sfu"
)

const (
	// maxPayload leaves room for headers, SRTP and TURN within IPv6's minimum MTU.
	maxPayload = 1120
	// maxUnread limits the unread packets, for frames of many small NAL units.
	maxUnread = 1 << 15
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

// Source packetizes frames for a track; see Capability. It implements sfu.Source and
// is safe for concurrent use.
type Source struct {
	codec             webrtc.RTPCodecCapability
	ssrc              uint32
	onKeyframeRequest func()

	mu        sync.Mutex // guards the fields below
	ready     sync.Cond  // signalled when packets grows or closed is set
	packets   []rtp.Packet
	size      int // of the payloads in packets
	closed    bool
	sequence  uint16
	payloader payloader
	rotation  []byte // value of the orientation extension; nil until the video is rotated
}

var _ sfu.Source = (*Source)(nil)

// NewSource returns a Source. onKeyframeRequest, which may be nil and must not block, is
// called for each PLI or FIR.
func NewSource(codec webrtc.RTPCodecCapability, onKeyframeRequest func()) *Source {
	s := &Source{codec: codec, ssrc: rand.Uint32() | 1, onKeyframeRequest: onKeyframeRequest} //nolint:gosec // the SSRC is no secret
	s.ready.L, s.payloader.mimeType = &s.mu, codec.MimeType
	return s
}

// SSRC returns the SSRC of the packets.
func (s *Source) SSRC() uint32 { return s.ssrc }

// TrackConfig describes the packets. For video it enables keyframe requests and rotation.
func (s *Source) TrackConfig() sfu.TrackConfig {
	cfg := sfu.TrackConfig{Kind: "audio", Codec: s.codec, SSRC: s.ssrc}
	if !s.payloader.isAudio() {
		cfg.Kind = "video"
		cfg.Codec.RTCPFeedback = []webrtc.RTCPFeedback{{Type: "nack", Parameter: "pli"}}
		cfg.Extensions = map[uint8]egress.ExtensionKind{orientationID: egress.ExtensionOrientation}
	}
	return cfg
}

// SetRotation tells viewers to turn the following frames clockwise, as in Frame.Rotation.
func (s *Source) SetRotation(degrees int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if degrees != 0 || s.rotation != nil {
		s.rotation = []byte{byte(degrees / 90 & 3)}
	}
}

// WriteFrame queues a frame, in the format of Frame.Data, and does not keep data. It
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
	payloads, err := s.payloader.split(data)
	if err != nil {
		return fmt.Errorf("packetize: %w", err)
	}
	if s.size > MaxFrameSize || len(s.packets) > maxUnread {
		s.sequence += uint16(len(payloads)) // so that receivers see a loss
		return ErrFull
	}
	for i, payload := range payloads {
		s.sequence++
		h := rtp.Header{Version: 2, PayloadType: payloadType, SequenceNumber: s.sequence, Timestamp: timestamp, SSRC: s.ssrc}
		h.Marker = i == len(payloads)-1 && !s.payloader.isAudio()
		if h.Marker && s.rotation != nil {
			_ = h.SetExtension(orientationID, s.rotation) // the ID and size are valid
		}
		s.packets = append(s.packets, rtp.Packet{Header: h, Payload: payload})
		s.size += len(payload)
	}
	s.ready.Signal()
	return nil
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
