package transcode

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/encoder"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/workers"
	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/base/retry"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

const (
	// The first restart is immediate. Further ones back off between these delays, until a
	// job has run for healthyTime.
	minBackoff, maxBackoff = time.Second, 30 * time.Second
	healthyTime            = 30 * time.Second
	// capacityBackoff replaces maxBackoff while no node has capacity, which is cheap to ask.
	capacityBackoff = 4 * time.Second
	// resizeInterval limits the restarts that a publisher can cause by changing its size or color.
	resizeInterval = time.Second
	// shedTime is how long a rung stays shed.
	shedTime = 5 * time.Minute
	// orphanTime is how long rungs stay in the publication without a job.
	orphanTime = 10 * time.Second
	// keyframeTimeout is how long a job may wait for its first frame without a Reason.
	keyframeTimeout = 3 * time.Second
	// maxJobs limits a pipeline's jobs while they hand over.
	maxJobs = 3
)

// pipeline keeps the rungs of one codec running for one source track. Only the room's
// goroutine uses it.
type pipeline struct {
	service *Service
	key     key
	codec   string
	track   *sfu.Track
	aspect  *atomic.Pointer[float64] // see publication
	wake    func()
	log     *slog.Logger

	rungs map[string]*rung // by RID
	jobs  []*job           // oldest first; the others wait for the last to take their rungs
	last  generation
	// orphaned is set if rungs have lost their job while the newest one, which is past its
	// first keyframe, waited for them.
	orphaned bool

	failures int    // in a row
	reason   Reason // of the last failure, until a job works
	retryAt  time.Time
	ended    time.Time // when a job last ended by itself
	drifting time.Time // since when the rates have differed from the newest job's
	shed     int       // number of rungs left out, from the top
	shedAt   time.Time
}

// reconcile starts and stops jobs so that they make the rungs of want, of which there is
// at least one. While the source is paused, no job is started.
func (p *pipeline) reconcile(ctx context.Context, want plan, paused bool, now time.Time) {
	p.reap(now)
	if p.shed > 0 && now.Sub(p.shedAt) >= shedTime {
		p.shed, p.shedAt = p.shed-1, now
	}
	want.rungs = want.rungs[min(p.shed, len(want.rungs)-1):]
	if len(p.jobs) == 0 && now.Sub(p.ended) >= orphanTime {
		p.closeRungs(nil)
	}
	if p.needsJob(want, now) && !paused && !now.Before(p.retryAt) {
		p.startJob(ctx, want, now)
	}
	if len(p.jobs) > 0 {
		p.handOver(now)
	}
}

func (p *pipeline) newest() *job { return p.jobs[len(p.jobs)-1] }

// needsJob reports whether no job makes what is wanted, and another may be started.
func (p *pipeline) needsJob(want plan, now time.Time) bool {
	if len(p.jobs) == 0 {
		return true
	}
	j := p.newest()
	progress := j.status()
	outdated := !j.plan.hasSameRungs(want) || progress.recolored
	if outdated || progress.draining || p.orphaned {
		if progress.firstOutput.IsZero() { // nobody depends on it yet
			j.stop()
			p.jobs = p.jobs[:len(p.jobs)-1]
		}
		return len(p.jobs) < maxJobs
	}
	similar := j.plan.hasSimilarRates(want)
	if similar {
		p.drifting = now
	}
	if !progress.firstOutput.IsZero() && (similar || j.number == p.last) {
		if crashed := p.reason == Failed || p.reason == Stalled; p.reason != "" && !crashed {
			p.failures = 0 // what kept it from starting is gone
		}
		p.reason = ""
	}
	return now.Sub(p.drifting) >= p.service.limits.drift && len(p.jobs) == 1
}

func (p *pipeline) startJob(ctx context.Context, want plan, now time.Time) {
	p.last++
	j := &job{service: p.service, key: p.key, codec: p.codec, track: p.track, aspect: p.aspect, plan: want, number: p.last, wake: p.wake, created: now}
	j.urgent = p.orphaned || len(p.jobs) > 0 && p.newest().status().draining
	for _, r := range want.rungs {
		rid := ridOf(p.codec, r)
		if p.rungs[rid] == nil {
			p.rungs[rid] = &rung{codec: p.codec, rid: rid, parent: p.track, account: p.service.cfg.Memory.OpenRoom(p.key.room, memory.Queues)}
		}
		j.rungs = append(j.rungs, p.rungs[rid])
	}
	p.log.Debug("transcoding job starts", "rungs", want.rungs, "fps", want.source.fps)
	j.launch(ctx)
	p.jobs, p.drifting, p.orphaned = append(p.jobs, j), now, false
}

// handOver retires the rungs and jobs that the newest job has made unnecessary.
func (p *pipeline) handOver(now time.Time) {
	newest := p.newest()
	progress := newest.status()
	if !progress.caughtUp {
		return
	}
	if newest.number == p.last && now.Sub(progress.firstOutput) >= healthyTime {
		p.failures = 0
	}
	p.closeRungs(newest.rungs)
	p.jobs = slices.DeleteFunc(p.jobs, func(j *job) bool {
		if j == newest || slices.ContainsFunc(j.rungs, func(r *rung) bool { return r.isFedBy(j.number) }) {
			return false
		}
		j.stop()
		return true
	})
	if !newest.feedsAll() && now.Sub(progress.firstOutput) >= pollInterval {
		p.track.RequestKeyframe()
	}
}

// reap removes the jobs that have ended, and decides when the next may start.
func (p *pipeline) reap(now time.Time) {
	if len(p.jobs) == 0 {
		return
	}
	newest := p.newest()
	p.jobs = slices.DeleteFunc(p.jobs, func(j *job) bool {
		if !j.hasEnded() {
			return false
		}
		j.stop()
		if j == newest {
			p.onFailure(j, now)
		} else {
			p.log.Debug("transcoding job ended before its renditions had moved", "error", j.err)
			p.orphaned = !newest.status().firstOutput.IsZero() && !newest.feedsAll()
		}
		p.ended = now
		return true
	})
}

func (p *pipeline) onFailure(j *job, now time.Time) {
	if errors.Is(j.err, errAspectLearned) {
		return
	}
	if errors.Is(j.err, errSourceChanged) {
		p.retryAt = j.created.Add(resizeInterval)
		return
	}
	reason := reasonOf(j.err)
	p.service.counters.countFailure(reason)
	if reason != p.reason {
		p.log.Warn("transcoding failed", "reason", reason, "error", j.err)
	}
	p.reason = reason
	if reason == Overloaded {
		p.shed, p.shedAt = p.shed+1, now
		return
	}
	limit := maxBackoff
	if reason == NoCapacity {
		limit = capacityBackoff
	}
	p.failures++
	if p.failures > 1 {
		p.retryAt = now.Add(max(minBackoff, retry.Backoff(minBackoff, limit, p.failures-1)))
	}
}

func reasonOf(err error) Reason {
	switch {
	case errors.Is(err, ffmpeg.ErrMissing):
		return FFmpegMissing
	case errors.Is(err, encoder.ErrNoEncoder):
		return NoEncoder
	case errors.Is(err, encoder.ErrEncoderFailed):
		return EncoderFailed
	case errors.Is(err, encoder.ErrNoDecoder), errors.Is(err, frames.ErrCodec):
		return NoDecoder
	case errors.Is(err, encoder.ErrTooLarge):
		return TooLarge
	case errors.Is(err, workers.ErrNoCapacity), errors.Is(err, memory.ErrShort):
		return NoCapacity
	case errors.Is(err, errOverloaded):
		return Overloaded
	case errors.Is(err, errStalled):
		return Stalled
	}
	return Failed
}

// closeRungs removes all rungs but those in keep from the publication.
func (p *pipeline) closeRungs(keep []*rung) {
	maps.DeleteFunc(p.rungs, func(_ string, r *rung) bool {
		if slices.Contains(keep, r) {
			return false
		}
		r.close()
		return true
	})
}

// close stops all jobs and removes the rungs.
func (p *pipeline) close() {
	p.closeRungs(nil)
	for _, j := range p.jobs {
		j.stop()
	}
	p.jobs = nil
}

// status describes the pipeline after reconcile.
func (p *pipeline) status(now time.Time) Status {
	for _, j := range slices.Backward(p.jobs) {
		progress := j.status()
		if progress.firstOutput.IsZero() {
			continue
		}
		s := newStatus(Running, p.reason)
		if p.shed > 0 || now.Sub(progress.overflowed) < repeatWindow {
			s = newStatus(Running, Overloaded)
		}
		s.Node = progress.node
		return s
	}
	switch {
	case p.failures > 1:
		return newStatus(Unavailable, p.reason)
	case len(p.jobs) > 0 && !p.newest().status().hasKeyframe && now.Sub(p.newest().created) >= keyframeTimeout:
		return newStatus(Starting, NoKeyframe)
	}
	return newStatus(Starting, p.reason)
}
