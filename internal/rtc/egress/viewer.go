package egress

import (
	"errors"
	"net/netip"
	"sync"
	"time"

	"github.com/pion/srtp/v3"

	"github.com/sluicemedia/sluice/internal/base/protect"
	"github.com/sluicemedia/sluice/internal/media/packet"
)

// Keys holds the SRTP master keys of one viewer, from the DTLS exporter (RFC 5764
// section 4.2). The gateway encrypts with the local key.
type Keys struct {
	Profile               srtp.ProtectionProfile
	LocalKey, LocalSalt   []byte
	RemoteKey, RemoteSalt []byte
}

// StreamConfig describes one media section of a viewer.
type StreamConfig struct {
	Kind       string // "audio" or "video"
	MID        string
	SSRC       uint32
	RTXSSRC    uint32                         // 0 if RTX was not negotiated
	Extensions map[packet.ExtensionKind]uint8 // negotiated ids
	// MixedExtensions allows one-byte and two-byte header extensions in the same stream.
	MixedExtensions bool
	// FECSSRC and FECPayloadType describe the repair stream of FlexFEC-03. FECSSRC is 0 if that was
	// not negotiated.
	FECSSRC        uint32
	FECPayloadType uint8
}

// ViewerConfig describes one WHEP session.
type ViewerConfig struct {
	CNAME   string
	Streams []StreamConfig // at most one of a kind
}

// Viewer is the egress state of one WHEP session. It is safe for concurrent use.
type Viewer struct {
	plane   *Plane
	shard   *shard
	cname   string
	streams []*Stream  // immutable
	usual   [2]*Stream // holds streams, unless there are more

	mu      sync.Mutex         // guards the fields below and the state of the streams
	to      *endpoint          // destination of the media
	rtpOut  protect.RTPCipher  // nil before Start and after Stop
	rtcpOut protect.RTCPCipher // set and cleared with rtpOut
	rtcpIn  incomingRTCP       // set and cleared with rtpOut
	spare   spareCapacity      // paces video, and limits what is added to it
	loss    reportedLoss       // of the video
	stopped bool               // permanently
	twcc    uint16             // next transport-wide sequence number
	reports uint16             // periodic reports so far
	keyWait uint16             // in milliseconds; see awaitKeys
	link    *link              // nil without Adapt
	stats   ViewerStats        // except Lost, which Stats takes from the streams
	start   time.Time          // time of Start, and until then of NewViewer

	keysExpected time.Duration // see awaitKeys; an age
	redundancy   *redundancy   // nil until the viewer loses packets
}

// NewViewer returns a viewer that cannot send until Start provides its keys.
func (p *Plane) NewViewer(cfg ViewerConfig) *Viewer {
	v := &Viewer{plane: p, shard: p.assignShard(), cname: cfg.CNAME, start: time.Now()}
	v.streams = v.usual[:0]
	for _, c := range cfg.Streams {
		v.streams = append(v.streams, newStream(v, c))
	}
	return v
}

// Stream returns the viewer's stream of a kind, nil if there is none.
func (v *Viewer) Stream(kind string) *Stream {
	for _, s := range v.streams {
		if s.kind == kind {
			return s
		}
	}
	return nil
}

// Start sets the keys and the viewer's address, and starts sending the bound streams.
// It must be called only once. It returns ErrClosed if the viewer has been stopped.
func (v *Viewer) Start(k Keys, addr netip.AddrPort) error {
	rtpOut, err := protect.NewRTPCipher(k.Profile, k.LocalKey, k.LocalSalt)
	if err != nil {
		return err
	}
	rtcpOut, err := protect.NewRTCPCipher(k.Profile, k.LocalKey, k.LocalSalt)
	if err != nil {
		return err
	}
	rtcpIn, err := protect.NewRTCPCipher(k.Profile, k.RemoteKey, k.RemoteSalt)
	if err != nil {
		return err
	}

	out := v.plane.borrowBatch(v)
	defer v.plane.returnBatch(out)
	v.mu.Lock()
	for _, s := range v.streams { // drop packets written before Start, unless they follow a backlog
		s.flushQueue(out, time.Now())
	}
	var waiting []packet.Source
	err = func() error {
		switch {
		case v.stopped:
			return ErrClosed
		case v.rtpOut != nil:
			return errors.New("egress: start: the viewer already has keys")
		}
		if err := v.plane.add(v); err != nil {
			return err
		}
		v.rtpOut, v.rtcpOut, v.rtcpIn.cipher = rtpOut, rtcpOut, rtcpIn
		if v.to == nil || v.to.via == nil && v.to.addr != addr {
			v.to = newEndpoint(v.shard.socket, addr)
		}
		created := v.start
		v.start = time.Now()
		v.keyWait = uint16(min(v.start.Sub(created), maxKeyWait).Milliseconds())
		v.spare.start()
		v.awaitKeys(v.start)
		for _, s := range v.streams {
			switch {
			case s.catchup != nil:
				s.startBacklog(v.start)
			case s.current != nil && s.waitKey:
				waiting = append(waiting, s.current.source)
			}
		}
		return nil
	}()
	v.mu.Unlock()
	for _, src := range waiting { // packets written since Bind were dropped
		src.RequestKeyframe()
	}
	return err
}

// MoveFrom is like Move but also sets the source address, for sockets bound to all
// local addresses. If local is zero, the routing table selects it.
func (v *Viewer) MoveFrom(local netip.Addr, addr netip.AddrPort) {
	to := newEndpoint(v.shard.socket, addr)
	to.local = local
	v.mu.Lock()
	defer v.mu.Unlock()
	v.to = to
}

// MoveTo sends all further media through w, with the same keys and sequence numbers.
func (v *Viewer) MoveTo(w DatagramWriter) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.to = &endpoint{via: w}
}

// RequestKeyframe requests a keyframe of the bound video. Call it when packets in flight
// were lost, as when the viewer has changed networks. It may also cause a replay; see
// Stream.OnLostStart.
func (v *Viewer) RequestKeyframe() {
	s, now := v.Stream("video"), time.Now()
	v.mu.Lock()
	if s == nil || !s.wantsKeyframes() || !v.live() {
		v.mu.Unlock()
		return
	}
	v.awaitKeys(now)
	source, lostStart, replay := s.current.source, s.replays.start, s.takeReplay(now, true)
	v.mu.Unlock()
	source.RequestKeyframe()
	if replay {
		lostStart()
	}
}

// Stop permanently ends sending. It sends an RTCP BYE, unbinds the streams and discards
// the keys.
func (v *Viewer) Stop() {
	out := v.plane.borrowBatch(v)
	defer v.plane.returnBatch(out)
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.stopped {
		return
	}
	v.stopped = true
	if v.rtpOut != nil {
		for _, s := range v.streams {
			s.flushQueue(out, time.Now())
		}
		v.bye(out)
	}
	for _, s := range v.streams {
		s.endBinding()
	}
	v.reserveRedundancy(0)
	v.rtpOut, v.rtcpOut, v.rtcpIn = nil, nil, incomingRTCP{}
	v.plane.remove(v)
	v.shard.viewers.Add(-1)
}

// Stats returns a copy of the viewer's counters.
func (v *Viewer) Stats() ViewerStats {
	v.mu.Lock()
	defer v.mu.Unlock()
	st := v.stats
	for _, s := range v.streams {
		st.Lost += uint64(s.lost)
	}
	return st
}

// ViewerStats holds counters of the packets sent to one viewer and of its feedback.
type ViewerStats struct {
	Packets, Bytes   uint64 // first transmissions of RTP, payload bytes
	Retransmitted    uint64 // packets retransmitted
	NACKs            uint64 // sequence numbers requested
	UnsentNACKs      uint64 // the part of NACKs for packets that the source has not delivered either
	KeyframeRequests uint64
	Keyframes        uint32        // sent up to their last packet
	Refused          uint32        // RTCP datagrams that could not be decrypted or parsed
	LossFraction     float64       // video, of the latest receiver reports, 0 to 1
	Lost             uint64        // cumulative over the streams, from receiver reports
	Jitter           time.Duration // of the last video receiver report
	RTT              time.Duration // 0 if unknown
	FirstVideo       time.Time     // when the first video packet was sent; zero before that
	Arrival          Arrival
	Redundant        uint64 // bytes of FlexFEC, and of audio that is repeated because of this viewer's loss
}

// live reports whether the viewer may send. v.mu must be held.
func (v *Viewer) live() bool { return v.rtpOut != nil }

// age returns the time since Start. Keeping that instead of a time.Time saves memory in every
// viewer. v.mu must be held.
func (v *Viewer) age(now time.Time) time.Duration { return now.Sub(v.start) }

// streamOf returns the stream of an outgoing media SSRC, nil if there is none.
func (v *Viewer) streamOf(ssrc uint32) *Stream {
	for _, s := range v.streams {
		if s.ssrc == ssrc {
			return s
		}
	}
	return nil
}
