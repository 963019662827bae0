package rtc

import (
	"encoding/binary"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"
	"github.com/pion/webrtc/v4"
	"golang.org/x/time/rate"

	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/base/rtptime"
	"github.com/sluicemedia/sluice/internal/rtc/frameio"
)

const (
	streamID       = "sluice" // pion also announces it as the CNAME
	reportInterval = time.Second
	// A keyframe is paced at about 90 Mbit/s, so that it does not overflow the queues on its path.
	packetsPerSecond, packetsPerBurst = 10000, 32
)

// sender sends one track of a push. pion's interceptors would not do: their sender reports
// follow the time of sending, which loses lip sync, and they start a goroutine for each NACK.
type sender struct {
	codec  webrtc.RTPCodecCapability
	source *frameio.Source
	epoch  *atomic.Pointer[time.Time]
	base   uint32 // the RTP timestamp at epoch
	track  *webrtc.TrackLocalStaticRTP
	ssrc   uint32
	// statesColor is set if the server has accepted the color-space extension.
	statesColor atomic.Bool

	history history
}

func newSender(codec webrtc.RTPCodecCapability, account *memory.Account, epoch *atomic.Pointer[time.Time], onKeyframeRequest func()) *sender {
	return &sender{codec: codec, source: frameio.NewSource(codec, account, onKeyframeRequest), epoch: epoch, base: rand.Uint32()} //nolint:gosec // it is sent in the clear
}

func (s *sender) timestamp(at time.Duration) uint32 {
	return s.base + uint32(rtptime.NearestTicks(at, int64(s.codec.ClockRate)))
}

// start adds the track to c, and sends until c is closed.
func (s *sender) start(c *connection) (err error) {
	s.track, err = webrtc.NewTrackLocalStaticRTP(s.codec, kindOf(s.codec).String(), streamID)
	if err != nil {
		return err
	}
	transceiver, err := c.pc.AddTransceiverFromTrack(localTrack{s.track, &s.statesColor}, webrtc.RTPTransceiverInit{Direction: webrtc.RTPTransceiverDirectionSendonly})
	if err != nil {
		return err
	}
	feedback := transceiver.Sender()
	s.ssrc = uint32(feedback.GetParameters().Encodings[0].SSRC)
	c.workers.Go(func() { s.sendPackets(c.pc) })
	c.workers.Go(func() {
		s.readFeedback(feedback)
		<-c.ended
		s.source.Close()
	})
	return nil
}

// localTrack says which kind of codec the answer lacks, which pion does not.
type localTrack struct {
	webrtc.TrackLocal
	statesColor *atomic.Bool
}

func (t localTrack) Bind(c webrtc.TrackLocalContext) (webrtc.RTPCodecParameters, error) {
	switch codec, err := t.TrackLocal.Bind(c); {
	case err == nil:
		t.statesColor.Store(colorID(c.HeaderExtensions()) == frameio.ColorID) // the offer's only extension has the first ID
		return codec, nil
	case t.Kind() == webrtc.RTPCodecTypeAudio:
		return codec, ErrAudioCodec
	default:
		return codec, ErrVideoCodec
	}
}

// sendPackets treats a failed write as a loss. ICE notices if the path stays broken.
func (s *sender) sendPackets(pc *webrtc.PeerConnection) {
	pacer := rate.NewLimiter(packetsPerSecond, packetsPerBurst)
	report, reported := rtcp.SenderReport{SSRC: s.ssrc}, time.Time{}
	buffer := make([]byte, maxPacket)
	var header rtp.Header
	for {
		n, err := s.source.Read(buffer)
		if err != nil {
			return
		}
		time.Sleep(pacer.ReserveN(time.Now(), 1).Delay())
		s.history.add(buffer[:n])
		_, _ = s.track.Write(buffer[:n])
		report.PacketCount++
		headerSize, _ := header.Unmarshal(buffer[:n]) // the source has written it
		report.OctetCount += uint32(n - headerSize)
		if now := time.Now(); now.Sub(reported) >= reportInterval {
			reported, report.NTPTime, report.RTPTime = now, rtptime.NTP(now), s.timestamp(now.Sub(*s.epoch.Load()))
			_ = pc.WriteRTCP([]rtcp.Packet{&report, rtcp.NewCNAMESourceDescription(s.ssrc, streamID)})
		}
	}
}

func (s *sender) readFeedback(from *webrtc.RTPSender) {
	buffer := make([]byte, maxPacket)
	for {
		n, _, err := from.Read(buffer)
		if err != nil {
			return
		}
		packets, _ := rtcp.Unmarshal(buffer[:n]) // a malformed one is ignored
		_ = s.source.WriteRTCP(packets)          // it reports keyframe requests, and never fails
		for _, p := range packets {
			if nack, ok := p.(*rtcp.TransportLayerNack); ok && nack.MediaSSRC == s.ssrc {
				s.retransmit(nack.Nacks)
			}
		}
	}
}

func (s *sender) retransmit(pairs []rtcp.NackPair) {
	buffer := make([]byte, maxPacket)
	for _, pair := range pairs {
		for seq := range pair.Range {
			if p := s.history.take(buffer, seq); p != nil {
				_, _ = s.track.Write(p)
			}
		}
	}
}

// history keeps the last packets of a track. Each packet allows one retransmission of any of
// them, so that a server can at most double the traffic.
type history struct {
	mu      sync.Mutex // guards the fields below
	packets [historySize][]byte
	budget  int
}

func sequenceOf(packet []byte) uint16 { return binary.BigEndian.Uint16(packet[2:]) }

// add copies a packet over the oldest one.
func (h *history) add(p []byte) {
	h.mu.Lock()
	defer h.mu.Unlock()
	slot := &h.packets[sequenceOf(p)%historySize]
	*slot, h.budget = append((*slot)[:0], p...), min(h.budget+1, historySize)
}

// take returns a packet to retransmit, copied to buffer, or nil.
func (h *history) take(buffer []byte, seq uint16) []byte {
	h.mu.Lock()
	defer h.mu.Unlock()
	p := h.packets[seq%historySize]
	if p == nil || sequenceOf(p) != seq || h.budget == 0 {
		return nil
	}
	h.budget--
	return append(buffer[:0], p...)
}
