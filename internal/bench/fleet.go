package bench

import (
	"sync"
	"time"
)

// fleet holds the connected viewers and their statistics.
type fleet struct {
	mu      sync.Mutex // guards the fields below and the viewer fields marked so
	viewers []*viewer
	latency *latencies // samples from settled viewers
	removed totals     // counters of viewers that have left
	joining int        // number of joins in progress
}

// latencies holds a histogram for audio and one for video.
type latencies [2]histogram

// totals holds counters summed over viewers.
type totals struct {
	packets, bytes            uint64
	missing, late, duplicates uint64 // by sequence number
	stamps, stampsMissing     uint64
	stampsLate                uint64
	undecryptable, drops      uint64
	requested, repaired       uint64
}

func (t *totals) add(o totals) {
	t.packets += o.packets
	t.bytes += o.bytes
	t.missing += o.missing
	t.late += o.late
	t.duplicates += o.duplicates
	t.stamps += o.stamps
	t.stampsMissing += o.stampsMissing
	t.stampsLate += o.stampsLate
	t.undecryptable += o.undecryptable
	t.drops += o.drops
	t.requested += o.requested
	t.repaired += o.repaired
}

// since returns the increase from o to t. Packets that were missing in o may have
// arrived since, so negative differences are clamped to zero.
func (t totals) since(o totals) totals {
	clampedSub := func(a, b uint64) uint64 { return a - min(a, b) }
	return totals{
		packets: t.packets - o.packets, bytes: t.bytes - o.bytes,
		missing: clampedSub(t.missing, o.missing), late: t.late - o.late, duplicates: t.duplicates - o.duplicates,
		stamps: t.stamps - o.stamps, stampsMissing: clampedSub(t.stampsMissing, o.stampsMissing), stampsLate: t.stampsLate - o.stampsLate,
		undecryptable: t.undecryptable - o.undecryptable, drops: clampedSub(t.drops, o.drops),
		requested: t.requested - o.requested, repaired: t.repaired - o.repaired,
	}
}

// fleetSnapshot is the state of the fleet at one moment.
type fleetSnapshot struct {
	at        time.Time
	all       totals             // includes viewers that have left
	perViewer map[*viewer]uint64 // packet count of each current viewer
	closed    int                // viewers closed by the server or by consent expiry
}

// snapshot returns the current state and the latencies since the previous call.
// It starts new histograms, to which all current viewers contribute.
func (f *fleet) snapshot() (fleetSnapshot, *latencies) {
	f.mu.Lock()
	defer f.mu.Unlock()
	c := fleetSnapshot{at: time.Now(), all: f.removed, perViewer: make(map[*viewer]uint64, len(f.viewers))}
	for _, v := range f.viewers {
		t := v.totals()
		c.all.add(t)
		c.perViewer[v] = t.packets
		if v.ended {
			c.closed++
		}
		v.settled = true
	}
	before := f.latency
	f.latency = new(latencies)
	return c, before
}

// sum returns the current totals of the viewers of an earlier snapshot.
func (f *fleet) sum(viewers map[*viewer]uint64) (t totals) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for v := range viewers {
		t.add(v.totals())
	}
	return t
}

func (f *fleet) add(v *viewer) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.viewers = append(f.viewers, v)
}

// removeOldest removes and returns the n oldest viewers. Their counters remain in the
// totals.
func (f *fleet) removeOldest(n int) []*viewer {
	f.mu.Lock()
	defer f.mu.Unlock()
	n = min(n, len(f.viewers))
	out := f.viewers[:n:n]
	f.viewers = append([]*viewer(nil), f.viewers[n:]...)
	for _, v := range out {
		f.removed.add(v.totals())
	}
	return out
}

// removeEnded removes and returns the viewers whose sessions have ended.
func (f *fleet) removeEnded() (ended []*viewer) {
	f.mu.Lock()
	defer f.mu.Unlock()
	var rest []*viewer
	for _, v := range f.viewers {
		if !v.ended {
			rest = append(rest, v)
			continue
		}
		ended = append(ended, v)
		f.removed.add(v.totals())
	}
	f.viewers = rest
	return ended
}

// list returns a copy of the viewer list.
func (f *fleet) list() []*viewer {
	f.mu.Lock()
	defer f.mu.Unlock()
	return append([]*viewer(nil), f.viewers...)
}

func (f *fleet) joinStarted() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.joining++
}

func (f *fleet) joinFinished() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.joining--
}
