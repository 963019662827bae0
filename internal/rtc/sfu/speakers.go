package sfu

import (
	"cmp"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

const (
	// Limits of the lists in Speakers.
	maxSpeakers, maxUnmeasured = 5, 16
	// speakerInterval is how often the speakers are ranked while there are any, and the
	// minimum time between two reports.
	speakerInterval = 250 * time.Millisecond
	// A speaker passes another if its score is higher by rankMargin. The first keeps its place
	// for at least leadTime.
	rankMargin = 4 * scoreUnit
	leadTime   = time.Second
)

// Speakers says who is speaking in a room. Its slices must not be modified.
type Speakers struct {
	Publications []string // those with speech now, the loudest first
	Unmeasured   []string // those whose audio has no levels, sorted
}

// speakerState is the ranking of a room's speakers. It is guarded by the room's lock.
type speakerState struct {
	wanted   atomic.Bool // watch is set or sessions is positive; the packet path reads it
	watch    func(Speakers)
	sessions int // subscriptions with SubscriptionConfig.Speakers

	ranking    []string
	leadSince  time.Time // when ranking[0] got there
	reported   Speakers
	reportedAt time.Time
	timer      *time.Timer // calls rankSpeakers; created on first use
}

// voice is the audio of a live publication that is not muted.
type voice struct {
	name       string
	track      *Track
	speaking   bool
	unmeasured bool
	score      int64
	lastSpeech int64
}

// WatchSpeakers makes the room call watch with its speakers, now and after each change, at
// most four times a second. There are none in a room with fewer than two audio publications.
// watch is called like Config.OnEvent and replaces any earlier one; nil stops the calls.
// WatchSpeakers returns ErrRoomNotFound if there is no such room.
func (rs *Rooms) WatchSpeakers(roomName string, watch func(Speakers)) error {
	r, err := rs.lockRoom(roomName)
	if err != nil {
		return err
	}
	defer r.unlockAndNotify()
	st := &r.speakers
	starts := st.watch == nil
	st.watch = watch
	r.countSpeakerSessions(0)
	if watch == nil {
		return nil
	}
	if starts {
		st.reported, st.reportedAt = Speakers{}, time.Time{}
		r.updateSpeakers(time.Now())
	}
	current := st.reported
	rs.events.Put(func() { watch(current) })
	return nil
}

// countSpeakerSessions adds n to the room's speaker sessions.
func (r *room) countSpeakerSessions(n int) {
	st := &r.speakers
	st.sessions += n
	st.wanted.Store(st.watch != nil || st.sessions > 0)
	if n != 0 && st.sessions <= 1 {
		r.notifyFollowers() // see Track.Wanted
	}
	if n < 0 {
		r.scheduleSpeakers()
	}
}

// scheduleSpeakers ranks the speakers soon, if anyone needs that. Changes that happen together
// share one ranking.
func (r *room) scheduleSpeakers() {
	if r.speakers.wanted.Load() {
		r.armSpeakers(0)
	}
}

func (r *room) armSpeakers(d time.Duration) {
	switch st := &r.speakers; {
	case r.removed:
	case st.timer == nil:
		st.timer = time.AfterFunc(d, func() { r.rooms.spawn(r.rankSpeakers) })
	default:
		st.timer.Reset(d)
	}
}

// rankSpeakers calls updateSpeakers with the room's lock.
func (r *room) rankSpeakers() {
	r.mu.Lock()
	defer r.unlockAndNotifyAsync()
	if !r.removed && r.speakers.wanted.Load() {
		r.updateSpeakers(time.Now())
	}
}

// updateSpeakers ranks the speakers, moves the speaker sessions, and reports a change. It
// schedules the next call only while someone is speaking or a report is due.
func (r *room) updateSpeakers(now time.Time) {
	st := &r.speakers
	voices, publishers := r.voices(now)
	if publishers < 2 && st.sessions == 0 {
		voices = nil
	}
	st.rank(voices, now)
	if st.sessions > 0 {
		for _, b := range r.budgets {
			b.assignSpeakers(voices, now)
		}
	}
	var current Speakers
	if publishers >= 2 {
		current = st.summarize(voices)
	}
	unchanged := slices.Equal(current.Publications, st.reported.Publications) && slices.Equal(current.Unmeasured, st.reported.Unmeasured)
	if watch := st.watch; watch != nil && !unchanged {
		if wait := speakerInterval - now.Sub(st.reportedAt); wait > 0 {
			r.armSpeakers(wait)
			return
		}
		st.reported, st.reportedAt = current, now
		r.rooms.events.Put(func() { watch(current) })
	}
	if len(st.ranking) > 0 || st.sessions > 0 && len(voices) > 0 && voices[0].speaking {
		r.armSpeakers(speakerInterval)
	}
}

// voices returns the audio that viewers can hear, and the number of audio publications,
// including muted ones. The mix only repeats the others, and is left out.
func (r *room) voices(now time.Time) (voices []voice, publishers int) {
	at := r.rooms.voiceTime(now)
	for name, p := range r.publications {
		t := p.current.choose(audio, Selection{}, nil)
		if t == nil || name == r.settings.Mix {
			continue
		}
		publishers++
		if !t.muted.Load() {
			v := &t.measured().voice
			voices = append(voices, voice{name, t, v.isSpeaking(at), v.isUnmeasured(), v.scoreAt(at), v.lastSpeech.Load()})
		}
	}
	return voices, publishers
}

// rank updates the ranking, and sorts voices by their claim to be heard: the ranked speakers,
// then unmeasured audio that is not silent, then the rest by how recently they spoke.
func (st *speakerState) rank(voices []voice, now time.Time) {
	place := func(v voice) int {
		switch i := slices.Index(st.ranking, v.name); {
		case !v.speaking:
			return len(st.ranking) + 2
		case v.unmeasured:
			return len(st.ranking) + 1
		case i < 0:
			return len(st.ranking)
		default:
			return i
		}
	}
	slices.SortFunc(voices, func(a, b voice) int {
		order := cmp.Compare(place(a), place(b))
		if a.speaking {
			order = cmp.Or(order, cmp.Compare(b.score, a.score))
		} else {
			order = cmp.Or(order, cmp.Compare(b.lastSpeech, a.lastSpeech))
		}
		return cmp.Or(order, strings.Compare(a.name, b.name))
	})
	n, lead, top := 0, "", 0
	for n < len(voices) && voices[n].speaking && !voices[n].unmeasured {
		n++
	}
	if len(st.ranking) > 0 {
		lead = st.ranking[0]
	}
	if n > 0 && voices[0].name == lead && now.Sub(st.leadSince) < leadTime {
		top = 1
	}
	// Use insertion sort: the margin makes this no strict weak ordering.
	for i := 1; i < n; i++ {
		for j := i; j > top && voices[j].score > voices[j-1].score+rankMargin; j-- {
			voices[j], voices[j-1] = voices[j-1], voices[j]
		}
	}
	st.ranking = st.ranking[:0]
	for _, v := range voices[:n] {
		st.ranking = append(st.ranking, v.name)
	}
	if n > 0 && voices[0].name != lead {
		st.leadSince = now
	}
}

func (st *speakerState) summarize(voices []voice) Speakers {
	s := Speakers{Publications: slices.Clone(st.ranking[:min(len(st.ranking), maxSpeakers)])}
	for _, v := range voices {
		if v.unmeasured {
			s.Unmeasured = append(s.Unmeasured, v.name)
		}
	}
	slices.Sort(s.Unmeasured)
	s.Unmeasured = s.Unmeasured[:min(len(s.Unmeasured), maxUnmeasured)]
	return s
}
