package packager

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/transcode"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// deliveryQueue is the number of frames that may wait for a packager's goroutine.
const deliveryQueue = 16

// baseMemory estimates the bytes of a packager's playlists, names and audio queues.
const baseMemory = 256 << 10

// Config configures a Packager.
type Config struct {
	Room  string
	Rooms *sfu.Rooms
	AAC   *playout.AACPool // nil or a missing ffmpeg leaves the audio as it is
	// Hold asks for the rungs of a publication, and Status says whether they will come.
	// CanTranscode says whether they could, without a hold. All are nil on a node that does not transcode.
	Hold         func(publication string, w transcode.Want) (release func())
	Status       func(publication string) transcode.Status
	CanTranscode func(publication string) bool
	// ReconnectWindow returns how long the stream continues without a program.
	ReconnectWindow func() time.Duration
	Resume          *Handover         // continues another packager's generation; may be nil
	Silence         *playout.Silenced // may be nil
	Memory          *memory.Ledger
	Log             *slog.Logger
}

// Packager packages one generation of a room's program. It is safe for concurrent use. The
// bytes that it returns are shared and must not be modified.
type Packager struct {
	window   *window
	absence  *atomic.Int64
	cancel   context.CancelCauseFunc
	done     chan struct{}
	end      time.Duration // of the last segment; valid once done is closed
	lastLive time.Duration // when the room last had a program; likewise
}

// Start starts packaging and returns at once. It returns ErrNotLive if the room has no
// program, unless it resumes a generation, and memory.ErrShort if the room has to give way. The
// caller must Close the Packager.
func Start(cfg Config) (*Packager, error) {
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	if cfg.Silence == nil {
		cfg.Silence = new(playout.Silenced)
	}
	cfg.Log = cfg.Log.With("room", cfg.Room)
	m := muxer{window: newWindow(time.Now().Add(-timelineStart))}
	var lastLive time.Duration
	if cfg.Resume != nil {
		lastLive = cfg.Resume.state.LastLive
		m = muxer{window: cfg.Resume.window(time.Now()), at: cfg.Resume.state.Position, segmentStart: cfg.Resume.state.Position}
	} else if info, err := cfg.Rooms.Info(cfg.Room); err != nil || info.Program == "" {
		return nil, ErrNotLive
	}
	account := cfg.Memory.OpenRoom(cfg.Room, memory.HLS)
	if err := account.Check(); err != nil {
		account.Close()
		return nil, err
	}
	follower, err := cfg.Rooms.Follow(cfg.Room)
	if err != nil {
		account.Close()
		return nil, fmt.Errorf("following the room: %w", err)
	}
	m.window.account = account
	m.window.charge(0)
	if cfg.Memory != nil {
		m.window.segmentLimit = int(min(max(cfg.Memory.ProcessLimit()/64, minSegmentLimit), maxSegmentLimit))
	}
	resumed := cfg.Resume != nil
	cfg.Resume = nil // it would keep the old segments in memory
	pipe := &pipeline{
		cfg: cfg, follower: follower, muxer: m, resumed: resumed, lastLive: lastLive, rungs: rungDemand{hold: cfg.Hold, status: cfg.Status},
		silence: playout.SilenceLog{Total: cfg.Silence, Warn: func(attributes ...any) { cfg.Log.Warn("HLS audio was replaced by silence", attributes...) }},
		queues:  account.Part(memory.HLS),
		absence: new(atomic.Int64), // a pointer into the pipeline would keep its frames in memory after it has ended
		inputs: inputs{
			Inputs: playout.Inputs[input]{Epoch: m.window.epoch, Account: account.Part(memory.HLS)},
			log:    cfg.Log, deliveries: make(chan delivery, deliveryQueue),
		},
	}
	ctx, cancel := context.WithCancelCause(context.Background()) //nolint:forbidigo // it outlives the request that starts it
	p := &Packager{window: m.window, absence: pipe.absence, cancel: cancel, done: make(chan struct{})}
	account.OnEnd(p.abandon)
	go p.run(ctx, pipe)
	return p, nil
}

// abandon ends the stream for lack of memory, and turns all its segments into gaps.
func (p *Packager) abandon() {
	p.cancel(memory.ErrShort)
	<-p.done // it waits for no peer
	p.window.update(func() { p.window.abandoned = true })
}

func (p *Packager) run(ctx context.Context, pipe *pipeline) {
	defer close(p.done)
	reason := pipe.run(ctx)
	if cause := context.Cause(ctx); errors.Is(cause, memory.ErrShort) {
		reason = cause
	}
	ended := !errors.Is(reason, ErrClosed)
	if ended {
		pipe.cfg.Log.Info("the HLS stream has ended", "reason", reason)
	}
	if errors.Is(reason, errCodec) || errors.Is(reason, errNoAAC) {
		reason = ErrClosed // a new generation can serve the request
	}
	p.window.update(func() {
		pipe.muxer.finish()
		p.window.ended, p.window.stopped = ended, reason
	})
	p.end, p.lastLive = pipe.muxer.at, pipe.lastLive
}

// Absence returns how long the room has had no program.
func (p *Packager) Absence() time.Duration { return time.Duration(p.absence.Load()) }

// Done returns a channel that is closed when the Packager has stopped.
func (p *Packager) Done() <-chan struct{} { return p.done }

// Multivariant returns the multivariant playlist, whose URIs are "{generation}/{name}.m3u8".
// It waits up to 18 s for the stream to become playable. If it never does, the error is
// ErrUnsupported, ErrNotLive or ErrTimeout.
func (p *Packager) Multivariant(ctx context.Context) ([]byte, error) {
	return p.window.multivariantPlaylist(ctx)
}

// SetCaptions sets the language of the captions that Multivariant declares, or none if it is "".
func (p *Packager) SetCaptions(language string) { p.window.setCaptions(language) }

// Playlist returns the media playlist with a file name. msn and part are the _HLS_msn and
// _HLS_part of a blocking reload, or -1. It waits for at most three target durations.
func (p *Packager) Playlist(ctx context.Context, name string, msn, part int) ([]byte, error) {
	return p.window.mediaPlaylist(ctx, name, msn, part)
}

// Object returns the initialization section, part or segment with a file name. It waits for
// a part that a playlist has hinted at.
func (p *Packager) Object(ctx context.Context, name string) ([]byte, error) {
	b, err := p.window.object(ctx, name)
	if !p.window.isSegment(name) {
		// A part's slice would keep its whole segment in a cache that counts only the part.
		b = bytes.Clone(b)
	}
	return b, err
}

// Generation returns the random name of the stream, under which a name never has two contents.
func (p *Packager) Generation() string { return p.window.generation }

// HasMediaBefore reports whether a segment that is still served begins before a time.
func (p *Packager) HasMediaBefore(t time.Time) bool {
	p.window.mu.RLock()
	defer p.window.mu.RUnlock()
	return slices.ContainsFunc(p.window.renditions, func(r *rendition) bool {
		first := slices.IndexFunc(r.Segments, func(s *segment) bool { return s.size() > 0 })
		return first >= 0 && r.Segments[first].Date.Before(t)
	})
}

// Ended reports whether the generation is over, so that new players need a new Packager.
// This one still serves what it has.
func (p *Packager) Ended() bool {
	p.window.mu.RLock()
	defer p.window.mu.RUnlock()
	return p.window.stopped != nil
}

// Handover closes the Packager, so that no name gets two contents, and returns its state. It
// returns nil if the stream has ended or was not playable yet.
func (p *Packager) Handover() *Handover {
	p.Close()
	return p.window.handover(p.end, p.lastLive)
}

// Close stops packaging and waits for its goroutines and for ffmpeg. Blocked requests fail
// with ErrClosed. It may be called more than once.
func (p *Packager) Close() {
	p.cancel(nil)
	<-p.done
	p.window.account.Close()
}
