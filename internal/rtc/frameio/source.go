package frameio

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/media/bitstream"
	"github.com/sluicemedia/sluice/internal/media/packet"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

const (
	// maxPayload leaves room for headers, SRTP and TURN within IPv6's minimum MTU.
	maxPayload = 1120
	// maxHeader is the size of an RTP header with the orientation and color-space extensions.
	maxHeader = 24
	// minUnread is how many bytes may be unread whatever the allowance.
	minUnread = 1 << 20
	// payloadType is arbitrary, because the SFU rewrites it for each viewer.
	payloadType = 96
	// orientationID is the ID of the video orientation header extension.
	orientationID = 2
	// ColorID is the ID of the color-space header extension.
	ColorID = 1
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
	account           *memory.Account

	mu        sync.Mutex    // guards the fields below
	ready     sync.Cond     // signalled when unread grows or closed is set
	unread    bytes.Buffer  // packets, each after two bytes of length
	waiting   bool          // Read waits, and nothing is unread
	drained   chan struct{} // closed when waiting or closed is set; nil unless Drain waits
	track     *sfu.Track    // nil without Bypass
	closed    bool
	sequence  uint16
	lost      bool // see MarkLoss
	payloader payloader
	rotation  []byte // value of the orientation extension; nil until the video is rotated
	color     []byte // value of the color-space extension; empty without one

	// The frame that is being written.
	timestamp uint32
	arrived   time.Time
	full      bool   // it is dropped
	held      []byte // maxHeader bytes, and the latest payload
}

var _ sfu.Source = (*Source)(nil)

// NewSource returns a Source. onKeyframeRequest, which may be nil and must not block, is
// called for each PLI or FIR.
func NewSource(codec webrtc.RTPCodecCapability, account *memory.Account, onKeyframeRequest func()) *Source {
	s := &Source{codec: codec, ssrc: rand.Uint32() | 1, onKeyframeRequest: onKeyframeRequest} //nolint:gosec // the SSRC is no secret
	s.account = account.Part(memory.Queues)
	s.ready.L, s.held = &s.mu, make([]byte, maxHeader, maxHeader+maxPayload)
	s.payloader = payloader{mimeType: codec.MimeType, emit: s.add}
	return s
}

// SSRC returns the SSRC of the packets.
func (s *Source) SSRC() uint32 { return s.ssrc }

// TrackConfig describes the packets. For video it enables keyframe requests, rotation and color.
func (s *Source) TrackConfig() sfu.TrackConfig {
	cfg := sfu.TrackConfig{Kind: "audio", Codec: s.codec, SSRC: s.ssrc, Original: s.payloader.is(mimeTypeAAC)}
	if !s.payloader.isAudio() {
		cfg.Kind = "video"
		cfg.Codec.RTCPFeedback = []webrtc.RTCPFeedback{{Type: "nack", Parameter: "pli"}}
		cfg.Extensions = map[uint8]packet.ExtensionKind{orientationID: packet.ExtensionOrientation, ColorID: packet.ExtensionColorSpace}
	}
	return cfg
}

// Bypass lets WriteFrame forward packets itself where it can, which saves waking the goroutine
// of the track that reads s.
func (s *Source) Bypass(track *sfu.Track) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.track = track
}

// SetRotation tells viewers to turn the following frames clockwise, as in Frame.Rotation.
func (s *Source) SetRotation(degrees int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if degrees != 0 || s.rotation != nil {
		s.rotation = []byte{byte(degrees / 90 & 3)}
	}
}

// SetColor tells viewers the color of the following frames. With the zero Color, the bitstream counts
// again from the next keyframe on.
func (s *Source) SetColor(c bitstream.Color) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.color = s.color[:0]
	if c != (bitstream.Color{}) {
		s.color = c.Append(s.color)
	}
}

// WriteFrame sends a frame, in the format of Frame.Data, and does not keep data. It
// never blocks: if more than MaxFrameSize bytes or the allowance are unread, it returns ErrFull.
func (s *Source) WriteFrame(timestamp uint32, data []byte) error {
	if err := checkSize(int64(len(data))); err != nil {
		return fmt.Errorf("packetize: %w", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return ErrClosed
	}
	limit := min(MaxFrameSize, max(s.account.Allowance(), minUnread))
	s.timestamp, s.arrived, s.full = timestamp, time.Now(), int64(s.unread.Len()) > limit
	var err error
	if len(data) > maxPayload && s.payloader.is(webrtc.MimeTypeOpus) {
		err = s.writeOpusFrames(data)
	} else {
		err = s.payloader.split(data)
	}
	if err != nil {
		return fmt.Errorf("packetize: %w", err)
	}
	s.flush(!s.payloader.isAudio())
	if s.full {
		return ErrFull
	}
	return nil
}

// MarkLoss makes receivers see a lost packet before the next frame. It is for frames that were
// dropped before they reached s.
func (s *Source) MarkLoss() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lost = true
}

// add holds a payload back until it is known whether it ends the frame.
func (s *Source) add(header, body []byte) {
	s.flush(false)
	s.held = append(append(s.held, header...), body...)
}

// flush sends the payload that add has held back, if any.
func (s *Source) flush(marker bool) {
	if len(s.held) == maxHeader {
		return
	}
	if s.lost {
		s.sequence++
		s.lost = false
	}
	s.sequence++ // also for a dropped packet, so that receivers see a loss
	h := rtp.Header{Version: 2, Marker: marker, PayloadType: payloadType, SequenceNumber: s.sequence, Timestamp: s.timestamp, SSRC: s.ssrc}
	if marker && s.rotation != nil {
		_ = h.SetExtension(orientationID, s.rotation) // the ID and size are valid
	}
	if marker && len(s.color) > 0 {
		_ = h.SetExtension(ColorID, s.color)
	}
	packet := s.held[maxHeader-h.MarshalSize():]
	_, _ = h.MarshalTo(packet) // it fits
	s.held = s.held[:maxHeader]
	if s.full {
		return
	}
	if s.track != nil && s.waiting && s.track.TryReceive(packet, s.arrived) {
		s.releaseBuffer() // usually only the first keyframe needs it
		return
	}
	s.unread.Write([]byte{byte(len(packet) >> 8), byte(len(packet))})
	s.unread.Write(packet)
	s.account.SetRounded(s.unread.Cap())
	s.waiting = false
	s.ready.Signal()
}

// releaseBuffer frees the memory of unread, which must be empty.
func (s *Source) releaseBuffer() {
	if s.unread.Cap() > 0 {
		s.unread = bytes.Buffer{}
		s.account.Set(0)
	}
}

// Read implements sfu.Source. After Close it returns io.EOF.
func (s *Source) Read(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.unread.Len() == 0 {
		if s.closed {
			return 0, io.EOF
		}
		if s.unread.Cap() > maxKept {
			s.releaseBuffer()
		}
		s.waiting = true
		s.endDrain()
		s.ready.Wait()
	}
	packet := s.unread.Next(int(binary.BigEndian.Uint16(s.unread.Next(2))))
	if len(packet) > len(b) {
		return 0, io.ErrShortBuffer
	}
	return copy(b, packet), nil
}

// Drain returns once the track has processed all written frames, or when s is closed or ctx is done.
func (s *Source) Drain(ctx context.Context) {
	s.mu.Lock()
	if s.waiting || s.closed {
		s.mu.Unlock()
		return
	}
	if s.drained == nil {
		s.drained = make(chan struct{})
	}
	drained := s.drained
	s.mu.Unlock()
	select {
	case <-drained:
	case <-ctx.Done():
	}
}

// endDrain lets the calls of Drain return. s.mu is held.
func (s *Source) endDrain() {
	if s.drained != nil {
		close(s.drained)
		s.drained = nil
	}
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
	s.closed, s.unread = true, bytes.Buffer{}
	s.account.Close()
	s.endDrain()
	s.ready.Broadcast()
}
