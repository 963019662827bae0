package transcode

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// linger is how long rungs outlast their demand.
const linger = time.Minute

// publication transcodes one publication name, across takeovers. Only the room's goroutine
// uses it.
type publication struct {
	service *Service
	key     key
	wake    func()
	log     *slog.Logger

	track *sfu.Track // the source; nil without video
	// aspect is source.aspect, or nil. Jobs set it, because the SFU reports only the size.
	aspect    atomic.Pointer[float64]
	meter     meter
	h264, vp8 output
	status    Status
}

// output is the demand for one codec, and its pipeline while that has rungs to make.
type output struct {
	// When each field of demand was last true.
	viewers, complete, sameSize, keyframes time.Time
	pipeline                               *pipeline
}

// remember records the current demand, and returns it with what has lingered.
func (o *output) remember(d demand, now time.Time) demand {
	recent := func(needed bool, last *time.Time) bool {
		if needed {
			*last = now
		}
		return now.Sub(*last) < linger
	}
	return demand{
		viewers: recent(d.viewers, &o.viewers), complete: recent(d.complete, &o.complete),
		sameSize: recent(d.sameSize, &o.sameSize), keyframes: recent(d.keyframes, &o.keyframes),
	}
}

func (o *output) stop() {
	if o.pipeline != nil {
		o.pipeline.close()
		o.pipeline = nil
	}
}

func demandOf(n sfu.Need) demand {
	return demand{viewers: n != sfu.NeedNone, sameSize: n == sfu.NeedAll}
}

// reconcile brings the rungs into line with the publication's state, and updates status.
func (p *publication) reconcile(ctx context.Context, o sfu.Offer, now time.Time) {
	src, measured := p.observe(o, now)
	h264 := demandOf(o.Demand.H264)
	if w, held := p.service.held(p.key); held {
		h264.complete, h264.sameSize, h264.keyframes = true, h264.sameSize || w.Repair, w.Keyframes
	}
	statuses := make([]Status, 0, 2)
	for _, c := range []struct {
		codec  string
		out    *output
		demand demand
	}{{frames.H264, &p.h264, h264}, {frames.VP8, &p.vp8, demandOf(o.Demand.VP8)}} {
		d := c.out.remember(c.demand, now)
		want := p.service.ladderOf(p.key.room).plan(src, d)
		s, ok := p.checkSource(o, src, measured, d)
		if ok && len(want.rungs) == 0 {
			s, ok = newStatus(Idle, NotNeeded), false
		}
		if ok {
			s = p.run(ctx, c.codec, c.out, want, o.Muted.Video, now)
		} else {
			c.out.stop()
		}
		statuses = append(statuses, s)
	}
	p.setStatus(merge(statuses[0], statuses[1]))
}

// checkSource returns false and the status if there is no demand or no usable source.
func (p *publication) checkSource(o sfu.Offer, src source, measured bool, d demand) (Status, bool) {
	switch {
	case p.service.isTooLarge(src.size):
		s := newStatus(Unavailable, TooLarge)
		s.Detail = fmt.Sprintf("The video is %dx%d, and --transcode-max-pixels allows %d pixels.", src.width, src.height, p.service.cfg.MaxPixels)
		return s, false
	case d == demand{}:
		return newStatus(Idle, ""), false
	case p.track == nil && !o.Video:
		return newStatus(Idle, NoVideo), false
	case !measured:
		return newStatus(Starting, ""), false
	case src.size == size{}:
		return newStatus(Starting, NoKeyframe), false
	}
	return Status{}, true
}

func (p *publication) run(ctx context.Context, codec string, out *output, want plan, muted bool, now time.Time) Status {
	if out.pipeline == nil {
		out.pipeline = &pipeline{
			service: p.service, key: p.key, codec: codec, track: p.track, aspect: &p.aspect, wake: p.wake,
			log: p.log.With("codec", codec), rungs: make(map[string]*rung),
		}
	}
	out.pipeline.reconcile(ctx, want, muted, now)
	s := out.pipeline.status(now)
	if muted && s.State == Starting {
		return newStatus(Idle, Muted)
	}
	return s
}

// observe chooses the source track and measures it. It returns false until the rates are
// known.
func (p *publication) observe(o sfu.Offer, now time.Time) (source, bool) {
	type layer struct {
		track *sfu.Track
		sfu.TrackOffer
	}
	var layers []layer // best first
	for _, t := range o.Tracks {
		if offer := t.Offer(); offer.Kind == "video" && !offer.Derived {
			layers = append(layers, layer{t, offer})
		}
	}
	if len(layers) == 0 {
		p.setTrack(nil, now)
		p.meter.since = now // video may begin long after the publication
		return source{}, false
	}
	i := slices.IndexFunc(layers, func(l layer) bool { return l.Layer.Active })
	if i < 0 { // a still picture is no reason to change
		i = max(0, slices.IndexFunc(layers, func(l layer) bool { return l.track == p.track }))
	}
	best, since := layers[i], now
	if p.meter.since.IsZero() && o.Live { // it may have been sending before the room had transcode auto
		since = o.Since
	}
	p.setTrack(best.track, since)
	p.meter.sample(best.Layer, now)
	src, measured := p.meter.describe(size{best.Layer.Width, best.Layer.Height})
	src.simulcast, src.bFrames = len(layers) > 1, best.BFrames
	if aspect := p.aspect.Load(); aspect != nil {
		src.aspect = *aspect
	}
	return src, measured
}

// setTrack replaces the source. since is when it began to send.
func (p *publication) setTrack(t *sfu.Track, since time.Time) {
	if t != p.track {
		p.close()
		p.track, p.meter = t, meter{since: since}
		p.aspect.Store(nil)
	}
}

// merge returns the status of a publication from those of its codecs: the furthest
// state, with the reason of the other if it has none.
func merge(a, b Status) Status {
	order := []State{Idle, Starting, Unavailable, Running}
	if slices.Index(order, b.State) > slices.Index(order, a.State) {
		a, b = b, a
	}
	if a.Reason == "" && (a.State == Idle || b.State != Idle) {
		a.Reason, a.Detail = b.Reason, b.Detail
	}
	return a
}

func (p *publication) setStatus(s Status) {
	switch old := p.status; {
	case s.Reason == TooLarge && old.Reason != TooLarge:
		p.log.Warn("transcoding refused", "reason", s.Reason, "detail", s.Detail)
	case s.State == Running && (old.State != Running || s.Node != old.Node):
		p.log.Info("transcoding started", "worker", s.Node)
	case s.State == Running && s.Reason == Overloaded && old.Reason != Overloaded:
		p.log.Warn("transcoding drops frames", "reason", s.Reason, "worker", s.Node)
	case s.State == Idle && old.State == Running:
		p.log.Info("transcoding stopped")
	}
	p.status = s
}

// countRungs returns the number of rungs that are running or being started.
func (p *publication) countRungs() (n int) {
	for _, o := range []*output{&p.h264, &p.vp8} {
		if o.pipeline != nil && len(o.pipeline.jobs) > 0 {
			n += len(o.pipeline.rungs)
		}
	}
	return n
}

// close stops the publication's jobs.
func (p *publication) close() {
	p.h264.stop()
	p.vp8.stop()
}
