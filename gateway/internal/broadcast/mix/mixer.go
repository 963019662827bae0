package mix

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/rtc/frameio"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

const (
	maxSources = 9
	// checkInterval is the time between attempts to open the output, choices of layers,
	// and sender reports.
	checkInterval = time.Second
	// handoverTime is how long a mix continues after its room has moved, so that the new
	// owner's has time to start and take the name.
	handoverTime = 5 * time.Second
)

// mixer runs the mix of one room for as long as a source is live.
type mixer struct {
	service *Service
	cfg     *Config
	room    string
	log     *slog.Logger
	clock   clock
	woken   chan struct{} // capacity 1
	scene   atomic.Pointer[scene]
	status  atomic.Pointer[Status]

	account *memory.Account // of the output; run replaces it only while there is no task

	// Only run uses these.
	output  *output // nil if it could not be opened
	refusal Reason  // why output is nil or has its previous height
	sources map[string]*source
	owned   time.Time // when this node was last seen to own the room
}

// scene is what the output composes. It is immutable.
type scene struct {
	layout string
	tiles  []*source // from back to front
	voices []*source
}

func newMixer(s *Service, room string) *mixer {
	m := &mixer{
		service: s, cfg: &s.cfg, room: room, log: s.cfg.Log.With("room", room), clock: newClock(),
		woken: make(chan struct{}, 1), sources: map[string]*source{},
	}
	m.scene.Store(&scene{})
	m.status.Store(&Status{State: Starting, Node: s.cfg.Node})
	return m
}

// wake makes run look at the room again. It does not block.
func (m *mixer) wake() {
	select {
	case m.woken <- struct{}{}:
	default:
	}
}

func (m *mixer) run(ctx context.Context) {
	follower, err := m.cfg.Rooms.Follow(m.room)
	if err != nil {
		return // the node is stopping
	}
	defer follower.Close()
	defer m.closeOutput()
	ticker := time.NewTicker(checkInterval)
	defer ticker.Stop()
	for retry := true; ; {
		settings := m.settings()
		if settings == nil || len(liveSources(settings, follower.Offers())) == 0 {
			return
		}
		// A refusal may itself signal a change, so only the ticker retries.
		m.updateOutput(ctx, settings, retry)
		live := liveSources(settings, follower.Offers()) // opening may have taken seconds
		if m.output != nil {
			m.updateSources(ctx, settings, live[:min(len(live), maxSources)])
		}
		m.status.Store(m.describe(settings, live))
		select {
		case <-ctx.Done():
			return
		case <-m.woken:
			retry = false
		case <-follower.Changed():
			retry = false
		case <-ticker.C:
			retry = true
		}
	}
}

// settings returns the settings of the mix, or nil if it has to stop.
func (m *mixer) settings() *cluster.Mix {
	if m.cfg.Owns(m.room) {
		m.owned = time.Now()
	} else if m.output == nil || m.output.ended.Load() || time.Since(m.owned) > handoverTime {
		return nil
	}
	room, _ := m.cfg.Settings(m.room)
	return room.Mix
}

// isSource reports whether a publication belongs in a mix. The room may also have an
// earlier mix under another name, relayed from its previous owner.
func isSource(settings *cluster.Mix, name, session string) bool {
	return !isMixSession(session) && (len(settings.Sources) == 0 || slices.Contains(settings.Sources, name))
}

// liveSources returns the offers that belong in a mix, in the order of the settings, or
// else the oldest first.
func liveSources(settings *cluster.Mix, offers []sfu.Offer) []sfu.Offer {
	offers = slices.DeleteFunc(offers, func(o sfu.Offer) bool { return !isSource(settings, o.Publication, o.Session) })
	slices.SortStableFunc(offers, func(a, b sfu.Offer) int {
		return cmp.Or(slices.Index(settings.Sources, a.Publication)-slices.Index(settings.Sources, b.Publication), a.Since.Compare(b.Since))
	})
	return offers
}

// updateOutput makes the output match the settings. It opens one that was refused only
// if retry is set.
func (m *mixer) updateOutput(ctx context.Context, settings *cluster.Mix, retry bool) {
	var err error
	switch o := m.output; {
	case o == nil && !retry:
		return
	case o == nil || o.name != settings.Name || o.ended.Load():
		m.closeOutput()
		m.output, err = openOutput(ctx, m, settings)
	case o.size.h != settings.Height:
		err = o.resize(ctx, settings.Height)
	}
	if m.output != nil && retry {
		m.output.report()
	}
	if err == nil {
		m.refusal = ""
		return
	}
	if reason := reasonOf(err); reason != m.refusal && ctx.Err() == nil {
		m.refusal = reason
		m.log.Warn("the mix cannot start or change its height", "reason", reason, "err", err)
	}
}

// closeOutput ends the publication, and the decoders with it.
func (m *mixer) closeOutput() {
	if m.output != nil {
		m.output.close()
		m.output = nil
	}
	m.scene.Store(&scene{})
	m.dropSources(nil)
}

// dropSources stops the sources that are not among the offers.
func (m *mixer) dropSources(keep []sfu.Offer) {
	for name, s := range m.sources {
		if !slices.ContainsFunc(keep, func(o sfu.Offer) bool { return o.Publication == name }) {
			s.setAudio(nil, nil)
			s.setVideo(nil, nil)
			s.account.Close()
			delete(m.sources, name)
		}
	}
}

// updateSources starts and stops decoders, and sets the scene.
func (m *mixer) updateSources(ctx context.Context, settings *cluster.Mix, live []sfu.Offer) {
	m.dropSources(live)
	next := &scene{layout: settings.Layout}
	for _, o := range live {
		s := m.sources[o.Publication]
		if s == nil {
			s = &source{account: m.account.Part(memory.Queues)}
			m.sources[o.Publication] = s
		}
		if _, video := m.selectTracks(o, 0); video != nil && s.deservesTile() {
			next.tiles = append(next.tiles, s)
		}
		next.voices = append(next.voices, s)
	}
	for i, cell := range arrange(next.layout, m.output.size, len(next.tiles)) {
		next.tiles[i].setCell(cell.size)
	}
	for _, o := range live {
		s := m.sources[o.Publication]
		audio, video := m.selectTracks(o, s.cellSize().area())
		s.setAudio(audio, func() *task { return m.startTask(ctx, "audio of "+o.Publication, decoder{m, s, audio}.decodeAudio) })
		s.setVideo(video, func() *task { return m.startTask(ctx, "video of "+o.Publication, decoder{m, s, video}.decodeVideo) })
	}
	m.scene.Store(next)
}

// selectTracks returns the tracks to decode. One that is muted or absent is nil.
func (m *mixer) selectTracks(o sfu.Offer, pixels int) (audio, video *sfu.Track) {
	audio, video = frameio.SelectTracks(o, pixels, m.cfg.Encoder.MaxPixels())
	if o.Muted.Audio {
		audio = nil
	}
	if o.Muted.Video {
		video = nil
	}
	return audio, video
}

func (m *mixer) describe(settings *cluster.Mix, live []sfu.Offer) *Status {
	status := &Status{Condition: Condition{Unavailable, m.refusal}, Node: m.cfg.Node}
	if m.output != nil {
		status.Condition = m.output.condition()
		status.Reason = cmp.Or(status.Reason, m.refusal)
	}
	names := slices.Clone(settings.Sources)
	if len(names) == 0 {
		for _, o := range live {
			names = append(names, o.Publication)
		}
	}
	for _, name := range names {
		i := slices.IndexFunc(live, func(o sfu.Offer) bool { return o.Publication == name })
		described := uniform(name, Condition{State: Idle})
		if s := m.sources[name]; s != nil {
			described.Audio, described.Video = s.audio.condition(live[i].Muted.Audio), s.video.condition(live[i].Muted.Video)
		} else if i >= maxSources {
			described = uniform(name, Condition{Unavailable, ReasonTooManySources})
		}
		status.Sources = append(status.Sources, described)
	}
	return status
}
