package sfu

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/internal/media/bitstream"
	"github.com/sluicemedia/sluice/internal/rtc/egress/adapt"
)

// ladder lists the renditions of a claim's video, best first: each layer, then the
// lowest one with progressively fewer SVC layers. It is immutable and shared by the
// viewers that have the same options.
type ladder struct {
	rungs      []adapt.Rung
	renditions []rendition // parallel to rungs
	created    time.Time
	layers     *[]*Track
}

// rendition is a track together with a limit on its SVC layers.
type rendition struct {
	track  *Track
	limits layerLimits
}

// ladderCache builds a ladder on demand. It takes no room or track lock,
// because viewers call it with their own locks held.
type ladderCache struct {
	layers atomic.Pointer[[]*Track] // in the order of options.layers
	last   atomic.Pointer[ladder]
}

// setLayers sets the available layers, best first. The room's lock must be held.
func (ls *ladderCache) setLayers(layers []*Track) { ls.layers.Store(&layers) }

// get returns a ladder that is at most layerCheckInterval old.
func (ls *ladderCache) get(now time.Time) *ladder {
	last, layers := ls.last.Load(), ls.layers.Load()
	if last != nil && last.layers == layers && now.Sub(last.created) < layerCheckInterval {
		return last
	}
	l := &ladder{created: now, layers: layers}
	var lowest *Track
	var rate int64
	for i := 0; layers != nil && i < len(*layers); i++ {
		if t := (*layers)[i]; t.active(now) && !t.muted.Load() {
			lowest, rate = t, t.usage.smooth(t.wireRate(now), t.added, now)
			l.add(rendition{track: t}, rate)
		}
	}
	if lowest != nil {
		for _, subset := range lowest.subsets() {
			l.add(rendition{lowest, subset}, lowest.usage.rateWithin(subset, rate))
		}
	}
	ls.last.Store(l)
	return l
}

func (l *ladder) add(w rendition, rate int64) {
	id := w.track.serial<<8 | uint64(w.limits.spatial)<<4 | uint64(w.limits.temporal)
	l.rungs, l.renditions = append(l.rungs, adapt.Rung{ID: id, Rate: rate}), append(l.renditions, w)
}

// indexOf returns the index of the track's best rung, or 0 if it has none.
func (l *ladder) indexOf(t *Track) int {
	return max(0, slices.Index(l.renditions, rendition{track: t}))
}

// wireRate returns the track's bitrate in bit/s, including the packet headers sent to a
// viewer.
func (t *Track) wireRate(now time.Time) int64 {
	const headers, payload = 68, 1150 // bytes of IPv4, UDP, RTP, extensions and SRTP tag; typical payload
	rate, fps := t.rates(now)
	if t.cfg.Derived && fps > 0 {
		// A transcoder that has just started or is behind makes the layer look cheap.
		if full := t.claim.frameRate(now); full > fps {
			rate, fps = uint64(float64(rate)*full/fps), full
		}
	}
	return int64(rate+rate*headers/payload) + int64(fps/2*headers*8) // the last packet of a frame is half empty
}

// rates returns the bitrate and frame rate of the track at the publisher's node.
func (t *Track) rates(now time.Time) (bitrate uint64, fps float64) {
	if remote := t.remoteInfo.Load(); remote != nil {
		return remote.Bitrate, remote.FPS
	}
	if t.idleTime(now) >= layerTimeout { // it may be converted on demand
		return t.measured().recv.rates(now)
	}
	return t.recv.rates(now)
}

// frameRate returns the highest frame rate among the publisher's own layers.
func (c *Claim) frameRate(now time.Time) (highest float64) {
	for _, t := range *c.running.Load() {
		if t.kind == video && !t.cfg.Derived {
			_, fps := t.rates(now)
			highest = max(highest, fps)
		}
	}
	return highest
}

// subsets returns the SVC layer limits that reduce the track's bitrate: lower
// resolutions first, then lower frame rates.
func (t *Track) subsets() (list []layerLimits) {
	var l layerLimits
	for n := int(t.spatial.Load()) - 1; n > 0; n-- {
		l.spatial = n
		list = append(list, l)
	}
	for n := int(t.temporal.Load()) - 1; n > 0; n-- {
		l.temporal = n
		if n == 1 || t.codec != bitstream.VP8 { // see limitsFor
			list = append(list, l)
		}
	}
	return list
}

// usage measures the bandwidth that a track needs.
type usage struct {
	mu sync.Mutex // guards the fields below

	rate              int64 // see smooth
	lastCall, resumed time.Time

	// Recent bytes by spatial and temporal layer.
	bytes   [4][4]int64
	packets int
}

// smooth filters keyframe spikes out of the measured bitrate. A layer that resumes
// after a pause keeps its earlier rate until the measurement settles; otherwise it
// would appear to fit any link.
func (s *usage) smooth(measured int64, added, now time.Time) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	elapsed := min(max(0, now.Sub(s.lastCall)), rateSettleTime)
	s.lastCall = now
	if elapsed > layerTimeout+layerCheckInterval {
		s.resumed = now
	}
	switch {
	case now.Sub(added) < 2*rateSettleTime:
		s.rate = measured
	case now.Sub(s.resumed) < rateSettleTime:
		s.rate = max(s.rate, measured)
	default:
		s.rate += (measured - s.rate) * int64(elapsed) / int64(rateSettleTime)
	}
	return s.rate
}

// usageHalfLife is the number of packets, a few seconds' worth, after which usage.bytes
// is halved.
const usageHalfLife = 256

func (s *usage) add(at layerPosition, size int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.bytes[min(at.spatial, 3)][min(at.temporal, 3)] += int64(size)
	s.packets++
	if s.packets%usageHalfLife == 0 {
		for i := range 16 {
			s.bytes[i/4][i%4] /= 2
		}
	}
}

// rateWithin returns the share of rate that the layers within l account for.
func (s *usage) rateWithin(l layerLimits, rate int64) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	var part, all int64
	for i := range 16 {
		n := s.bytes[i/4][i%4]
		all += n
		if !exceedsLimit(i/4, l.spatial) && !exceedsLimit(i%4, l.temporal) {
			part += n
		}
	}
	return rate * part / max(1, all)
}
