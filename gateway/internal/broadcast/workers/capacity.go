package workers

import (
	"cmp"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/encoder"
	"github.com/sluicemedia/sluice/gateway/internal/node/load"
	"github.com/sluicemedia/sluice/internal/media/frames"
)

const (
	// jobLimit is the share of the CPU, or of a hardware encoder, up to which jobs are
	// accepted. It is below the limit for viewers, so that jobs never keep them all out.
	jobLimit = 0.75
	// settleTime is how long the measured load may not yet include a new job.
	settleTime = 2 * time.Second
	// knownTime is how long a report reuses what it has found out about ffmpeg.
	knownTime = 2 * time.Second
)

// jobKey identifies a job and its replacements. The zero value marks a reservation.
type jobKey struct{ owner, room, publication, codec string }

// hold is the capacity set aside for a job or a reservation.
type hold struct {
	claim
	since time.Time
}

// isSameJob reports whether one of two holds replaces the other.
func (h *hold) isSameJob(other *hold) bool { return h.key == other.key && h.key != jobKey{} }

// capacity decides whether another job fits on this node.
type capacity struct {
	slots int // as Config.Slots
	load  func() load.Status

	mu    sync.Mutex // guards holds
	holds []*hold
}

// headroom is what is left for further jobs.
type headroom struct {
	encoder.Cost
	slots      int // only if a number is configured
	overloaded bool
}

// refund adds what a hold has taken.
func (h *headroom) refund(held *hold) {
	h.Cores += held.cost.Cores
	h.Device += held.cost.Device
	if held.key != (jobKey{}) {
		h.slots++
	}
}

// headroom returns what is free. The caller holds mu.
func (c *capacity) headroom() headroom {
	status := c.load()
	cores := cmp.Or(status.Cores, float64(runtime.GOMAXPROCS(0)))
	h := headroom{Device: jobLimit, slots: c.slots, overloaded: slices.Contains(status.Closed[:], true)}
	// A job may cost more than estimated, and one whose source is paused will resume.
	estimated, measured := 0.0, status.Children*cores
	for _, held := range c.holds {
		estimated += held.cost.Cores
		if time.Since(held.since) < settleTime {
			measured += held.cost.Cores
		}
		h.Device -= held.cost.Device
		if held.key != (jobKey{}) {
			h.slots--
		}
	}
	h.Cores = (jobLimit-status.CPU+status.Children)*cores - max(estimated, measured)
	return h
}

// hold sets capacity aside, or returns an error that wraps ErrNoCapacity. If the claimant insists,
// larger holders give way.
func (c *capacity) hold(wanted claim) (release func(), err error) {
	held := &hold{wanted, time.Now()}
	displaced, err := c.add(held)
	if err != nil {
		return nil, err
	}
	for _, h := range displaced {
		h.displace(errDisplaced)
	}
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.holds = slices.DeleteFunc(c.holds, func(h *hold) bool { return h == held })
	}, nil
}

// add adds a hold, and returns those that it has taken the place of.
func (c *capacity) add(held *hold) (displaced []*hold, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	old := c.replaced(held.key)
	if old == nil || held.cost.Cores > old.cost.Cores { // an overloaded node must be able to shed a rung
		err = c.fits(held, c.freeFor(held))
	}
	if err != nil {
		displaced = c.yielding(held)
		switch {
		case displaced == nil:
			return nil, err
		case !held.insists:
			return nil, errCanDisplace
		}
	}
	c.holds = append(slices.DeleteFunc(c.holds, func(h *hold) bool { return slices.Contains(displaced, h) }), held)
	return displaced, nil
}

// freeFor returns what is free for a new hold, including that of the job which it replaces.
func (c *capacity) freeFor(held *hold) headroom {
	free := c.headroom()
	if old := c.replaced(held.key); old != nil {
		free.refund(old)
	}
	return free
}

func (c *capacity) fits(held *hold, free headroom) error {
	switch key, cost := held.key, held.cost; {
	case free.overloaded:
		return fmt.Errorf("%w: the node is overloaded", ErrNoCapacity)
	case c.slots > 0 && key != jobKey{} && free.slots <= 0:
		return fmt.Errorf("%w: all %d of --transcode-slots are in use", ErrNoCapacity, c.slots)
	case c.slots > 0:
		return nil
	case cost.Cores > free.Cores:
		return fmt.Errorf("%w: the job needs %.2f cores, and %.2f are free", ErrNoCapacity, cost.Cores, max(0, free.Cores))
	case cost.Device > free.Device:
		return fmt.Errorf("%w: the job needs %.0f%% of the hardware encoder, and %.0f%% are free", ErrNoCapacity, 100*cost.Device, 100*max(0, free.Device))
	}
	return nil
}

// replaced returns the job that a new one with key replaces, or nil. A job has only one
// replacement at a time.
func (c *capacity) replaced(key jobKey) (old *hold) {
	for _, h := range c.holds {
		if h.key == key && key != (jobKey{}) {
			if old != nil {
				return nil
			}
			old = h
		}
	}
	return old
}

// free returns the cores and the encoder's pixels per second that further jobs may use.
func (c *capacity) free(speed encoder.Speed) (cores, pixels float64) {
	c.mu.Lock()
	h := c.headroom()
	c.mu.Unlock()
	switch {
	case c.slots < 0 || c.slots > 0 && h.slots <= 0 || h.overloaded:
		return 0, 0
	case c.slots > 0: // a free slot must show, whatever was measured
		h.Cores, h.Device = max(h.Cores, 0.01), max(h.Device, 0.01)
	case h.Cores <= 0 || h.Device <= 0:
		return 0, 0
	}
	pixels = h.Cores * speed.Encode
	if speed.Device > 0 {
		pixels = min(pixels, h.Device*speed.Device)
	}
	return h.Cores, pixels
}

// knownSpeed is a result of encoder.Local.Known, which searches PATH.
type knownSpeed struct {
	speed  encoder.Speed
	usable bool
	at     time.Time
}

func (p *Pool) knownSpeed() *knownSpeed {
	k := p.known.Load()
	if k == nil || time.Since(k.at) > knownTime {
		speed, err := p.cfg.Encoder.Known(frames.H264)
		k = &knownSpeed{speed, err == nil, time.Now()}
		p.known.Store(k)
	}
	return k
}

// Report adds this node's free capacity to its report to the others. It never runs ffmpeg.
func (p *Pool) Report(l *cluster.Load) {
	if k := p.knownSpeed(); k.usable && p.accepting() {
		l.TranscodeCores, l.TranscodeSpeed = p.capacity.free(k.speed)
	}
}
