// Package uplink admits viewers by the bit rate that they will take on the node's outgoing link.
//
// The expected rate of the link is the sum of three parts: the rates of the tracks that its
// viewers and destinations receive, the measured rate of all other traffic, and a reservation
// for each admitted viewer that has not started yet. Its limit is configured or learned. All
// rates are in bit/s, with headers.
package uplink

import (
	"context"
	"log/slog"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/gateway/load"
	"github.com/sluicemedia/sluice/internal/node/metrics"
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

	// The backlogs of new viewers may take the spare rate for backlogTime, and may queue
	// backlogQueue of the link's time beyond that.
	backlogTime  = 500 * time.Millisecond
	backlogQueue = 50 * time.Millisecond
)

// Config configures a Link.
type Config struct {
	Limit   int64 // 0 means that it is learned
	Traffic func() Traffic
	// Rates returns the expected rate of viewers and destinations, like sfu.Rooms.ViewerRates.
	Rates func(started map[string]bool) int64
	Log   *slog.Logger
}

// Link is the outgoing link of a node. It is safe for concurrent use.
type Link struct {
	cfg Config

	// The bits of backlogs that may be under way, and those that are. The SFU uses them with
	// its locks held.
	backlogLimit, backlogs atomic.Int64

	sumMu  sync.Mutex // held while Config.Rates runs; guards summed; taken before mu
	summed time.Time

	mu           sync.Mutex // guards the fields below; taken before a session's lock
	limit        int64      // 0 if there is none
	playing      int64      // from Config.Rates
	other        int64
	reserved     int64                // the sum of reservations
	reservations map[any]*reservation // by the Value of a session's labels, or by relayKey
	refused      uint64
	refusedAt    time.Time // of the last refusal; zero once the link has reopened
	refusedRate  int64
}

// New returns a Link. The caller runs Run, and passes session events to OnSession.
func New(cfg Config) *Link {
	l := &Link{cfg: cfg, limit: cfg.Limit, reservations: map[any]*reservation{}}
	l.limitBacklogs()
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
		limit := l.cfg.Limit
		if limit == 0 {
			if learned.observe(viewers+other, after.FullAt.After(before.FullAt), now) {
				l.cfg.Log.Warn("link capacity learned; set --max-egress to avoid the overload", "bits_per_second", learned.limit(now))
			}
			limit = learned.limit(now)
		}
		l.mu.Lock()
		l.limit = limit
		l.other = int64(otherWeight*float64(other) + (1-otherWeight)*float64(l.other))
		l.limitBacklogs()
		l.mu.Unlock()
		l.refresh()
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
	elapsed := time.Since(l.summed)
	if elapsed < maxSumAge {
		return
	}
	started := map[string]bool{}
	l.mu.Lock()
	for _, r := range l.reservations {
		if r.session != nil {
			started[r.session.Session] = false
		}
	}
	l.mu.Unlock()
	playing := l.cfg.Rates(started)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.playing, l.summed = playing, time.Now()
	for key, r := range l.reservations {
		if r.session != nil && started[r.session.Session] || r.isRelay && time.Since(r.since) >= relayHold {
			l.remove(key)
		}
	}
	l.limitBacklogs()
	sent := float64(max(l.spare(), l.limit/100)) * elapsed.Seconds()
	l.backlogs.Add(-int64(min(sent, float64(l.backlogs.Load()))))
}

// spare returns the rate that is left, which may be negative. The caller holds mu.
func (l *Link) spare() int64 { return l.limit - l.playing - l.other - l.reserved }

// fits reports whether the rate is left. The caller holds mu.
func (l *Link) fits(rate int64) bool { return l.limit == 0 || rate <= l.spare() }

// Fits reports whether the link has room for the rate.
func (l *Link) Fits(rate int64) bool {
	l.refresh()
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.fits(rate)
}

// IsNearlyFull reports whether one more viewer of the rate would take room that the link
// needs to relay the stream to other nodes.
func (l *Link) IsNearlyFull(rate int64) bool {
	l.refresh()
	l.mu.Lock()
	defer l.mu.Unlock()
	return !l.fits(rate + max(rate, int64((1-nearlyFull)*float64(l.limit))))
}

// limitBacklogs must follow a change of spare. The caller holds mu.
func (l *Link) limitBacklogs() {
	bits := int64(math.MaxInt64)
	if l.limit > 0 {
		bits = int64(float64(max(0, l.spare()))*backlogTime.Seconds() + float64(l.limit)*backlogQueue.Seconds())
	}
	l.backlogLimit.Store(bits)
}

// AllowBacklog reports whether a new viewer's backlog fits, and counts it if so. It takes no lock.
func (l *Link) AllowBacklog(bits int64) bool {
	for {
		switch limit, used := l.backlogLimit.Load(), l.backlogs.Load(); {
		case limit == math.MaxInt64:
			return true
		case used+bits > limit:
			return false
		case l.backlogs.CompareAndSwap(used, used+bits):
			return true
		}
	}
}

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
	return []any{"role", load.Viewer.String(), "reason", string(load.ReasonEgress), "egress", expected, "max_egress", limit}
}

func (l *Link) rates() (limit, expected int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.limit, l.limit - l.spare()
}

// AddTo adds the link's state to the status of a node with that many viewers, for metrics.
func (l *Link) AddTo(s *load.Status, viewers int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s.Refused[load.Viewer][load.ReasonEgress] = l.refused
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
