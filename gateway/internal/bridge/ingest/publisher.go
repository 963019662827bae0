package ingest

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"net/url"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/base/retry"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/frameio"
	"github.com/sluicemedia/sluice/internal/rtc/mux"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

const (
	// videoWait is how long a stream sends only audio before it goes on air without video.
	videoWait = 300 * time.Millisecond
	// keyframeWait is how long a handover waits for a keyframe.
	keyframeWait = 12 * time.Second
	// maxDrain is how long a stream that has ended waits for its converter and its tracks.
	maxDrain = 2 * time.Second
	// maxLag is how much longer a wait may take in real time than by the stream's timestamps.
	maxLag = time.Second
)

// stopwatch measures a wait by a stream's timestamps, on which all nodes agree, or in real time
// if they stand still.
type stopwatch struct {
	first time.Duration
	began time.Time // zero before the first frame
}

// elapsed returns the time since the frame of the first call.
func (s *stopwatch) elapsed(f bridge.Frame) time.Duration {
	if s.began.IsZero() {
		s.first, s.began = f.DTS, time.Now()
	}
	return max(f.DTS-s.first, time.Since(s.began)-maxLag)
}

// cue finds the frame at which a stream goes on air. The entry node sees the same frames, so it
// knows when the owner has switched.
type cue struct {
	handover bool // another node is on air until then, so there is time to wait for a keyframe
	video    bool // the stream is known to have video
	wait     stopwatch
}

func (c *cue) reached(f bridge.Frame) bool {
	waited := c.wait.elapsed(f)
	c.video = c.video || f.Format.Video
	if c.handover && c.video {
		return f.Format.Video && f.Key || waited >= keyframeWait
	}
	return f.Format.Video || waited >= videoWait
}

// publisher is the session of a stream on its room's owner. It is the sink for this node.
type publisher struct {
	session *session.Session
	opened  chan struct{} // closed once session has its final value
	claim   *sfu.Claim
	bytes   atomic.Uint64
	started atomic.Bool // the stream is on air, or waits for the takeover
	id      string

	mayBeMisplaced atomic.Bool // see Service.Warnings

	cue     cue
	onAir   func() // may be nil
	media   media
	absence absence
	packets uint64 // received, as last reported to the claim
	failure bool
	awaited bool // for any track; see awaitRecorders
}

// openPublisher reserves a publication and opens its session. reader may be nil.
func (s *Service) openPublisher(labels session.Labels, remote netip.Addr, reader bridge.Diagnoser) (*publisher, error) {
	labels.Publication = cmp.Or(labels.Publication, access.MainPublication)
	p := &publisher{id: s.cfg.Sessions.NewID(), opened: make(chan struct{}), media: media{cfg: &s.cfg, names: &s.names, labels: labels}}
	p.absence.reader, p.media.session = reader, session.PublicID(p.id)
	defer close(p.opened)
	if err := p.reserve(); err != nil {
		return nil, err
	}
	transport := mux.TransportUDP
	if labels.Protocol == bridge.RTMP || labels.Protocol == bridge.RTSP {
		transport = mux.TransportTCP
	}
	var err error
	p.session, err = s.cfg.Sessions.OpenExternal(session.ExternalSetup{
		ID: p.id, Role: session.RolePublisher, Labels: labels, Remote: remote, Transport: transport, Bytes: p.usedBytes,
		Closed:   func(diagnosis.Cause) { p.claim.Close() },
		Diagnose: func(now time.Time) diagnosis.Cause { return p.absence.refine(p.media.refine(p.claim.Diagnose(now))) },
	})
	if err != nil {
		p.claim.Close()
		return nil, err
	}
	if displaced := s.names.add(p.media.name(), p); displaced != nil {
		displaced.session.Close(diagnosis.CauseReplaced)
	}
	return p, nil
}

// usedBytes returns the bytes received, or 0 before the stream is on air. A session without bytes
// is unused, and gives way in a full room.
func (p *publisher) usedBytes() uint64 {
	if !p.started.Load() {
		return 0
	}
	return p.bytes.Load()
}

// reserve claims the publication. Its tracks are not known yet.
func (p *publisher) reserve() (err error) {
	l := p.media.labels
	cfg := sfu.ClaimConfig{Session: session.PublicID(p.id), Identity: l.Identity, Name: l.Name, Memory: memory.AccountOf(l.Value)}
	cfg.Ended = func(reason sfu.EndReason) {
		<-p.opened
		switch {
		case p.session == nil:
		case reason == sfu.EndReplaced:
			p.session.Close(diagnosis.CauseReplaced)
		default:
			p.session.Close(diagnosis.CauseRoomEnded)
		}
	}
	p.claim, err = p.media.cfg.Rooms.Publish(l.Room, l.Publication, cfg)
	return err
}

// write implements sink. An unusable frame ends the session.
func (p *publisher) write(ctx context.Context, f bridge.Frame) {
	if p.failure {
		return
	}
	p.bytes.Add(uint64(len(f.Data)))
	p.absence.observe(f)
	if f.Packets.Received > p.packets { // the tracks of SRT overtake each other
		p.packets = f.Packets.Received
		p.claim.CountPackets(sfu.PacketCounts(f.Packets))
	}
	err := p.forward(ctx, f)
	p.failure = err != nil
	switch {
	case err == nil:
		p.awaitRecorders(ctx, f)
	case errors.Is(err, sfu.ErrClosed): // the session has ended, or ClaimConfig.Ended closes it
	case errors.Is(err, errVideoCodec):
		p.session.Close(diagnosis.CauseVideoCodec)
	case errors.Is(err, sfu.ErrPublicationBusy):
		p.session.Close(diagnosis.CauseBusy)
	case errors.Is(err, sfu.ErrTooMany):
		p.session.Close(diagnosis.CauseTooMany)
	default:
		p.media.cfg.Log.Info("stream is malformed", "session", session.PublicID(p.id), "err", err)
		p.session.Close(diagnosis.CauseMalformed)
	}
}

var errVideoCodec = errors.New("WebRTC does not carry the video codec")

func (p *publisher) forward(ctx context.Context, f bridge.Frame) error {
	if f.Format.Video {
		if _, known := frameio.Capability(f.Format.Codec); !known {
			return errVideoCodec
		}
	}
	if p.media.claim == nil && p.cue.reached(f) {
		if p.cue.video || f.Announced.Video {
			p.claim.ExpectVideo()
		}
		if err := p.claim.Start(); err != nil {
			return err
		}
		p.started.Store(true)
		p.media.claim = p.claim
		if p.onAir != nil {
			p.onAir()
		}
	}
	// Only a handover starts the converter early, so that its viewers hear no gap.
	if p.media.claim == nil && !p.cue.handover {
		p.media.keepEarlyAudio(f)
		return nil
	}
	p.media.reportDroppedTracks(f.Dropped)
	if f.Format.Video && len(f.Data) > 0 {
		if err := p.media.writeVideo(f); err != nil {
			return err
		}
	}
	if err := p.media.writeEarlyAudio(ctx); err != nil || f.Format.Video {
		return err
	}
	return p.media.writeAudio(ctx, f)
}

// finish closes the session after its last frame. If the peer has ended the stream, the converter and
// the tracks first catch up, because what they have not read is lost with the session.
//
//nolint:contextcheck,forbidigo,nolintlint // the stream's context ends with its connection
func (p *publisher) finish(cause diagnosis.Cause) {
	defer p.session.Close(cause)
	if cause != diagnosis.CausePeerClosed {
		return
	}
	ctx, stop := p.untilEnded(context.Background())
	defer stop()
	ctx, cancel := context.WithTimeout(ctx, maxDrain)
	defer cancel()
	for c := p.media.conversion.current.Load(); c != nil && c.isBehind(); {
		if retry.Sleep(ctx, opusDuration) != nil {
			return
		}
	}
	for _, t := range []*track{p.media.video, p.media.audio, p.media.original} {
		if t != nil {
			t.packets.Drain(ctx)
		}
	}
}

// ended implements sink.
func (p *publisher) ended() <-chan struct{} { return p.session.Done() }

// untilEnded returns a context that also ends with the session. Use it for any wait that holds
// a frame, because the ledger no longer counts the frames of a closed session.
func (p *publisher) untilEnded(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		select {
		case <-p.ended():
			cancel()
		case <-ctx.Done():
		}
	}()
	return ctx, cancel
}

// asked implements sink. An encoder that is connected to a draining node cannot leave it.
func (*publisher) asked() <-chan url.Values { return nil }

// close implements sink.
func (p *publisher) close(c diagnosis.Cause) diagnosis.Cause {
	p.finish(c)
	<-p.session.Done()
	p.media.close()
	p.media.names.remove(p.media.name(), p)
	return p.session.Info().Cause
}
