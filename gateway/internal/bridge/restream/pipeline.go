package restream

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/rtc/frameio"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

const (
	tickInterval = 40 * time.Millisecond
	// refreshInterval is how often the layers' sizes and activity are read, which change
	// without a signal.
	refreshInterval = 250 * time.Millisecond
	// trackWait is how long the start waits for video that has only been announced.
	trackWait = 3 * time.Second
	// timelineStart keeps the times of old frames positive, and makes the time 0 long ago.
	timelineStart = time.Hour
)

// output is the part of a pipeline that depends on the protocol. Its methods that send may be
// called only after start.
type output interface {
	// audioOf returns the program's audio track that can be sent, or nil.
	audioOf(p *playout.Program) *sfu.Track
	// mutedVideo returns the frame that starts a connection while the source is muted or nil. A
	// frame without data only gives the time and the format, which is nil for no video.
	mutedVideo(source *playout.Layer, now time.Duration) bridge.Frame
	// start sets the audio format of a connection that is about to open. It returns the track
	// that converts the audio, or nil.
	start(c *connection, audioCodec string, now time.Duration) *aacTrack
	sendVideo(f bridge.Frame)
	// sendAudio sends a frame of a codec that the output carries.
	sendAudio(f frame, now time.Duration) error
	// fillPauses sends the silence and the black pictures that are due. present is now on the timeline.
	fillPauses(audioIdle, videoMuted bool, present, now time.Duration)
	// close releases what start has acquired.
	close()
}

// pipeline makes the stream of one connection. Only the goroutine of run uses it.
type pipeline struct {
	*destination
	inputs   inputs
	timeline timeline
	selector selector
	output   output // set by run
	wg       sync.WaitGroup
	failed   chan error // the connection's result; capacity 1

	program             playout.Program
	refreshed, lastLive time.Duration
	draining            bool // a track has ended, and its last frames are read until the next tick

	video    videoTrack
	videoErr error // why the program's video cannot be sent

	audio   *input // may be nil
	early   earlyAudio
	aac     *aacTrack                 // nil unless the output converts the audio
	encoded <-chan playout.AudioFrame // nil without aac

	conn      *connection // nil before start
	audioOnly bool        // the connection began without a source of video
}

func newPipeline(d *destination) *pipeline {
	// A long hold would delay the viewers of a WHIP server.
	audio := frameio.AudioOptions{LongHold: d.muxed}
	return &pipeline{
		early:       earlyAudio{account: d.remote.Account.Part(memory.Queues)},
		destination: d,
		inputs:      inputs{Inputs: playout.Inputs[input]{Account: d.remote.Account, Audio: audio}, frames: make(chan frame)},
		selector:    selector{transcoder: d.Transcoder, room: d.room, muxed: d.muxed},
		failed:      make(chan error, 1),
		video:       videoTrack{muxed: d.muxed, clock: newVideoClock()},
	}
}

func (p *pipeline) now() time.Duration { return time.Since(p.inputs.Epoch) }

// run returns why the stream has ended, when everything that it started has stopped.
func (p *pipeline) run(ctx context.Context) error {
	if p.muxed {
		p.output = newMuxedOutput(ctx, p.destination, &p.video)
	} else {
		p.output = &whipOutput{video: &p.video}
	}
	ctx, cancel := context.WithCancel(ctx)
	defer func() {
		cancel()
		p.selector.close()
		p.inputs.Close()
		p.early.close()
		p.wg.Wait()
		p.output.close()
	}()
	p.inputs.Epoch = time.Now().Add(-timelineStart)
	ticker := time.NewTicker(tickInterval)
	defer ticker.Stop()
	err := p.tick(ctx, p.now())
	for err == nil {
		select {
		case <-ctx.Done():
			err = ctx.Err()
		case err = <-p.failed:
		case f := <-p.inputs.frames:
			err = p.receive(ctx, f, p.now())
		case f := <-p.encoded:
			p.aac.place(f)
		case <-ticker.C:
			err = p.tick(ctx, p.now())
		}
	}
	return err
}

func (p *pipeline) receive(ctx context.Context, f frame, now time.Duration) error {
	p.place(&f, now)
	if f.track.Kind == "audio" {
		return p.receiveAudio(f, now)
	}
	if p.program.Muted && f.key { // it may be the first frame after the mute
		if err := p.refresh(ctx, now); err != nil || p.program.Muted {
			return err
		}
	}
	before := p.video.current
	out, ok := p.video.take(f, now)
	if !ok {
		return nil
	}
	if err := p.sendVideo(ctx, out); err != nil || p.video.current == before {
		return err
	}
	return p.refresh(ctx, now) // the audio switches with the video
}

// place puts a frame on the timeline.
func (p *pipeline) place(f *frame, now time.Duration) {
	epoch := p.inputs.Epoch
	p.followDelay(now)
	estimate := p.timeline.estimate(*f, epoch, epoch.Add(now))
	if p.followDelay(now) { // a sender report has come in between
		estimate = p.timeline.estimate(*f, epoch, epoch.Add(now))
	}
	f.from.place(f, estimate)
}

// followDelay updates the timeline of a container, and reports whether its lag has changed. The
// present stays after the filler that has replaced late frames. The timeline has its leader before
// the connection starts, so that a frame's time does not depend on which track is read first.
func (p *pipeline) followDelay(now time.Duration) bool {
	if p.muxed {
		p.timeline.lead(cmp.Or(p.audio, p.video.current))
	}
	if p.aac == nil {
		return false
	}
	change := p.timeline.follow(p.inputs.Epoch.Add(now), now-max(p.aac.overtaken, p.video.blackAt))
	p.aac.pacer.DelaySilence(change)
	return change != 0
}

func (p *pipeline) receiveAudio(f frame, now time.Duration) error {
	switch {
	case f.from != p.audio:
	case p.conn != nil:
		return p.output.sendAudio(f, now)
	default:
		p.early.push(f)
	}
	return nil
}

// sendVideo sends a frame. The first one starts the connection, so that the server need not
// wait for a keyframe.
func (p *pipeline) sendVideo(ctx context.Context, f bridge.Frame) error {
	if p.conn == nil {
		p.start(ctx, f.Format, f.DTS)
	}
	if p.audioOnly || p.conn.video.Codec != f.Format.Codec {
		return errTracksChanged
	}
	p.output.sendVideo(f)
	return nil
}

func (p *pipeline) tick(ctx context.Context, now time.Duration) error {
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
	p.status.set(p.state())
	if !p.program.Muted {
		p.video.requestKeyframe(p.conn != nil && p.conn.wantsKey.Swap(false), now)
	}
	if p.conn == nil {
		return p.startWithoutPicture(ctx, now)
	}
	p.output.fillPauses(p.audio == nil || p.program.AudioMuted, p.program.Muted, now-p.timeline.lag, now)
	return nil
}

// refresh adapts the inputs to the program.
func (p *pipeline) refresh(ctx context.Context, now time.Duration) error {
	next, err := p.readProgram()
	if err != nil {
		return err
	}
	hasEnded := func(in *input) bool { return in != nil && in.track != next.Original && !next.Offered[in.track] }
	p.draining = !p.draining && p.conn != nil && (hasEnded(p.audio) && !p.video.lagsBehind(&p.program) || hasEnded(p.video.current))
	if p.draining {
		return nil
	}
	if p.aac != nil && hasEnded(p.timeline.leader) {
		p.aac.pacer.DelaySilence(p.timeline.finish(now))
	}
	p.program = next
	program := &p.program
	p.refreshed = now
	switch {
	case program.Publication != "":
		p.lastLive = now
	case p.conn == nil && p.canResume():
		p.lastLive = p.handover.LastLive.Sub(p.inputs.Epoch)
	case p.conn == nil:
		return errTracksChanged
	case now-p.lastLive >= p.ReconnectWindow(p.room):
		return errAbsent
	}
	track, videoErr := p.selector.choose(program, p.video.target, now)
	p.video.aim(p.inputs.open(ctx, track, program.Session), program, now)
	p.videoErr = videoErr
	if videoErr != nil {
		p.video.current = nil
	}
	if !p.video.lagsBehind(program) {
		p.inputs.Audio.Backlog = p.audioBacklog()
		p.audio = p.inputs.open(ctx, p.output.audioOf(program), program.Session)
	}
	p.inputs.Retain(func(in *input) bool { return in == p.audio || in == p.video.current || in == p.video.target })
	return nil
}

func (p *pipeline) carriesAudio() bool { return p.output.audioOf(&p.program) != nil }

// startWithoutPicture starts the connection if no keyframe is to be expected. It returns an
// error if the destination would lack the video, or get nothing.
func (p *pipeline) startWithoutPicture(ctx context.Context, now time.Duration) error {
	program := &p.program
	switch hasVideo := len(program.Sources) > 0; {
	case program.Publication == "":
		p.resume(ctx, now)
	case hasVideo && !program.Muted:
		return p.videoErr
	case hasVideo:
		p.startMuted(ctx, program.Sources[0], now)
	case !program.HasAudio(), program.ExpectsVideo && now-timelineStart < trackWait:
	case !p.carriesAudio():
		return errAudioCodec
	default:
		p.startMuted(ctx, nil, now)
	}
	return nil
}

// startMuted starts the connection without a picture of the source, which may be nil.
func (p *pipeline) startMuted(ctx context.Context, source *playout.Layer, now time.Duration) {
	f := p.output.mutedVideo(source, now)
	p.audioOnly = source == nil
	p.start(ctx, f.Format, f.DTS)
	if f.Data != nil {
		p.output.sendVideo(f)
	}
}

// start opens the connection. video may be nil.
func (p *pipeline) start(ctx context.Context, video *bridge.Format, origin time.Duration) {
	c := &connection{video: video, origin: origin, queue: newSendQueue(p.remote.Account)}
	now := p.now()
	audioStart := now
	if p.audio != nil { // its backlog may be read after the keyframe
		audioStart = min(now, origin)
	}
	p.conn, p.aac = c, p.output.start(c, p.program.AudioCodec, audioStart)
	if p.aac != nil {
		p.encoded = p.aac.encoder.Frames()
	}
	for _, f := range p.early.frames {
		_ = p.receiveAudio(f, now) // the next frame has the same error
	}
	p.early.close()
	p.wg.Go(func() { p.failed <- c.run(ctx, p.destination) })
}

// state returns the destination's state, and the cause of the worst problem.
func (p *pipeline) state() (state, cause string) {
	var connected, slow bool
	if p.conn != nil {
		connected, slow = p.conn.queue.state()
	}
	var problem error
	switch {
	case !connected:
		return stateConnecting, ""
	case slow:
		problem = errTooSlow
	case p.program.HasAudio() && !p.carriesAudio(), p.aac != nil && p.aac.isFailing():
		problem = errAudioCodec
	case p.video.hasRareKeyframes():
		problem = errRareKeyframes
	}
	return stateLive, CauseOf(cmp.Or(p.videoErr, problem))
}
