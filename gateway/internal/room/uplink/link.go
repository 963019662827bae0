// Package uplink admits viewers by the bit rate that they will take on the node's outgoing link.
//
// The expected rate of the link is the sum of three parts: the rates of the tracks that its
// viewers and destinations receive, the measured rate of all other traffic, and a reservation
// for each admitted viewer that has not started yet. Its limit is configured or learned. All
// rates are in bit/s, with headers. Redundancy for viewers gets only what these leave.
package uplink

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/load"
	"github.com/sluicemedia/sluice/gateway/internal/node/metrics"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

const (
	// sampleInterval is the time between two readings of the counters.
	sampleInterval = time.Second
	// otherWeight is the weight of one reading in the rate of other traffic, which is bursty.
	otherWeight = 0.3
	// maxSumAge is how old the sum of the viewers' rates may be when an offer is decided.
	maxSumAge = 100 * time.Millisecond
	// minClosedTime is how long the link is reported as closed after a refusal.
	minClosedTime = 5 * time.Second
	// nearlyFull is the share of the limit from which other nodes should take new viewers.
	nearlyFull = 0.8

	// reason labels the refusals in logs and metrics.
	reason load.Reason = "egress"
)

// Config configures a Link.
type Config struct {
	Limit   int64 // 0 means that it is learned
	Traffic func() Traffic
	// Flows returns those of the viewers that have started, like sfu.Rooms.Flows.
	Flows func() []sfu.Flow
	Log   *slog.Logger
	// LimitRedundancy, if not nil, sets the rate of all viewers' redundancy. It must not block.
	LimitRedundancy func(rate int64)
}

// Link is the outgoing link of a node. It is safe for concurrent use.
type Link struct {
	cfg Config

	backlogs  backlogBudget
	downloads downloads
	reached   atomic.Bool // something did not fit since the last reading

	sumMu  sync.Mutex // held while Config.Flows runs; guards summed; taken before mu
	summed time.Time

	mu              sync.Mutex // guards the fields below; taken before a session's lock
	limit           int64      // 0 if there is none
	playing, pushed int64      // the rates of viewers and of destinations
	sending         int64      // the part of them that was being sent at the last sum
	overloaded      int        // readings in a row; see shed
	other           int64
	redundant       int64                // the measured rate of viewers' redundancy; see limitRedundancy
	isNodeBusy      bool                 // see Traffic.isBusy
	reserved        int64                // the sum of the reservations that are held
	reservations    map[any]*reservation // by the Value of a session's labels, or by relayKey
	viewers         map[string]*consumer // by session ID
	destinations    map[*consumer]struct{}
	ranking         *ranking // nil after a change
	hopeless        *refusal // the last one, until the reservations or the sum change
	refused         uint64
	refusedAt       time.Time // of the last refusal; zero once the link has reopened
	refusedRate     int64
}

// New returns a Link. The caller runs Run, and passes session events to OnSession.
func New(cfg Config) *Link {
	l := &Link{cfg: cfg, limit: cfg.Limit, reservations: map[any]*reservation{}, viewers: map[string]*consumer{}, destinations: map[*consumer]struct{}{}}
	l.shareSpare()
	return l
}

// Run follows the traffic until ctx is done.
func (l *Link) Run(ctx context.Context) {
	ticker := time.NewTicker(sampleInterval)
	defer ticker.Stop()
	var learned learner
	for before, since := l.cfg.Traffic(), time.Now(); ; {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		after, now := l.cfg.Traffic(), time.Now()
		if now.Sub(since) < sampleInterval/2 { // the previous tick was late
			continue
		}
		viewers, other := after.ratesSince(before, now.Sub(since))
		redundant := int64(8 * float64(max(before.Redundant, after.Redundant)-before.Redundant) / now.Sub(since).Seconds())
		limit, expected := l.rates()
		downloaded, counted := l.downloads.take(now.Sub(since), limit)
		if l.cfg.Limit == 0 {
			learned.probe(l.reached.Swap(false) || expected > limit, now)
			if learned.observe(viewers+other+downloaded+redundant, after.FullAt.After(before.FullAt), now) {
				l.cfg.Log.Warn("link capacity learned; set --max-egress to avoid the overload", "bits_per_second", learned.limit(now))
			}
			limit = learned.limit(now)
		}
		l.mu.Lock()
		l.limit, l.redundant, l.isNodeBusy = limit, redundant, after.isBusy(l.isNodeBusy)
		l.other = int64(otherWeight*float64(other+counted) + (1-otherWeight)*float64(l.other))
		l.shareSpare()
		l.mu.Unlock()
		l.refresh()
		l.shed(l.cfg.Limit > 0 || after.FullAt.After(before.FullAt))
		l.reopen(now)
		before, since = after, now
	}
}

// refresh updates the sum of the viewers' rates if there is a limit, and reports whether there is.
func (l *Link) refresh() (limited bool) {
	l.mu.Lock()
	limited = l.limit > 0
	l.mu.Unlock()
	if limited {
		l.sum()
	}
	return limited
}

// sum updates the sum of the viewers' rates, unless that is recent. In the same step it ends the
// reservations of the viewers that the sum includes, so that none is ever left out.
func (l *Link) sum() {
	l.sumMu.Lock()
	defer l.sumMu.Unlock()
	if time.Since(l.summed) < maxSumAge {
		return
	}
	l.mu.Lock()
	destinations := slices.Collect(maps.Keys(l.destinations))
	l.mu.Unlock()
	flows, pushed := l.cfg.Flows(), make(map[*consumer]sfu.Flow, len(destinations))
	for _, c := range destinations {
		pushed[c] = c.flow()
	}
	run(l.update(flows, pushed))
}

// update applies a new sum, and returns the functions that end the consumers that give way to the
// viewers that have just started.
func (l *Link) update(flows []sfu.Flow, pushed map[*consumer]sfu.Flow) (ends []func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	var newcomers []*consumer
	l.playing, l.pushed, l.sending, l.summed = 0, 0, 0, now
	count := func(total *int64, c *consumer, f sfu.Flow) {
		if c != nil {
			f.Rate = c.update(f, now)
		}
		*total += f.Rate
		if f.Sending {
			l.sending += f.Rate
		}
	}
	for _, f := range flows {
		c := l.viewers[f.Session]
		count(&l.playing, c, f)
		if c != nil && !c.started {
			c.started = true
			if r := l.reservations[c.key]; r != nil && r.displaces {
				newcomers = append(newcomers, c)
			}
			l.remove(c.key)
		}
	}
	for c := range l.destinations {
		f, known := pushed[c]
		if !known { // attached meanwhile
			f = sfu.Flow{Rate: c.rate, Sending: c.sending}
		}
		count(&l.pushed, c, f)
	}
	for key, r := range l.reservations {
		if r.hold > 0 && now.Sub(r.since) >= r.hold {
			l.remove(key)
		}
	}
	l.changed()
	for _, c := range newcomers {
		missing := min(c.rate, l.playing+l.pushed+l.other-l.limit)
		chosen, _ := l.choose(demand{caller: c.caller, live: c.sending}, missing)
		ends = append(ends, l.displace(chosen)...)
	}
	return ends
}

// changed must follow a change of the consumers or the reservations. The caller holds mu.
func (l *Link) changed() {
	l.hopeless, l.ranking = nil, nil
	l.shareSpare()
}

// spare returns the rate that is left, which may be negative. The caller holds mu.
func (l *Link) spare() int64 { return l.limit - l.playing - l.pushed - l.other - l.reserved }

// fits reports whether the rate is left. A learned limit may be wrong, so it always has room
// for the first viewer. The caller holds mu.
func (l *Link) fits(rate int64) bool {
	return l.limit == 0 || rate <= l.spare() || l.cfg.Limit == 0 && l.playing+l.reserved == 0
}

// admits is like fits, but also records that a request reached the limit. The caller holds mu.
func (l *Link) admits(rate int64) bool {
	if rate == 0 || l.fits(rate) {
		return true
	}
	l.reached.Store(true)
	return false
}

// Fits reports whether the link has room for the rate.
func (l *Link) Fits(rate int64) bool {
	l.refresh()
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.admits(rate)
}

// IsNearlyFull reports whether one more viewer of the rate would take room that the link
// needs to relay the stream to other nodes.
func (l *Link) IsNearlyFull(rate int64) bool {
	l.refresh()
	l.mu.Lock()
	defer l.mu.Unlock()
	return !l.fits(rate + max(rate, int64((1-nearlyFull)*float64(l.limit))))
}

// shareSpare must follow a change of spare. The caller holds mu.
func (l *Link) shareSpare() {
	l.backlogs.set(l.limit, max(0, l.spare()))
	l.limitRedundancy()
}

// AllowBacklog reports whether a new viewer's backlog fits, and counts it if so. The SFU may
// call it with its locks held.
func (l *Link) AllowBacklog(bits int64) bool { return l.backlogs.take(bits) }

// reopen logs that a viewer like the last refused one fits again.
func (l *Link) reopen(now time.Time) {
	l.mu.Lock()
	reopened := !l.refusedAt.IsZero() && now.Sub(l.refusedAt) >= minClosedTime && l.fits(l.refusedRate)
	if reopened {
		l.refusedAt = time.Time{}
	}
	l.mu.Unlock()
	if reopened {
		l.cfg.Log.Warn("offers accepted again", l.logAttrs()...)
	}
}

func (l *Link) logAttrs() []any {
	limit, expected := l.rates()
	return []any{"role", load.Viewer.String(), "reason", string(reason), "egress", expected, "max_egress", limit}
}

func (l *Link) rates() (limit, expected int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.limit, l.limit - l.spare() + l.redundant
}

// AddTo adds the link's state to the status of a node with that many viewers, for metrics.
func (l *Link) AddTo(s *load.Status, viewers int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s.Refused[load.Viewer][reason] = l.refused
	s.Closed[load.Viewer] = s.Closed[load.Viewer] || !l.refusedAt.IsZero()
	if l.limit > 0 && l.playing > 0 && viewers > 0 {
		s.Room = int(min(int64(s.Room), max(0, l.spare())*int64(viewers)/l.playing))
	}
}

// Collect is a metrics.Source.
func (l *Link) Collect(out metrics.Sink) {
	l.sum()
	limit, expected := l.rates()
	metrics.Gauge(out, "sluice_egress_expected_bytes_per_second", "Expected rate of the outgoing link, with headers, including viewers that are joining or waiting.", expected/8)
	metrics.Gauge(out, "sluice_egress_limit_bytes_per_second", "Rate up to which viewers are admitted: --max-egress, or the learned capacity. 0 without either.", limit/8)
}
