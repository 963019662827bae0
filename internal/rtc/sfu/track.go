package sfu

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/media/bitstream"
	"github.com/sluicemedia/sluice/internal/media/packet"
)

const (
	// The most packets kept for retransmission: about a second of 20 Mbit/s video and
	// some seconds of audio. See retention.
	videoRing = 2048
	audioRing = 256
	// readBuffer is the size of the largest packet that pion returns.
	readBuffer = 8192
	// staleKeyframeAge is the age of a cached keyframe beyond which a responsive
	// publisher delivers a new one faster than the backlog can be sent.
	staleKeyframeAge = 3 * time.Second
	// probeKeyframeAge is the age beyond which a new viewer triggers a keyframe request
	// to learn whether the publisher responds.
	probeKeyframeAge = time.Second
	// comfortNoise is a static payload type (RFC 3389) that G.711 publishers
	// put between their packets. It is not forwarded as G.711.
	comfortNoise = 13
	// maxExtensions is the number of header extensions that are forwarded from one packet.
	maxExtensions = 5
)

// kind indexes the two kinds of media, in binding order.
type kind int

const (
	audio kind = iota
	video
	kinds
)

// Source is one incoming RTP stream.
type Source interface {
	// Read blocks until the next RTP packet arrives. RTX packets (RFC 4588) must
	// already be unwrapped. Any error ends the track.
	Read(b []byte) (n int, err error)
	// WriteRTCP sends feedback to the publisher.
	WriteRTCP(pkts []rtcp.Packet) error
}

// TrackConfig describes an incoming RTP stream.
type TrackConfig struct {
	Kind       string // "audio" or "video"
	Codec      webrtc.RTPCodecCapability
	SSRC       uint32
	RID        string
	Extensions map[uint8]packet.ExtensionKind // by the publisher's extension ID
	RED        RED
	// Derived marks a layer that a transcoder made; see Track.Derive. Set it in AddTrack
	// for such a layer that another node relays.
	Derived bool
	// Original marks audio that viewers do not get; see Offer.Original. It replaces an earlier such track.
	Original bool
	// Continuous promises that the timestamps never jump, and that the sender reports tie all such
	// tracks of the claim to one clock. They are then trusted however early or late a packet arrives.
	Continuous bool
	// Backlog, unless nil, returns how much media is overdue from the track's converter, and is lost if the
	// track ends now. Any goroutine may call it, also after that.
	Backlog func() time.Duration
}

// Track is one incoming RTP stream of a claim; it implements packet.Source.
type Track struct {
	claim  *Claim
	cfg    TrackConfig
	src    Source
	kind   kind
	serial uint64 // unique among the node's tracks
	codec  bitstream.Codec
	// forwarded holds the header extensions that are forwarded to viewers, indexed by
	// the publisher's ID.
	forwarded [256]packet.ExtensionKind

	account   *memory.Account // for the ring and the cache
	ring      ring
	retention retention
	recv      *receiver
	time      *trackTiming
	usage     usage
	derived   derivation
	voice     voiceMeter // only for audio

	lastMedia     atomic.Int64                              // arrival of the last media, in nanoseconds since Rooms.epoch
	size          atomic.Uint64                             // width<<32 | height; 0 if unknown
	detectedCodec atomic.Pointer[webrtc.RTPCodecCapability] // see actualCodec
	awaited       atomic.Bool                               // a subscription is waiting for a keyframe to switch to this track
	// Number of SVC layers seen in the stream; 0 is equivalent to 1.
	spatial, temporal atomic.Int32
	numbered          bool                      // the source is Numbered
	remoteInfo        atomic.Pointer[LayerInfo] // see Describe
	reorders          atomic.Bool               // the track has B-frames; changed under the room's lock
	remoteReorders    atomic.Bool               // see DescribeBFrames
	muted             atomic.Bool               // changed under the room's lock and the track's

	backlogsRefused atomic.Bool // a target may have backlogRefused; changed under the track's lock

	// Guarded by the room's lock.
	expected      expectation
	silent        bool   // the layer is inactive
	checkedSize   uint64 // size at the last checkLayers
	rate          uint64 // bitrate at the last checkLayers
	notifiedRate  uint64 // bitrate last reported to viewers
	added         time.Time
	demandedSince time.Time // see DemandSince

	// Used only by the read goroutine.
	sequence        seqUnwrapper
	suspendedPacket []byte // see suspended
	slab            slab
	inserted        seqMapper
	scanner         bitstream.Scanner
	headers         headerBuffer
	joiner          joiner
	markers         markerCheck
	lateSets        lateSets
	params          parameterSets // changed under the track's lock, for ParameterSets
	order           reorderDetector
	h265Order       bitstream.H265Order
	color           statedColor
	// needsReformat is set when the profile is first detected, because viewers may have
	// been bound before.
	needsReformat bool

	diagnostics diagnostics

	mu           sync.Mutex // guards the fields below; held during fan-out
	newest       uint64     // see advance
	firstSeq     uint64     // see First
	lastMutedSeq uint64     // highest Seq received before the last mute ended
	lastMute     muteEnd    // changed under the room's lock too
	hasKey       bool       // keySeq and keyTime are valid
	keySeq       uint64     // of the first packet of the last keyframe
	keyTime      uint32     // its timestamp
	gop          gop
	delivery     delivery
	cache        keyframeCache
	targets      []target
	outs         []output // parallel to targets; fan-out iterates over this
	// restricted is the number of targets with SVC limits.
	restricted int
}

var _ packet.Source = (*Track)(nil)

func newTrack(c *Claim, cfg TrackConfig, src Source) (*Track, error) {
	t := &Track{claim: c, cfg: cfg, src: src, serial: c.room.rooms.serials.Add(1), codec: bitstream.CodecOf(cfg.Codec.MimeType)}
	switch cfg.Kind {
	case "audio":
		t.kind, t.ring.slots, t.slab.size = audio, make([]atomic.Pointer[packet.Packet], audioRing), audioSlab
	case "video":
		t.kind, t.ring.slots, t.slab.size = video, make([]atomic.Pointer[packet.Packet], videoRing), videoSlab
	default:
		return nil, errors.New("sfu: track kind must be audio or video")
	}
	t.sequence.maxMisorder = uint16(t.ring.size())
	t.scanner.Codec, t.params.codec = t.codec, t.codec
	t.params.fromSDP(cfg.Codec)
	t.readParameterSets(&bitstream.NALs{SPS: t.params.sps, PPS: t.params.pps})
	for id, k := range cfg.Extensions {
		if k.IsForwarded() {
			t.forwarded[id] = k
		}
	}
	t.recv = newReceiver(cfg.Codec.RTCPFeedback, c.ssrc, cfg.SSRC, time.Now())
	_, t.numbered = src.(Numbered)
	t.recv.relayed = t.numbered
	t.time = c.timing.newTrack(cfg.Codec.ClockRate)
	t.time.continuous = cfg.Continuous
	if cfg.Derived {
		t.time.follow(nil)
	}
	t.added = time.Now()
	t.lastMedia.Store(c.room.rooms.sinceEpoch(t.added))
	return t, nil
}

// SenderReport records a sender report from the publisher.
func (t *Track) SenderReport(ntp uint64, rtp uint32, arrived time.Time) {
	if t.derived.source == nil {
		t.time.senderReport(ntp, rtp, arrived)
	}
}

// Packet implements packet.Source.
func (t *Track) Packet(seq uint64) *packet.Packet {
	p := t.ring.packet(seq)
	if p != nil || t.ring.expired(seq) {
		t.retention.requested(p)
	}
	return p
}

// Clock implements packet.Source.
func (t *Track) Clock(now time.Time) (uint32, bool) { return t.time.clock(now) }

// Expected implements packet.Source.
func (t *Track) Expected(now time.Time) (uint32, bool) { return t.time.expected(now) }

// Timeline implements packet.Source.
func (t *Track) Timeline() any { return t.claim.timing }

// RequestKeyframe implements packet.Source.
func (t *Track) RequestKeyframe() {
	if t.kind == video && !t.muted.Load() && t.recv.requestKeyframe() {
		t.claim.wakeFeedback()
	}
}

func (t *Track) codecName() string {
	_, name, _ := strings.Cut(t.cfg.Codec.MimeType, "/")
	return name
}

// run reads the source until it ends.
func (t *Track) run() {
	defer t.claim.removeTrack(t)
	if src, ok := t.src.(Numbered); ok {
		t.runNumbered(src)
		return
	}
	buf := make([]byte, readBuffer)
	for {
		n, err := t.src.Read(buf)
		if err != nil || t.claim.is(claimEnded) || t.derived.ended.Load() {
			return
		}
		t.receive(buf[:n], time.Now())
	}
}

// receive processes one datagram from the publisher.
func (t *Track) receive(b []byte, now time.Time) {
	h, ok := parseRTP(b)
	if !ok {
		t.recv.countMalformed()
		return
	}
	wire, result := t.sequence.unwrap(h.sequence)
	switch result {
	case suspended:
		t.suspendedPacket = append(t.suspendedPacket[:0], b...)
		return
	case restarted:
		t.restart()
		if held, ok := parseRTP(t.suspendedPacket); ok {
			t.acceptRED(&held, wire, now)
		}
		wire, _ = t.sequence.unwrap(h.sequence)
	case accepted:
	}
	t.acceptRED(&h, wire, now)
}

// accept processes a packet with the extended sequence number wire. For a relayed
// packet, arrived is its arrival time at the publisher's node.
func (t *Track) accept(h *rtpHeader, wire uint64, arrived, now time.Time) {
	seq := t.inserted.translate(wire)
	if !t.ring.canStore(seq) || t.isHeld(seq) {
		t.recv.countDuplicate()
		return
	}
	media := len(h.payload) > 0
	p := t.copy(h, seq, arrived)
	if media {
		t.time.arrived(p.Timestamp, arrived)
		at := t.rooms().sinceEpoch(now)
		t.lastMedia.Store(at)
		if t.provesPublisher() {
			t.claim.lastMedia.Store(1 + at)
			if t.claim.is(claimStarted) {
				t.claim.goLive(now)
			}
		}
		if t.startsReordering() {
			t.setReorders(true)
		}
	}
	t.mu.Lock()
	if media {
		t.delivery.observe(p.Timestamp, t.cfg.Codec.ClockRate, arrived)
	}
	t.addRedundancy(p, h.redundant)
	size, key, ready := len(p.Payload), false, true
	var content bitstream.Content
	if t.kind == video {
		content = t.scanner.Scan(p.Payload, wire)
		key, ready = t.prepare(p, &content, wire)
	}
	urgent := t.recv.arrived(wire, size, key && t.params.known(), ready && len(p.Payload) > 0 && p.Marker, now)
	if ready {
		t.release(p.Seq)
		key = t.pass(p, &content) || key
	}
	key = t.releaseLateSets(now) || key
	t.expire(now)
	t.charge()
	t.mu.Unlock()
	if t.kind == audio && len(p.Payload) > 0 && t.observeVoice(p, now) {
		urgent = true
	}
	if t.needsReformat {
		t.reformat()
	}
	if key && (t.awaited.Load() || t.claim.is(claimWaiting)) {
		t.claim.keyframeArrived.Store(true)
		urgent = true
	}
	if key && t.derived.stalled.Load() {
		t.claim.layerStarted.Store(true)
		urgent = true
	}
	if urgent || t.kind == video && media && t.claim.layersSuspended.Load() {
		t.claim.wakeFeedback()
	}
}

// copy builds the packet that all viewers share, with memory from the slab.
func (t *Track) copy(h *rtpHeader, seq uint64, arrived time.Time) *packet.Packet {
	if t.kind == audio && h.payloadType == comfortNoise {
		h.payload = nil
	}
	var found [maxExtensions]packet.HeaderExtension
	n, size := 0, len(h.payload)
	for rest := h.extension; n < len(found); {
		id, value, next := nextExtension(h.profile, rest)
		if id == 0 {
			break
		}
		if k := t.forwarded[id]; k != 0 {
			found[n] = packet.HeaderExtension{Kind: k, Value: value}
			n, size = n+1, size+len(value)
		}
		rest = next
	}
	p, buf := t.slab.packet(), append(t.slab.bytes(size), h.payload...)
	p.Payload = slices.Clip(buf)
	if n > 0 {
		p.Extensions = t.slab.elements(found[:n])
		for i := range p.Extensions {
			e, start := &p.Extensions[i], len(buf)
			buf = append(buf, e.Value...)
			e.Value = buf[start:len(buf):len(buf)]
		}
	}
	p.Seq, p.Timestamp, p.Marker, p.Arrived = seq, h.timestamp, h.marker, arrived
	p.PictureID, p.TL0 = bitstream.PictureNumbers(t.codec, p.Payload)
	return p
}

// advance records that the packet seq has been passed.
func (t *Track) advance(seq uint64) {
	t.ring.skip(t.newest, seq)
	t.newest = max(t.newest, seq)
}

// isHeld reports whether the packet seq has arrived and waits for another.
func (t *Track) isHeld(seq uint64) bool {
	return t.headers.has(seq) || t.joiner.find(seq) != nil || t.lateSets.has(seq)
}

// forward stores a packet and writes it to the viewers. The track's lock must be held.
func (t *Track) forward(p *packet.Packet) {
	var at layerPosition
	if t.kind == video {
		at = parseLayerPosition(t.codec, p.Payload)
		t.stateColor(p, at.end)
	}
	t.advance(p.Seq)
	t.ring.store(p)
	if t.predatesUnmute(p.Timestamp, p.Arrived) {
		t.lastMutedSeq = t.newest
	}
	if t.muted.Load() || p.Seq <= t.lastMutedSeq { // muted packets may arrive after the mute ends
		return
	}
	if t.firstSeq == 0 && (p.Key || t.kind == audio) && !t.claim.is(claimWaiting) {
		t.firstSeq = p.Seq
	}
	if t.kind == video {
		if p.Key {
			t.cacheFrom(p)
			for i := range t.targets {
				t.targets[i].backlogDeferred = false
			}
		} else {
			t.cache.add(p)
		}
		t.recordLayers(at, len(p.Payload))
	}
	if t.restricted == 0 {
		for _, out := range t.outs {
			out.Write(p)
		}
		return
	}
	vs := variants{slab: &t.slab}
	for i := range t.targets {
		if v := &t.targets[i]; v.filter.passesAll() {
			v.out.Write(p)
		} else {
			t.writeRestricted(v, p, at, &vs)
		}
	}
}

// restart handles a reset of the publisher's sequence numbers. It rebinds the viewers
// so that they see no gap.
func (t *Track) restart() {
	t.recv.restart()
	t.mu.Lock()
	t.hasKey = false
	t.headers = headerBuffer{}
	t.joiner = joiner{}
	t.lateSets = lateSets{}
	t.cache.reset()
	for i := range t.targets {
		t.targets[i].out.Bind(t, t.targets[i].format, nil)
	}
	t.mu.Unlock()
	if !t.numbered { // a relayed stream restarts with a keyframe
		t.RequestKeyframe()
	}
}
