package whep

import (
	"sync"
	"sync/atomic"

	"github.com/sluicemedia/sluice/internal/rtc/egress"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/internal/rtc/sse"
)

// viewer holds the subscription and the event state of a viewer's session.
type viewer struct {
	sub    *sfu.Subscription // set before the viewer is registered
	labels session.Labels
	video  int // index of the offer's video section, or -1
	events sse.Session
	// From the offer's query.
	budget   string
	speakers bool
	latency  Latency

	retimesStart atomic.Bool // see Latency.retimesStart; false until the viewer has connected

	// steerMu is held from the admission of a steering request until it is applied.
	steerMu sync.Mutex
	// emitMu is held while layers are looked up and emitted. It is taken before mu.
	emitMu sync.Mutex

	// mu guards the fields below. It is taken before the lock of events.
	mu          sync.Mutex
	media       *egress.Viewer // nil: not connected yet
	live        bool
	ended       bool
	layersStale bool // the layers changed while there was no event stream
	hadDerived  bool // the last EventLayers listed a derived layer
}

// newViewer returns a viewer whose video uses the section with the given index.
func newViewer(video int) *viewer {
	v := &viewer{video: video}
	v.events.Types, v.events.States = knownEvents, stateEvents
	v.events.Gauge = &sse.Gauge{Type: EventViewerCount, Look: func() any { return viewerCount{v.sub.Viewers()} }}
	v.events.Opened = v.emitStaleLayers
	return v
}

// onLiveChanged emits EventActive or EventInactive. Only the former is replayed to new
// streams.
func (v *viewer) onLiveChanged(live bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.setLive(live)
}

// setLive implements onLiveChanged. The caller must hold mu.
func (v *viewer) setLive(live bool) {
	if v.ended || v.live == live {
		return
	}
	v.live = live
	if live {
		_ = v.events.Stand(EventActive, struct{}{}) // an empty object always encodes
	} else {
		_ = v.events.Clear(EventInactive, struct{}{}, EventActive, EventLayers, EventLayer) // as above
	}
}

// connected records the viewer's egress once it has connected.
func (v *viewer) connected(media *egress.Viewer) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.media = media
}

func (v *viewer) offsets() sse.Offsets {
	v.mu.Lock()
	media := v.media
	v.mu.Unlock()
	if media == nil {
		return sse.Offsets{}
	}
	of := func(kind string) *uint32 {
		if s := media.Stream(kind); s != nil {
			if offset, ok := s.Offset(); ok {
				return &offset
			}
		}
		return nil
	}
	return sse.Offsets{Video: of("video"), Audio: of("audio")}
}

// end emits EventInactive if the publication was live, and ends all streams after their
// queued events.
func (v *viewer) end() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.setLive(false)
	v.ended = true
	v.events.End()
}
