package accidents

import (
	"maps"
	"slices"
	"time"
)

const (
	// segmentMargin is how far from a frame's time a boundary may affect it, because whole segments
	// are hidden.
	segmentMargin = 10 * time.Second
	// chunkMargin is how long a chunk may continue after its last frame, while the room waits for the
	// publisher to reconnect.
	chunkMargin = 45 * time.Second
	// gracePeriod is how long segments are served after keep has taken them out of the playlists.
	gracePeriod = 5 * time.Minute
)

// model is what the manual promises for each frame of DVR. It shares no code with the product.
type model struct {
	registry
	frames     []*frame // by number
	lastSeries int
}

type frame struct {
	number int
	room   string
	series int
	sent   time.Time
	keep   time.Duration // with which it was written, or to which the operator has lowered it

	wasListed bool
	mayBeGone bool // there has been a reason to delete it
}

// isPromised reports whether the frame must still be stored.
func (f *frame) isPromised() bool { return f.wasListed && !f.mayBeGone }

// registry is the part of the model that a restore takes back.
type registry struct {
	rooms   map[string]roomSettings
	ordered frameSet // must never be served
	due     frameSet // those of ordered that must also leave the disks and the store
	hidden  frameSet // had not expired, but were beyond keep when it was raised, so they may be orphans
	undated frameSet // those of ordered that only a lower keep under a clock that was ahead has ordered
}

// roomSettings is zero for a room without DVR.
type roomSettings struct {
	keep   time.Duration
	series []int     // the one that is written, and then the earlier and adopted ones
	erased time.Time // the latest time that an erasure of the first has named
}

func newRegistry() registry {
	return registry{map[string]roomSettings{}, frameSet{}, frameSet{}, frameSet{}, frameSet{}}
}

func (r registry) clone() registry {
	return registry{maps.Clone(r.rooms), maps.Clone(r.ordered), maps.Clone(r.due), maps.Clone(r.hidden), maps.Clone(r.undated)}
}

func (r registry) hasDVR(room string) bool { return r.rooms[room].keep > 0 }

// belongs reports whether a frame is of its room's own or adopted video.
func (r registry) belongs(f *frame) bool { return slices.Contains(r.rooms[f.room].series, f.series) }

// isInView reports whether a frame belongs to its room, and is clearly within its keep at a time.
func (r registry) isInView(f *frame, at time.Time) bool {
	return r.belongs(f) && !r.hidden[f.number] && at.Sub(f.sent) < r.rooms[f.room].keep-segmentMargin
}

func (m *model) framesOf(room string) []*frame {
	return slices.DeleteFunc(slices.Clone(m.frames), func(f *frame) bool { return f.room != room })
}

// where returns the frames that match.
func (m *model) where(matches func(*frame) bool) frameSet {
	set := frameSet{}
	for _, f := range m.frames {
		if matches(f) {
			set[f.number] = true
		}
	}
	return set
}

// playable returns the frames that a room must serve now.
func (m *model) playable(room string) frameSet {
	now := time.Now()
	return m.where(func(f *frame) bool {
		return f.room == room && f.isPromised() && m.isInView(f, now) && f.sent.Before(now)
	})
}

// orphans returns the frames that an adoption must bring back.
func (m *model) orphans(room string) frameSet {
	now := time.Now()
	return m.where(func(f *frame) bool {
		isBeyondKeep := now.Sub(f.sent) > m.rooms[room].keep+gracePeriod+2*chunkMargin
		return f.room == room && f.isPromised() && (!m.belongs(f) || isBeyondKeep)
	})
}

// add records the frames that were sent to a room at some times.
func (m *model) add(room string, times []time.Time) {
	if settings := m.rooms[room]; settings.erased.After(times[0]) { // the clock has gone back since
		m.lastSeries++
		m.rooms[room] = roomSettings{keep: settings.keep, series: append([]int{m.lastSeries}, settings.series...)}
	}
	series, keep := m.rooms[room].series[0], m.rooms[room].keep
	if earlier := m.framesOf(room); len(earlier) > 0 {
		if last := earlier[len(earlier)-1]; last.series == series && times[0].Sub(last.sent).Abs() < chunkMargin {
			keep = min(keep, last.keep) // a chunk has the keep with which it began
		}
	}
	for _, at := range times {
		m.frames = append(m.frames, &frame{number: len(m.frames), room: room, series: series, sent: at, keep: keep})
	}
}

// release ends the promise for some frames.
func (m *model) release(set frameSet) {
	for n := range set {
		m.frames[n].mayBeGone = true
	}
}

// expire releases the frames that are older than both their own keep and their room's.
func (m *model) expire(now time.Time) {
	m.release(m.where(func(f *frame) bool {
		keep := f.keep
		if m.belongs(f) && !m.hidden[f.number] {
			keep = max(keep, m.rooms[f.room].keep)
		}
		return now.Sub(f.sent) > keep-segmentMargin
	}))
}

// order orders a frame away. An order names a time, so it need not apply to a frame with a later date.
func (m *model) order(f *frame, isDue bool) {
	f.mayBeGone = true
	if f.sent.After(time.Now()) {
		return
	}
	m.ordered[f.number] = true
	delete(m.undated, f.number)
	if isDue {
		m.due[f.number] = true
	}
}

// turnOff orders all of a room's video away, but not its orphans.
func (m *model) turnOff(room string) {
	for _, f := range m.framesOf(room) {
		if m.belongs(f) {
			m.order(f, true)
		}
	}
	m.rooms[room] = roomSettings{}
}

// erase is orderBefore for a request that names the time.
func (m *model) erase(room string, before time.Time, margin time.Duration) {
	if settings := m.rooms[room]; before.After(settings.erased) {
		settings.erased = before
		m.rooms[room] = settings
	}
	m.orderBefore(room, before, margin)
}

// orderBefore orders a room's video before a time away. What is less than margin older may share a chunk
// with something that stays.
func (m *model) orderBefore(room string, before time.Time, margin time.Duration) {
	for _, f := range m.framesOf(room) {
		switch {
		case !m.belongs(f):
		case f.sent.Before(before.Add(-time.Second)):
			m.order(f, before.Sub(f.sent) > margin)
		case f.sent.Before(before.Add(segmentMargin)):
			f.mayBeGone = true
		}
	}
}

// setKeep turns DVR on, or changes its keep. A lower keep orders away what is older by both the
// clock and the true time.
func (m *model) setKeep(room string, keep, clockError time.Duration) {
	settings, now := m.rooms[room], time.Now()
	switch {
	case settings.keep == 0:
		m.lastSeries++
		settings.series = []int{m.lastSeries}
	case keep < settings.keep:
		dated := m.ordered.without(m.undated)
		m.orderBefore(room, now.Add(-keep-max(clockError, 0)), gracePeriod+chunkMargin)
		if clockError > 0 {
			m.undated = m.ordered.without(dated)
		}
		for _, f := range m.framesOf(room) {
			if m.belongs(f) {
				f.keep = min(f.keep, keep)
			}
		}
	case keep > settings.keep:
		maps.Copy(m.hidden, m.where(func(f *frame) bool { return f.room == room && m.belongs(f) && !m.isInView(f, now) }))
	}
	settings.keep = keep
	m.rooms[room] = settings
}

// redateOrders applies a clock that is behind to the orders of a clock that was ahead. The nodes then have
// no true date for them, and keep the video that the earlier clock does not cover (ADR 96).
func (m *model) redateOrders(now time.Time) {
	spared := m.undated.where(func(n int) bool { return now.Sub(m.frames[n].sent) < m.frames[n].keep+gracePeriod+chunkMargin })
	m.ordered, m.due, m.undated = m.ordered.without(spared), m.due.without(spared), m.undated.without(spared)
}

// adopt gives a room its orphans. keep is the room's setting afterwards, which also depends on
// orphans that are no longer promised.
func (m *model) adopt(room string, keep time.Duration) {
	if !m.hasDVR(room) {
		m.setKeep(room, keep, 0)
	}
	settings := m.rooms[room]
	settings.keep = max(settings.keep, keep)
	for n := range m.orphans(room) {
		settings.keep = max(settings.keep, m.frames[n].keep)
	}
	for _, f := range m.framesOf(room) { // also those that were stored, but never listed
		if !f.mayBeGone && !slices.Contains(settings.series, f.series) {
			settings.series = append(slices.Clone(settings.series), f.series)
		}
	}
	m.rooms[room] = settings
	m.hidden = m.hidden.where(func(n int) bool { return m.frames[n].room != room })
}

// eraseOrphans orders a room's orphans away.
func (m *model) eraseOrphans(room string) {
	for n := range m.orphans(room) {
		m.order(m.frames[n], true)
	}
	m.release(m.where(func(f *frame) bool { return f.room == room && !m.isInView(f, time.Now()) }))
}
