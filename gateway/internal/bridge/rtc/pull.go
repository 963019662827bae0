package rtc

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"github.com/pion/interceptor"
	"github.com/pion/interceptor/pkg/nack"
	"github.com/pion/interceptor/pkg/report"
	"github.com/pion/rtcp"
	"github.com/pion/rtp"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
)

const (
	// pollInterval is how often lost packets are requested, and timeouts are checked.
	pollInterval = 40 * time.Millisecond
	// keyframeInterval is the least time between keyframe requests.
	keyframeInterval = 500 * time.Millisecond
	maxArrivals      = 256
)

// Pull plays a stream of a WHEP server, with the secret as the bearer token. ctx bounds only
// the setup. The Reader is also a bridge.KeyframeRequester.
func Pull(ctx context.Context, d bridge.Dialer, from bridge.Remote) (bridge.Reader, error) {
	media, mediaErr := newMediaEngine(pulledCodecs())
	reports, reportErr := report.NewReceiverInterceptor(report.WithReceiverLoggerFactory(silentLogs()))
	nacks, nackErr := nack.NewGeneratorInterceptor(nack.WithGeneratorLoggerFactory(silentLogs()), nack.GeneratorSize(historySize),
		nack.GeneratorInterval(pollInterval), nack.GeneratorMaxNacksPerPacket(uint16(videoHold/pollInterval)))
	if err := errors.Join(mediaErr, reportErr, nackErr); err != nil {
		return nil, err
	}
	var interceptors interceptor.Registry
	interceptors.Add(reports)
	interceptors.Add(nacks)
	c, err := newConnection(ctx, d, media, &interceptors)
	if err != nil {
		return nil, err
	}
	now := time.Now()
	r := &reader{
		connection: c, arrivals: make(chan arrival, maxArrivals), poll: time.Tick(pollInterval),
		audio: depacketizer{hold: audioHold, epoch: now}, video: depacketizer{hold: videoHold, epoch: now},
	}
	if err := c.open(ctx, from, true, r.addTracks); err != nil {
		return nil, err
	}
	return r, nil
}

type reader struct {
	*connection
	arrivals      chan arrival
	wantsKeyframe atomic.Bool

	// Only Read uses the fields below.
	audio, video depacketizer
	poll         <-chan time.Time
	now          time.Time        // all packets that arrived before it have been pushed
	requested    time.Time        // of the last keyframe request
	report       func(change int) // may be nil
	reported     int              // bytes
}

var _ bridge.KeyframeRequester = (*reader)(nil)

// arrival is a packet with its codec, or a sender report.
type arrival struct {
	track  *depacketizer
	at     time.Time
	packet *rtp.Packet
	codec  webrtc.RTPCodecCapability
	report *rtcp.SenderReport
	color  []byte // the value of the packet's color-space extension, or nil
}

// addTracks prepares to receive the first track of each kind.
func (r *reader) addTracks() error {
	type incoming struct {
		track    *webrtc.TrackRemote
		receiver *webrtc.RTPReceiver
	}
	byKind := map[webrtc.RTPCodecType]chan incoming{}
	add := func(kind webrtc.RTPCodecType, to *depacketizer) error {
		first := make(chan incoming, 1)
		byKind[kind] = first
		r.workers.Go(func() {
			select {
			case in := <-first:
				r.workers.Go(func() { r.readReports(in.receiver, uint32(in.track.SSRC()), to) })
				r.readPackets(in.track, colorID(in.receiver.GetParameters().HeaderExtensions), to)
			case <-r.ended:
			}
		})
		_, err := r.pc.AddTransceiverFromKind(kind, webrtc.RTPTransceiverInit{Direction: webrtc.RTPTransceiverDirectionRecvonly})
		return err
	}
	r.pc.OnTrack(func(track *webrtc.TrackRemote, receiver *webrtc.RTPReceiver) {
		select {
		case byKind[track.Kind()] <- incoming{track, receiver}:
		default:
		}
	})
	return errors.Join(add(webrtc.RTPCodecTypeAudio, &r.audio), add(webrtc.RTPCodecTypeVideo, &r.video))
}

func (r *reader) readPackets(track *webrtc.TrackRemote, colorExtension uint8, to *depacketizer) {
	buffer := make([]byte, maxPacket)
	for {
		n, _, err := track.Read(buffer)
		if err != nil && !errors.Is(err, webrtc.ErrCodecNotFound) {
			return
		}
		p, codec := &rtp.Packet{}, track.Codec().RTPCodecCapability
		if p.Unmarshal(bytes.Clone(buffer[:n])) != nil {
			continue
		}
		if err != nil || kindOf(codec) != track.Kind() {
			p.Payload = nil // like padding, it only uses a sequence number
		}
		r.deliver(arrival{track: to, at: time.Now(), packet: p, codec: codec, color: p.GetExtension(colorExtension)})
	}
}

func (r *reader) readReports(receiver *webrtc.RTPReceiver, ssrc uint32, to *depacketizer) {
	for {
		packets, _, err := receiver.ReadRTCP()
		if err != nil {
			return
		}
		for _, p := range packets {
			if sr, ok := p.(*rtcp.SenderReport); ok && sr.SSRC == ssrc && sr.NTPTime != 0 {
				r.deliver(arrival{track: to, report: sr})
			}
		}
	}
}

func (r *reader) deliver(a arrival) {
	select {
	case r.arrivals <- a:
	case <-r.ended:
	}
}

// Read implements bridge.Reader.
func (r *reader) Read() (bridge.Frame, error) {
	for lastMedia := time.Now(); r.err() == nil; {
		if f, ok := r.next(); ok {
			return f, nil
		}
		if size := r.audio.size() + r.video.size(); r.report != nil && size != r.reported {
			r.report(size - r.reported)
			r.reported = size
		}
		select {
		case a := <-r.arrivals:
			r.handle(a)
			if a.packet != nil && len(a.packet.Payload) > 0 {
				lastMedia = time.Now()
			}
		case <-r.poll:
			if len(r.arrivals) == 0 {
				r.now = time.Now()
			}
			if r.now.Sub(lastMedia) >= bridge.SilenceTimeout {
				r.end(fmt.Errorf("the server sends no media: %w", os.ErrDeadlineExceeded))
			}
			r.sendKeyframeRequest()
		case <-r.ended:
		}
	}
	return bridge.Frame{}, r.err()
}

func (r *reader) handle(a arrival) {
	if a.report != nil {
		a.track.clock.report = a.report
		if r.audio.flowing && r.video.flowing {
			r.video.clock.alignTo(&r.audio.clock) // moving the audio would be audible
		}
		return
	}
	r.now = a.at
	if err := a.track.push(a.packet, a.codec, a.color, a.at); err != nil {
		r.end(err)
	}
}

// Meter implements bridge.Reader.
func (r *reader) Meter(report func(change int)) { r.report = report }

// Release implements bridge.Reader.
func (r *reader) Release() {
	r.audio.assembler, r.video.assembler = nil, nil
	r.audio.first, r.video.first = bridge.Frame{}, bridge.Frame{}
}

// RequestKeyframe implements bridge.KeyframeRequester.
func (r *reader) RequestKeyframe() { r.wantsKeyframe.Store(true) }

func (r *reader) sendKeyframeRequest() {
	if r.video.assembler == nil || time.Since(r.requested) < keyframeInterval {
		return
	}
	if r.wantsKeyframe.Swap(false) || r.video.assembler.NeedKeyframe() {
		r.requested = time.Now()
		_ = r.pc.WriteRTCP([]rtcp.Packet{&rtcp.PictureLossIndication{MediaSSRC: r.video.ssrc}}) // a failure is like a loss
	}
}
