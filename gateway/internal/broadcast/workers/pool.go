// Package workers runs transcoding jobs where there is capacity: on this node if they
// fit, and otherwise on another.
//
// A job on another node is one HTTP/2 stream on the cluster port, with the source's frames
// in the request and the rungs' in the response. The stream is the lease: either side ends
// the job by closing it, and the port's pings close it within two seconds if a node is
// frozen or cut off. Nothing is written to the registry, so jobs need no quorum.
package workers

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/encoder"
	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/gateway/internal/node/load"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/internal/base/fairshare"
	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/media/frames"
)

// ErrNoCapacity means that no node has room for a job.
var ErrNoCapacity = errors.New("no free transcoding capacity")

// errNoJobs is the refusal of a node that takes no jobs, whatever its load.
var errNoJobs = fmt.Errorf("%w: --transcode-slots is -1", ErrNoCapacity)

// Config configures a Pool.
type Config struct {
	Node    *node.Node
	RPC     *noderpc.RPC
	FFmpeg  *ffmpeg.Tool
	Encoder *encoder.Local
	Memory  *memory.Ledger
	// Slots is the number of jobs that this node runs at once. 0 means as many as fit,
	// and -1 none.
	Slots int
	Load  func() load.Status
	// Holder returns who publishes a publication of this node or, for "", who has stored the room's
	// mix. It returns the zero Holder if that is unknown, and may be nil.
	Holder func(room, publication string) fairshare.Holder
	Log    *slog.Logger
}

// Pool places this node's jobs, and runs those of other nodes. It is safe for concurrent use.
type Pool struct {
	cfg       Config
	transport http.RoundTripper
	capacity  capacity
	failures  failureLog
	stats     stats
	known     atomic.Pointer[knownSpeed]

	trials     context.Context //nolint:containedctx // remeasure outlives the request that starts it
	stopTrials context.CancelFunc

	mu      sync.Mutex // guards closed, and orders serving.Add before serving.Wait
	closed  bool
	serving sync.WaitGroup // jobs of other nodes, and repeated trials
}

// New returns a Pool. It starts nothing, and runs ffmpeg only for the first job.
func New(cfg Config) *Pool {
	p := &Pool{cfg: cfg, transport: cfg.Node.Registry.NewTransport(), capacity: capacity{slots: cfg.Slots, load: cfg.Load}}
	p.trials, p.stopTrials = context.WithCancel(context.Background()) //nolint:forbidigo // Close ends it
	cfg.RPC.HandleStream("POST "+jobPath, p.serve)
	return p
}

// Start starts a job, which ends with ctx. The caller must close it. Until then, a second
// job for the same room, publication and codec counts as its replacement, and needs only
// the difference in capacity. If no node has any free, a larger room or caller gives way,
// and Read of its job returns ErrNoCapacity.
//
// An error wraps ErrNoCapacity, ffmpeg.ErrMissing, or an error of package encoder.
func (p *Pool) Start(ctx context.Context, room, publication string, s encoder.Spec) (encoder.Job, error) {
	if err := s.Validate(); err != nil {
		return nil, err
	}
	if err := p.cfg.Encoder.CheckSize(s.Source); err != nil {
		return nil, err
	}
	r := request{room, publication, s}
	who := p.claimantOf(room, publication)
	var refusal, failure error
	// Nodes on which another job would give way are asked again, after all the others.
	ids := p.candidates()
	for i, first := 0, len(ids); i < len(ids); i++ {
		id := ids[i]
		who.insists = i >= first
		job, err := p.startOn(ctx, id, r, who)
		switch {
		case err == nil:
			return job, nil
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case errors.Is(err, errCanDisplace) && !who.insists:
			ids = append(ids, id)
		}
		p.cfg.Log.Debug("transcoding job refused", "room", room, "publication", publication, "worker", id, "error", err)
		if refusal == nil || relevance(err) > relevance(refusal) {
			refusal = err
		}
		if relevance(err) == 0 {
			failure = err
		}
	}
	if failure != nil && relevance(refusal) > 0 {
		return nil, fmt.Errorf("%w; %s", refusal, failure.Error()) // a broken worker must not stay hidden
	}
	return nil, refusal
}

func (p *Pool) claimantOf(room, publication string) claimant {
	var h fairshare.Holder
	if p.cfg.Holder != nil {
		h = p.cfg.Holder(room, publication)
	}
	return claimant{holder: holderOf(h, room), room: room}
}

// relevance ranks refusals by how close the node came to running the job, which is what
// an operator needs to hear of.
func relevance(err error) int {
	switch {
	case errors.Is(err, errNoJobs):
		return 1
	case errors.Is(err, ffmpeg.ErrMissing):
		return 2
	case errors.Is(err, ErrNoCapacity):
		return 4
	case reasonOf(err) != reasonOther:
		return 3
	}
	return 0
}

func (p *Pool) startOn(ctx context.Context, id string, r request, who claimant) (encoder.Job, error) {
	if id == p.cfg.Node.ID {
		return p.startHere(ctx, id, r, who)
	}
	job, err := dial(ctx, p.transport, id, r, who)
	if err != nil {
		if reasonOf(err) == reasonOther && ctx.Err() == nil {
			p.failures.add(id)
		}
		return nil, fmt.Errorf("node %s: %w", id, err)
	}
	return p.track(ctx, job, delegated, func() {}), nil
}

// startHere starts a job of the given owner on this node.
func (p *Pool) startHere(ctx context.Context, owner string, r request, who claimant) (_ encoder.Job, err error) {
	defer func() {
		if err != nil && ctx.Err() == nil && !errors.Is(err, errCanDisplace) {
			p.stats.refuse(reasonOf(err))
		}
	}()
	if p.cfg.Slots < 0 {
		return nil, errNoJobs
	}
	speed, err := p.cfg.Encoder.Check(ctx, r.spec)
	if err != nil {
		return nil, err
	}
	running, cancel := context.WithCancelCause(ctx)
	releaseHold, err := p.capacity.hold(claim{who, jobKey{owner, r.room, r.publication, r.spec.Codec}, speed.Cost(r.spec), cancel})
	if err != nil {
		cancel(nil)
		p.remeasure(r.spec.Codec)
		return nil, err
	}
	release := func() {
		cancel(nil)
		releaseHold()
	}
	r.spec.Room = r.room
	job, err := p.cfg.Encoder.Start(running, r.spec)
	if errors.Is(err, memory.ErrShort) {
		err = fmt.Errorf("%w: %w", ErrNoCapacity, err)
	}
	if err != nil {
		release()
		return nil, err
	}
	if owner != p.cfg.Node.ID {
		return p.track(running, job, served, release), nil
	}
	return p.track(running, job, local, release), nil
}

// Reserve sets CPU aside for an ffmpeg that must run on this node, such as that of a mix.
// See encoder.Speed.Cost for the meaning of s. A reservation takes no slot, and counts for s.Room.
// If it has to give way, displace is called with an error that wraps ErrNoCapacity; that must not wait.
func (p *Pool) Reserve(ctx context.Context, s encoder.Spec, displace func(error)) (release func(), err error) {
	var speed encoder.Speed
	if s.Source.Kind != "audio" {
		if speed, err = p.cfg.Encoder.Speed(ctx, frames.H264); err != nil {
			return nil, err
		}
	}
	who := p.claimantOf(s.Room, "")
	who.insists = true
	if release, err = p.capacity.hold(claim{claimant: who, cost: speed.Cost(s), displace: displace}); err != nil {
		p.remeasure(frames.H264)
	}
	return release, err
}

// remeasure repeats the trial in the background after a refusal, because the estimate may
// come from a busy moment. The caller's next attempt uses the result.
func (p *Pool) remeasure(codec string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.closed && p.cfg.Slots <= 0 {
		p.serving.Go(func() { p.cfg.Encoder.Remeasure(p.trials, codec) })
	}
}

// Close refuses further jobs of other nodes, and waits until the running ones have been
// handed over, for at most handoverTime.
func (p *Pool) Close() {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	p.stopTrials()
	p.serving.Wait()
}
