package segmenter

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

const (
	// pollInterval is the time between two reads of the tracks. All rooms wake together.
	pollInterval = 250 * time.Millisecond
	// maxChanges limits how often a room's changes wake its segmenter in between. Each viewer causes some.
	maxChanges = 8
	// refreshInterval is how often the layers' activity is read, which changes without a signal.
	refreshInterval = time.Second
	// resumeWait is how long a new owner waits for frames before it stops the previous one.
	resumeWait = 500 * time.Millisecond

	// maxWait is how far a track may be behind another before filler takes its place. shortWait
	// applies instead from then on, and to a track that is muted or absent.
	maxWait   = 12 * time.Second
	shortWait = 2 * time.Second
	// maxStall is how long no filler is due while all tracks of a publisher pause.
	maxStall = 30 * time.Second
	// maxOverlap is how far a new publisher may begin before the end of the last, and keep its times.
	maxOverlap = 200 * time.Millisecond
	// maxAudioLead is how long a generation's audio may precede its video without black.
	maxAudioLead = time.Second
	// freshAge is the age up to which a publication is stored from its first frame.
	freshAge = 3 * time.Second

	// maxWait ends early if the other tracks hold more bytes than the allowance, taken within these bounds.
	minWaiting, maxWaiting = 2 << 20, 96 << 20
	baseMemory             = 64 << 10

	// maxDateError is how far the wall clock may be set before a generation ends.
	maxDateError = time.Minute
)

// ErrUnsupported is wrapped by an error that names a codec and says what to do.
var ErrUnsupported = errors.New("DVR cannot store the program feed")

var (
	errEnded  = errors.New("the generation has ended")
	errClosed = errors.New("the room may continue on another node")
)

// Settings are those of a room that may change during a generation.
type Settings struct {
	Transcode       bool
	ReconnectWindow time.Duration // how long a generation continues without a program
	Erased          time.Time     // no picture from before it may be repeated
}

// Config configures a generation.
type Config struct {
	Room       string
	Rooms      *sfu.Rooms
	Settings   func() Settings
	Transcoder Transcoder

	AAC       *playout.AACPool // nil or a missing ffmpeg leaves the audio as it is
	KeepsOpus bool             // Opus is stored unchanged, in generations that have no other audio
	Silenced  *playout.Silenced

	// Nothing that arrived before Since is stored, except the SFU's cached GOP, and nothing for
	// whose arrival IsAllowed returns false.
	Since     time.Time
	IsAllowed func(arrived time.Time) bool
	// WasErased reports whether an erasure has covered what arrived at a time. A track does not begin with
	// such a keyframe, because the SFU's cached GOP is dated when it is read.
	WasErased func(arrived time.Time) bool
	// Resume, if set, stops the room's previous owner and returns its state, or nil.
	Resume   func(context.Context) *Handover
	OpenSink func(generation string) Sink
	// Earliest is the earliest date of a new generation. It is in the future if earlier video is.
	Earliest time.Time
	// OnAhead, if set, gets a date that covers all frames so far, whenever that is in the future.
	OnAhead func(time.Time)
	// OnDropped, if set, gets the duration of media that was dropped because it was not read in time.
	OnDropped func(time.Duration)

	Memory *memory.Ledger
	Log    *slog.Logger
}

// segmenter is the state of Run.
type segmenter struct {
	cfg         Config
	follower    *sfu.Follower
	account     *memory.Account
	inputs      inputs
	timeline    timeline
	transcoding transcoding
	video       videoFeed
	audio       audioTrack
	muxer       muxer
	silenced    playout.SilenceLog

	generation string // "" until Resume has been called
	hasBegun   bool   // the start of the first piece is known
	program    playout.Program
	onAir      string // the publication that was last the program
	lastLive   time.Duration
	refreshed  time.Duration
	stepped    time.Time
	wallEpoch  time.Time // the epoch of the inputs, without its monotonic reading

	videoWait, audioWait wait
}

// Run stores one generation of a room's program, until ctx is done or the reconnect window has
// passed. It returns a Handover if another node could continue. The error is ErrUnsupported,
// memory.ErrShort, or one of sfu.Rooms.Follow.
func Run(ctx context.Context, cfg Config) (*Handover, error) {
	account := cfg.Memory.OpenRoom(cfg.Room, memory.Queues)
	defer account.Close()
	if err := account.Check(); err != nil {
		return nil, err
	}
	follower, err := cfg.Rooms.Follow(cfg.Room)
	if err != nil {
		return nil, fmt.Errorf("following the room: %w", err)
	}
	defer follower.Close()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	account.OnEnd(func() { cancel(memory.ErrShort) })

	s := newSegmenter(cfg, follower, account)
	err = s.run(ctx)
	s.finish(ctx)
	switch {
	case errors.Is(err, errEnded):
		return nil, nil
	case errors.Is(err, ErrUnsupported), errors.Is(err, memory.ErrShort):
		return nil, err
	}
	return s.handover(s.now()), nil
}

func newSegmenter(cfg Config, follower *sfu.Follower, account *memory.Account) *segmenter {
	now := time.Now()
	s := &segmenter{cfg: cfg, follower: follower, account: account, lastLive: timelineStart, stepped: now.Add(-pollInterval)}
	s.inputs = inputs{epoch: now.Add(-timelineStart), account: account, isAllowed: cfg.IsAllowed, wasErased: cfg.WasErased}
	s.wallEpoch = s.inputs.epoch.Round(0)
	s.timeline.startAt(timelineStart, timelineStart)
	s.transcoding = transcoding{transcoder: cfg.Transcoder, room: cfg.Room}
	s.video = videoFeed{inputs: &s.inputs, timeline: &s.timeline, main: mainVideo{videoQueue: newVideoQueue()}}
	s.silenced = playout.SilenceLog{Total: cfg.Silenced, Warn: func(attributes ...any) {
		cfg.Log.With("room", cfg.Room).Warn("DVR audio was replaced by silence", attributes...)
	}}
	s.audio = audioTrack{
		timeline: &s.timeline, keepsOpus: cfg.KeepsOpus, silenced: &s.silenced,
		converter: converter{pool: cfg.AAC, room: cfg.Room, account: account, silenced: &s.silenced, timeout: finishTimeout},
	}
	s.muxer = muxer{epoch: s.inputs.epoch, timeline: &s.timeline, video: &s.video, audio: &s.audio, last: Piece{Number: -1}}
	return s
}

func (s *segmenter) now() time.Duration { return time.Since(s.inputs.epoch) }

// all yields the open inputs.
func (s *segmenter) all(yield func(*input) bool) {
	if s.audio.input == nil || yield(s.audio.input) {
		s.video.all(yield)
	}
}

// run returns why the generation ends on this node.
func (s *segmenter) run(ctx context.Context) error {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for changes := 0; ; {
		changed := s.follower.Changed()
		if changes == maxChanges {
			changed = nil
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-changed:
			changes, s.refreshed = changes+1, 0
		case <-timer.C:
			changes = 0
			if len(s.follower.Changed()) > 0 { // a new track of audio is read from the last step on
				s.refreshed = 0
			}
			timer.Reset(time.Until(time.Now().Truncate(pollInterval).Add(pollInterval)))
		}
		if err := s.step(ctx); err != nil {
			return err
		}
	}
}

func (s *segmenter) step(ctx context.Context) error {
	began := time.Now()
	if s.now()-s.refreshed >= refreshInterval {
		if err := s.refresh(ctx); err != nil {
			return err
		}
	}
	s.stepped = began
	if s.generation == "" {
		if s.cfg.Resume != nil && s.now()-timelineStart < resumeWait {
			return nil
		}
		if err := s.open(ctx); err != nil {
			return err
		}
	}
	s.deliver(ctx)
	now := s.now()
	s.video.requestKeyframes(now)
	size := s.size()
	s.write(ctx, now, int64(size) > min(max(s.account.Allowance(), minWaiting), maxWaiting))
	s.silenced.Tick(now)
	s.reportLead()
	s.account.SetRounded(baseMemory + s.size())
	return nil
}

// reportLead calls Config.OnAhead if a burst of frames has taken the dates beyond the clock.
func (s *segmenter) reportLead() {
	if !s.hasBegun || s.cfg.OnAhead == nil {
		return
	}
	if date := s.muxer.latestDate(s.reached()); time.Until(date) > dateTolerance {
		s.cfg.OnAhead(date)
	}
}

// size returns the bytes of the frames that wait.
func (s *segmenter) size() int {
	size := s.video.size() + s.audio.heldSize() + s.audio.queue.bytes + s.audio.converter.bytes
	if p := s.muxer.open; p != nil && p.video != nil {
		size += p.video.pending + p.video.count*frameOverhead
	}
	return size
}

// open continues the previous owner's generation, or begins a new one.
func (s *segmenter) open(ctx context.Context) error {
	if s.cfg.Resume != nil {
		if h := s.cfg.Resume(ctx); h != nil && h.isUsable() && s.audio.canContinue(ctx, h.Audio) {
			s.resume(h, s.now())
		}
	}
	if s.generation == "" {
		if s.onAir == "" {
			return errEnded
		}
		var random [8]byte
		rand.Read(random[:])
		s.generation = hex.EncodeToString(random[:])
	}
	s.muxer.sink = s.cfg.OpenSink(s.generation)
	return nil
}

// deliver reads all inputs, and passes their frames to the tracks.
func (s *segmenter) deliver(ctx context.Context) {
	if s.generation == "" {
		return
	}
	var dropped time.Duration
	for in := range s.all {
		s.inputs.read(in)
		dropped = max(dropped, in.reader.TakeDropped())
	}
	if dropped > 0 && s.cfg.OnDropped != nil {
		s.cfg.OnDropped(dropped)
	}
	now := s.now()
	s.timeline.advance(now)
	s.audio.deliver(ctx, &s.video, now)
	s.audio.converter.exchange(&s.audio.queue)
	s.video.deliver(s.audio.input, now)
}

// finish writes all that has arrived, and releases the tracks.
func (s *segmenter) finish(ctx context.Context) {
	for in := range s.all {
		in.flush()
	}
	s.deliver(ctx)
	for in := range s.all {
		s.silenced.AddEncoder(in.track.Backlog())
		in.close()
	}
	s.transcoding.close()
	s.audio.converter.finish(ctx, &s.audio.queue)
	s.silenced.Flush()
	if s.muxer.sink == nil {
		return
	}
	if s.hasBegun || s.reached() > 0 {
		s.begin()
		if errors.Is(context.Cause(ctx), ErrHandover) && s.leaveLastGroup() {
			s.muxer.finish(s.video.main.end)
		} else {
			s.muxer.finish(s.alignEnds())
		}
		s.reportLead()
	}
	s.muxer.sink.Close()
}
