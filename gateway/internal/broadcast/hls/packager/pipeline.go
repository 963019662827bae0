package packager

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

const (
	tickInterval = 40 * time.Millisecond
	// refreshInterval is how often the layers' sizes and activity are read, which change
	// without a signal.
	refreshInterval = 250 * time.Millisecond
	// maxMismatch is how long the stream continues with video that the room cannot put into HLS.
	maxMismatch = 2 * time.Second
)

// Reasons for EXT-X-ENDLIST, besides ErrNotLive after the reconnect window and a lack of memory.
var (
	errRoomEnded = fmt.Errorf("%w: the room has ended", ErrNotLive)
	errCodec     = errors.New("the video has a codec that HLS cannot carry and the room cannot transcode")
	errNoAAC     = errors.New("the room has moved to a node that cannot encode AAC")
)

// pipeline is the state of a Packager's goroutine.
type pipeline struct {
	cfg      Config
	follower *sfu.Follower
	muxer    muxer
	inputs   inputs
	rungs    rungDemand
	slots    []*slot
	queues   *memory.Account // for the frames of the slots

	canEncode  bool // ffmpeg makes AAC
	audioInput *input
	pacer      *playout.AudioPacer       // nil without audio
	encoded    <-chan playout.AudioFrame // nil without an encoder
	encoder    *playout.AACEncoder       // likewise
	silence    playout.SilenceLog

	program   program
	resumed   bool
	started   bool          // the muxer has begun
	launched  time.Duration // when the pipeline began to read
	refreshed time.Duration
	lastLive  time.Duration
	absence   *atomic.Int64 // nanoseconds since then, for other goroutines
	onAir     string        // the publication that was last the program
	mismatch  time.Duration // since when the video has had an unusable codec; 0 if it has not
}

func (p *pipeline) now() time.Duration { return time.Since(p.inputs.Epoch) }

// run packages until ctx or the stream ends, and returns why.
func (p *pipeline) run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer func() {
		cancel()
		p.inputs.Close()
		p.inputs.Account.Close()
		p.rungs.close()
		p.follower.Close()
		if p.encoder != nil {
			p.encoder.Close()
		}
		p.silence.Flush()
		p.queues.Close()
	}()
	err := p.launch(ctx)
	// From here on, segments are read only inside update, so another goroutine may evict them.
	p.muxer.window.account.OnShrink(p.muxer.window.shrink)
	ticker := time.NewTicker(tickInterval)
	defer ticker.Stop()
	for err == nil {
		select {
		case <-ctx.Done():
			return ErrClosed
		case d := <-p.inputs.deliveries:
			p.inputs.Account.Add(-int64(d.size()))
			p.receive(d)
		case f := <-p.encoded:
			p.muxer.audio.push(f, p.now())
		case <-ticker.C:
			err = p.tick(ctx)
		}
		if err == nil && p.started {
			p.muxer.advance(p.now())
		}
		p.queues.SetRounded(p.queuedBytes())
	}
	return err
}

// queuedBytes returns the size of the frames that wait for a part or are kept for a replay.
func (p *pipeline) queuedBytes() (size int) {
	for _, s := range p.slots {
		size += s.bytes + s.still.Size()
	}
	return size
}

// launch checks for an AAC encoder and restores the renditions of a handover.
func (p *pipeline) launch(ctx context.Context) error {
	p.canEncode = p.cfg.AAC.CanEncode(ctx)
	if ctx.Err() != nil {
		return ErrClosed
	}
	if !p.canEncode {
		p.cfg.Log.Info("HLS audio is not converted, because ffmpeg or its AAC encoder is missing")
	}
	p.launched, p.lastLive = p.now(), cmp.Or(p.lastLive, p.now()) // a handover may have set it
	for _, r := range p.muxer.window.renditions {
		var err error
		switch {
		case !r.Audio:
			err = p.addSlot(r)
		case r.Codec == frames.AAC && !p.canEncode && r.Original.Rate == 0:
			err = errNoAAC
		default:
			err = p.addAudio(r)
		}
		if err != nil {
			return err
		}
	}
	return p.refresh(ctx, p.now())
}

func (p *pipeline) receive(d delivery) {
	now := p.now()
	switch {
	case d.err != nil:
		d.from.err = d.err
	case d.audio != nil:
		if d.from == p.audioInput {
			p.pacer.Push(d.audio, playout.AudioFrame{At: d.at, Data: d.data, Packet: playout.PacketOf(d.from.track, d.tick)}, d.arrived, now)
		}
	case d.format != nil:
		d.from.observe(d.frame)
		for _, s := range p.slots {
			s.offer(d, p.muxer.at, now)
		}
	}
}

func (p *pipeline) tick(ctx context.Context) error {
	now := p.now()
	// Changed is polled, because it is signalled for every viewer that joins or leaves.
	select {
	case <-p.follower.Changed():
		p.refreshed = 0
	default:
	}
	if now-p.refreshed >= refreshInterval {
		if err := p.refresh(ctx, now); err != nil {
			return err
		}
	}
	if p.pacer != nil {
		p.pacer.Tick(now, p.isAudioIdle())
		p.silence.Tick(now)
	}
	maxAge := keyframeAfter
	if !p.started {
		maxAge = minSegment
	}
	for _, s := range p.slots {
		s.requestKeyframes(maxAge, now)
	}
	if !p.started {
		return p.tryStart(now)
	}
	return nil
}

// refresh adapts the pipeline to the room's program.
func (p *pipeline) refresh(ctx context.Context, now time.Duration) error {
	if gone, deleted := p.follower.Gone(); deleted {
		return errRoomEnded
	} else if gone {
		return ErrClosed // the room may continue on another node
	}
	p.program, p.refreshed = program{playout.ReadProgram(p.follower, "")}, now
	p.onAir = cmp.Or(p.program.Publication, p.onAir)
	// A cut to a publication that is not live leaves a room without a program, but does not end its show.
	if p.program.Publication != "" || p.announced() && p.program.Live[p.onAir] {
		p.lastLive = now
	} else if absence := now - p.lastLive; absence >= p.cfg.ReconnectWindow() || !p.announced() && absence >= trackWait {
		return ErrNotLive
	}
	p.absence.Store(int64(now - p.lastLive))
	p.diagnoseSource()
	p.rungs.update(&p.program, now)
	p.muxer.rungsLead = p.rungs.longGOP
	if err := errors.Join(p.assignVideo(ctx, now), p.assignAudio(ctx)); err != nil {
		return err
	}
	p.inputs.Retain(func(in *input) bool {
		return in == p.audioInput || slices.ContainsFunc(p.slots, func(s *slot) bool { return in == s.current || in == s.target })
	})
	return nil
}

// announced reports whether players may know the renditions, so that none can be removed.
func (p *pipeline) announced() bool { return p.started || p.resumed }
