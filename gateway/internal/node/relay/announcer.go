package relay

import (
	"context"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// announcer tracks the state of the room as announced to the other node. Only the
// announce goroutine uses it.
type announcer struct {
	have                      map[string]uint64 // last packet that the other node has, by session and track key
	publications              map[string]*announcedPublication
	lastID                    uint32
	lastTrack                 uint16
	tracks                    map[uint16]*output
	clocksSent                time.Time // when the clocks were last sent
	watching                  map[string]int
	viewersSent               time.Time // when watching was last sent
	synced                    bool      // sync has run at least once
	program                   string
	reattachSent              time.Time
	eager, onDemand, original bool // see hello
}

type announcedPublication struct {
	publication
	outputs map[*sfu.Track]*output
}

func (t *announcer) init(h *hello) {
	t.eager, t.onDemand, t.original = h.Eager, h.OnDemand, h.Original
	t.have = make(map[string]uint64, len(h.Have))
	for _, p := range h.Have {
		t.have[p.Session+" "+p.Track] = p.Seq
	}
	t.publications = make(map[string]*announcedPublication)
	t.tracks = make(map[uint16]*output)
}

// announce keeps the other node up to date until ctx is done.
func (l *link) announce(ctx context.Context, h *hello) error {
	l.announced.init(h)
	defer l.stopAll()
	tick := time.NewTicker(heartbeatInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case m := <-l.requests:
			l.handleRequest(m)
			continue
		case <-l.follower.Changed():
		case <-tick.C:
			l.send(new(message))
			l.announceMisplaced(time.Now())
		}
		if gone, deleted := l.follower.Gone(); gone {
			reason := &refusal{Reason: reasonStop}
			if deleted {
				reason.Reason = reasonGone
			}
			l.leave(reason, reason.err())
			<-ctx.Done()
			return ctx.Err()
		}
		l.sync(time.Now())
	}
}

// leave sends a refusal and then ends the link with err.
func (l *link) leave(reason *refusal, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sendLocked(&message{Refusal: reason})
	l.finalErr = err
	l.notify()
}

func (l *link) stopAll() {
	for _, o := range l.announced.tracks {
		if o.stop != nil {
			o.stop()
		}
	}
}

// sync announces the differences between the room and its last announced state.
func (l *link) sync(now time.Time) {
	t := &l.announced
	if program, _ := l.follower.Program(); program != t.program {
		t.program = program
		l.send(&message{Program: &program})
	}
	seen := make(map[string]bool)
	var withheld []string
	for _, o := range l.follower.Offers() {
		if len(o.Path) >= maxDepth || slices.Contains(o.Path, l.node) {
			withheld = append(withheld, o.Session)
			continue
		}
		key := o.Publication + " " + o.Session
		seen[key] = true
		l.offer(key, &o, now)
	}
	for key, p := range t.publications {
		if !seen[key] {
			l.withdraw(key, p)
		}
	}
	if !t.synced {
		t.synced = true
		l.mu.Lock()
		l.complete, l.withheld = true, withheld
		l.mu.Unlock()
		l.notify()
	}
	l.announceClocks(now)
	l.announceViewers(now)
}

// offer announces a publication if it is new or has changed, and starts sending its new
// tracks.
func (l *link) offer(key string, o *sfu.Offer, now time.Time) {
	t := &l.announced
	p := t.publications[key]
	fresh := p == nil
	if fresh {
		t.lastID++
		p = &announcedPublication{outputs: make(map[*sfu.Track]*output)}
		p.ID = t.lastID
		t.publications[key] = p
	}
	next := publication{
		ID: p.ID, Name: o.Publication, Session: o.Session, Identity: o.Identity, Title: o.Name, Live: o.Live,
		Age: max(0, now.Sub(o.Since).Milliseconds()), MutedAudio: o.Muted.Audio, MutedVideo: o.Muted.Video, HasVideo: o.Video,
		AudioCodec: o.AudioCodec, VideoCodec: o.VideoCodec, Payer: o.Payer[:min(len(o.Payer), maxText)],
		Path: append(slices.Clone(o.Path), l.relay.cfg.Node), Delivery: string(o.Delivery),
	}
	tracks := o.Tracks
	if t.original && o.Original != nil { // first, so that outputs there do not begin with the converted audio
		tracks = append([]*sfu.Track{o.Original}, tracks...)
	}
	var feeds []*output
	best := true // the next video layer is the first that viewers can play
	for _, tr := range tracks[:min(len(tracks), maxTracks)] {
		out := p.outputs[tr]
		described := tr.Offer()
		video := described.Kind == "video"
		d := describe(described)
		d.Original = tr == o.Original
		if out == nil {
			t.lastTrack++
			out = &output{link: l, id: t.lastTrack, track: tr, video: video}
			p.outputs[tr], t.tracks[out.id] = out, out
			d.On = t.sendsUnrequested(o.Session, &d, best)
			if d.On {
				feeds = append(feeds, out)
			}
		}
		best = best && (!video || d.BFrames)
		d.ID = out.id
		next.Tracks = append(next.Tracks, d)
	}
	if fresh || !p.equivalent(&next) {
		p.publication = next
		l.send(&message{Publication: &next})
	}
	for _, out := range feeds {
		l.feed(out, t.have[o.Session+" "+p.trackKey(out.id)])
	}
	l.retire(p, tracks)
}

// sendsUnrequested reports whether a new track starts before the other node asks for it.
func (t *announcer) sendsUnrequested(session string, d *track, best bool) bool {
	if (t.onDemand && !t.synced || d.Original) && !t.eager {
		return t.have[session+" "+d.key()] > 0
	}
	return t.eager || d.Kind != "video" || d.RID == "" || best
}

func (p *publication) trackKey(id uint16) string {
	for i := range p.Tracks {
		if p.Tracks[i].ID == id {
			return p.Tracks[i].key()
		}
	}
	return ""
}

// feed starts sending a track after the given sequence number.
func (l *link) feed(o *output, after uint64) {
	if o.stop != nil {
		return
	}
	l.mu.Lock()
	o.ended, o.needsClock = false, true
	if !slices.Contains(l.outputs, o) {
		l.outputs = append(l.outputs, o)
		slices.SortStableFunc(l.outputs, func(a, b *output) int { return rank(a) - rank(b) })
	}
	l.mu.Unlock()
	if after == 0 && !o.video {
		after = beforeNewAudio(o.track)
	}
	o.stop = o.track.Feed(o, after)
}

// beforeNewAudio returns the sequence number before a track's first packet if that has only just
// arrived, and otherwise 0. Audio has no cache, so the other node could not store its start.
func beforeNewAudio(track *sfu.Track) uint64 {
	const maxAge = 250 * time.Millisecond // covers the announcement and the request for the track
	if before := track.Before(time.Now().Add(-maxAge)); before+1 == track.First() {
		return before
	}
	return 0
}

// rank sorts audio before video.
func rank(o *output) int {
	if o.video {
		return 1
	}
	return 0
}

// retire stops the tracks that the publication no longer has.
func (l *link) retire(p *announcedPublication, tracks []*sfu.Track) {
	for tr, out := range p.outputs {
		if slices.Contains(tracks, tr) {
			continue
		}
		l.pause(out)
		delete(p.outputs, tr)
		delete(l.announced.tracks, out.id)
		l.sendAfter([]*output{out}, &message{Ended: &out.id})
	}
}

// sendAfter sends m once the queued packets of outputs have been sent.
func (l *link) sendAfter(outputs []*output, m *message) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.endings = append(l.endings, endedOutputs{outputs, m})
	l.notify()
}

// pause stops queueing a track's packets. Those already queued are still sent.
func (l *link) pause(o *output) {
	if o.stop != nil {
		o.stop()
		o.stop = nil
	}
}

// withdraw announces the end of a publication after its last packets.
func (l *link) withdraw(key string, p *announcedPublication) {
	var outputs []*output
	for _, out := range p.outputs {
		l.pause(out)
		delete(l.announced.tracks, out.id)
		outputs = append(outputs, out)
	}
	delete(l.announced.publications, key)
	l.sendAfter(outputs, &message{Gone: &p.ID})
}

// handleRequest handles a message from the other node.
func (l *link) handleRequest(m *message) {
	if m.Watching != nil {
		l.follower.Watching(l.node, m.Watching)
	}
	if m.Demand != nil {
		all := make(map[string]sfu.Demand, len(m.Demand))
		for name, d := range m.Demand {
			all[name] = sfu.Demand(d)
		}
		l.follower.Demand(all)
	}
	if m.Keyframe != nil {
		if o := l.announced.tracks[*m.Keyframe]; o != nil {
			o.track.RequestKeyframe()
		}
	}
	if w := m.Want; w != nil {
		switch o := l.announced.tracks[w.Track]; {
		case o == nil: // the track has ended
		case w.On:
			l.feed(o, w.After)
		default:
			l.pause(o)
			l.relay.release(l.room, o.track)
		}
	}
}

// announceClocks sends each track's mapping of RTP to NTP time, once per clockInterval.
func (l *link) announceClocks(now time.Time) {
	t := &l.announced
	if now.Sub(t.clocksSent) < clockInterval {
		return
	}
	t.clocksSent = now
	var b []byte
	for _, o := range t.tracks {
		b = o.appendClock(b, now)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.messages = append(l.messages, b...)
	l.notify()
}

// announceViewers sends the number of viewers on other nodes when it changes. The first
// count is sent even if it is zero, because it replaces that of the other node's
// previous source.
func (l *link) announceViewers(now time.Time) {
	t := &l.announced
	others := l.follower.Audience()
	if t.watching != nil && sameViewers(others, t.watching) || now.Sub(t.viewersSent) < viewerCountInterval {
		return
	}
	t.watching, t.viewersSent = others, now
	l.send(&message{Watching: others})
}
