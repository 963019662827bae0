package relay

import (
	"context"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/sfu"
)

// teller knows what the other node was told of the room. It belongs to the
// teller's goroutine.
type teller struct {
	have         map[string]uint64 // by session and key of the track: the last packet that is there
	publications map[string]*toldPublication
	lastID       uint32
	lastTrack    uint16
	tracks       map[uint16]*output
	clocks       time.Time // when they were told last
	watching     map[string]int
	viewers      time.Time // when watching was told
	first        bool      // the first look was taken
}

type toldPublication struct {
	publication
	outputs map[*sfu.Track]*output
}

func (t *teller) init(h *hello) {
	t.have = make(map[string]uint64, len(h.Have))
	for _, p := range h.Have {
		t.have[p.Session+" "+p.Track] = p.Seq
	}
	t.publications = make(map[string]*toldPublication)
	t.tracks = make(map[uint16]*output)
}

// tell keeps the other node up to date until the context ends.
func (l *link) tell(ctx context.Context, h *hello) error {
	l.told.init(h)
	defer l.stopAll()
	tick := time.NewTicker(beat)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case m := <-l.asks:
			l.answer(m)
			continue
		case <-l.followed.Changed():
		case <-tick.C:
			l.say(new(message))
		}
		if gone, deleted := l.followed.Gone(); gone {
			why := &refusal{Reason: reasonStop}
			if deleted {
				why.Reason = reasonGone
			}
			l.leave(why, why.err())
			<-ctx.Done()
			return ctx.Err()
		}
		l.look(time.Now(), h.Eager)
	}
}

// leave ends the link after a last word.
func (l *link) leave(why *refusal, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sayLocked(&message{Refusal: why})
	l.last = err
	l.stir()
}

func (l *link) stopAll() {
	for _, o := range l.told.tracks {
		if o.stop != nil {
			o.stop()
		}
	}
}

// look compares what is on air with what was told.
func (l *link) look(now time.Time, eager bool) {
	t := &l.told
	seen := make(map[string]bool)
	var withheld []string
	for _, o := range l.followed.Offers() {
		if len(o.Path) >= maxDepth || slices.Contains(o.Path, l.node) {
			withheld = append(withheld, o.Session)
			continue
		}
		key := o.Publication + " " + o.Session
		seen[key] = true
		l.offer(key, &o, now, eager)
	}
	for key, p := range t.publications {
		if !seen[key] {
			l.withdraw(key, p)
		}
	}
	if !t.first {
		t.first = true
		l.mu.Lock()
		l.complete, l.withheld = true, withheld
		l.mu.Unlock()
		l.stir()
	}
	l.tellClocks(now)
	l.tellViewers(now)
}

// offer tells of a publication, when there is news, and feeds its new tracks.
func (l *link) offer(key string, o *sfu.Offer, now time.Time, eager bool) {
	t := &l.told
	p := t.publications[key]
	fresh := p == nil
	if fresh {
		t.lastID++
		p = &toldPublication{outputs: make(map[*sfu.Track]*output)}
		p.ID = t.lastID
		t.publications[key] = p
	}
	next := publication{
		ID: p.ID, Name: o.Publication, Session: o.Session, Identity: o.Identity, Title: o.Name, Live: o.Live,
		Age: max(0, now.Sub(o.Since).Milliseconds()), Audio: o.Muted.Audio, Video: o.Muted.Video, Seen: o.Video,
		Path: append(slices.Clone(o.Path), l.relay.cfg.Node),
	}
	var feeds []*output
	best := true // the first layer of the video is sent from the start
	for _, tr := range o.Tracks[:min(len(o.Tracks), maxTracks)] {
		out := p.outputs[tr]
		described := tr.Offer()
		video := described.Kind == "video"
		if out == nil {
			t.lastTrack++
			out = &output{link: l, id: t.lastTrack, track: tr, video: video}
			p.outputs[tr], t.tracks[out.id] = out, out
			if !video || described.Layer.RID == "" || best || eager {
				feeds = append(feeds, out)
			}
		}
		best = best && !video
		d := describe(out.id, described)
		d.On = slices.Contains(feeds, out)
		next.Tracks = append(next.Tracks, d)
	}
	if fresh || !p.same(&next) {
		p.publication = next
		l.say(&message{Publication: &next})
	}
	if len(feeds) > 0 { // or else what comes first would be taken for the clock
		l.sayClocks(maps.Values(p.outputs), now)
	}
	for _, out := range feeds {
		l.feed(out, t.have[o.Session+" "+p.trackKey(out.id)])
	}
	l.retire(p, o.Tracks)
}

func (p *publication) trackKey(id uint16) string {
	for i := range p.Tracks {
		if p.Tracks[i].ID == id {
			return p.Tracks[i].key()
		}
	}
	return ""
}

// feed begins to send a track.
func (l *link) feed(o *output, after uint64) {
	if o.stop != nil {
		return
	}
	l.mu.Lock()
	o.over = false
	if !slices.Contains(l.outputs, o) {
		l.outputs = append(l.outputs, o)
		slices.SortStableFunc(l.outputs, func(a, b *output) int { return rank(a) - rank(b) })
	}
	l.mu.Unlock()
	o.stop = o.track.Feed(o, after)
}

// rank puts sound before all else.
func rank(o *output) int {
	if o.video {
		return 1
	}
	return 0
}

// retire stops tracks that the publication has no more.
func (l *link) retire(p *toldPublication, tracks []*sfu.Track) {
	for tr, out := range p.outputs {
		if slices.Contains(tracks, tr) {
			continue
		}
		l.rest(out)
		delete(p.outputs, tr)
		delete(l.told.tracks, out.id)
		l.after([]*output{out}, &message{Ended: &out.id})
	}
}

// after says something once all of some tracks was sent.
func (l *link) after(outputs []*output, m *message) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.leaving = append(l.leaving, leaving{outputs, m})
	l.stir()
}

// rest stops sending a track; what waits is sent.
func (l *link) rest(o *output) {
	if o.stop != nil {
		o.stop()
		o.stop = nil
	}
}

// withdraw tells that a publication is over, after its last packets.
func (l *link) withdraw(key string, p *toldPublication) {
	var outputs []*output
	for _, out := range p.outputs {
		l.rest(out)
		delete(l.told.tracks, out.id)
		outputs = append(outputs, out)
	}
	delete(l.told.publications, key)
	l.after(outputs, &message{Gone: &p.ID})
}

// answer does what the other node asks for.
func (l *link) answer(m *message) {
	if m.Below != nil {
		l.relay.toldBelow(l, *m.Below)
	}
	if m.Watching != nil {
		l.followed.Watching(l.node, m.Watching)
	}
	if m.Keyframe != nil {
		if o := l.told.tracks[*m.Keyframe]; o != nil {
			o.track.RequestKeyframe()
		}
	}
	if w := m.Want; w != nil {
		switch o := l.told.tracks[w.Track]; {
		case o == nil: // it has ended meanwhile
		case w.On:
			l.feed(o, w.After)
		default:
			l.rest(o)
		}
	}
}

// tellClocks says which timestamps of the tracks belong together.
func (l *link) tellClocks(now time.Time) {
	t := &l.told
	if now.Sub(t.clocks) < clockEvery {
		return
	}
	t.clocks = now
	l.sayClocks(maps.Values(t.tracks), now)
}

func (l *link) sayClocks(tracks iter.Seq[*output], now time.Time) {
	var b []byte
	for o := range tracks {
		if ntp, timestamp, ok := o.track.Report(now); ok {
			b = appendClock(b, o.id, ntp, timestamp)
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.messages = append(l.messages, b...)
	l.stir()
}

// tellViewers says who watches elsewhere. At first it does so even when that is nobody:
// the other node goes by what its last source told.
func (l *link) tellViewers(now time.Time) {
	t := &l.told
	others := l.followed.Others()
	if t.watching != nil && sameViewers(others, t.watching) || now.Sub(t.viewers) < viewersEvery {
		return
	}
	t.watching, t.viewers = others, now
	l.say(&message{Watching: others})
}
