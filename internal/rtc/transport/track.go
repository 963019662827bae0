package transport

import (
	"errors"
	"io"
	"sync/atomic"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/transport/v5/packetio"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

// IncomingTrack is one RTP stream of a publisher.
type IncomingTrack struct {
	Kind       string
	Codec      webrtc.RTPCodecCapability
	SSRC       uint32
	RID        string
	Extensions map[uint8]packet.ExtensionKind
	// PayloadType is the codec's payload type. If REDPayloadType is not 0, any packet
	// may use that instead (RFC 2198).
	PayloadType, REDPayloadType uint8
	// OnSenderReport is called for every sender report of the stream. Set it in the
	// callback that announces the track.
	OnSenderReport func(ntp uint64, rtp uint32, arrived time.Time)
	// OnPacket, if not nil, is offered a packet before it is queued for Read, but only
	// while all earlier packets have been read and Read has been called again. It
	// reports whether it took the packet. It usually runs on the socket's read loop, so it
	// must not block or retain b. Set it in the callback that announces the track.
	OnPacket func(b []byte, arrived time.Time) bool
	// ReadCache, if not nil, returns the fields of a CacheUpdate. Set it in the callback that announces
	// the track.
	ReadCache func() (packets [][]byte, replaces bool)

	packets *packetio.Buffer
	// unfinished counts the queued packets, and the one that Read returned last until
	// Read is called again.
	unfinished atomic.Int32
	returned   atomic.Bool // Read has returned a packet, and has not been called since
	feedback   func([]rtcp.Packet) error
	reception  reception
}

func newIncomingTrack(s *inboundSection, rid string, ssrc uint32, feedback func([]rtcp.Packet) error) *IncomingTrack {
	t := &IncomingTrack{
		Kind:       s.kind,
		Codec:      s.codec.RTPCodecCapability,
		SSRC:       ssrc,
		RID:        rid,
		Extensions: s.extensions,
		packets:    packetio.NewBuffer(),
		feedback:   feedback,
		reception:  reception{ssrc: ssrc, clockRate: float64(s.codec.ClockRate)},
	}
	t.PayloadType, t.REDPayloadType = s.codec.PayloadType, s.redPayloadType
	t.packets.SetLimitSize(trackBuffer)
	t.packets.SetLimitCount(trackPackets)
	return t
}

// Read blocks until the next RTP packet is available and copies it to b. RTX packets
// are returned as the original packets. Read returns io.EOF once the stream has ended.
func (t *IncomingTrack) Read(b []byte) (int, error) {
	if t.returned.Swap(false) {
		t.unfinished.Add(-1)
	}
	n, _, err := t.packets.Read(b, nil)
	t.returned.Store(err == nil || errors.Is(err, io.ErrShortBuffer))
	return n, err
}

// WriteRTCP sends pkts to the publisher in one datagram.
func (t *IncomingTrack) WriteRTCP(pkts []rtcp.Packet) error { return t.feedback(pkts) }

// put passes a packet to OnPacket or queues it for Read. It drops the packet if the buffer
// is full.
func (t *IncomingTrack) put(p []byte, arrived time.Time) {
	if t.OnPacket != nil && t.unfinished.Load() == 0 && t.OnPacket(p, arrived) {
		return
	}
	t.unfinished.Add(1)
	if _, err := t.packets.Write(p, nil); err != nil {
		t.unfinished.Add(-1)
	}
}

func (t *IncomingTrack) end() { _ = t.packets.Close() } // the error is always nil
