package sfu

import (
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/internal/rtc/egress"
)

// MaxBudgetSessions limits the subscriptions of one budget.
const MaxBudgetSessions = 64

// ErrBudgetFull is returned if a budget already has MaxBudgetSessions subscriptions.
var ErrBudgetFull = errors.New("sfu: the budget has too many sessions")

// budget is the group of a room's subscriptions that have the same
// SubscriptionConfig.Budget. Its methods require the room's lock, unless they say otherwise.
type budget struct {
	room    *room
	link    *egress.Budget
	members []*Subscription

	audio        atomic.Pointer[[]*Track] // the audio that the members receive
	audioRate    atomic.Int64             // its total rate at audioRateAt
	audioRateAt  atomic.Int64             // since Rooms.epoch; 0 if audio has changed
	reconsidered atomic.Bool              // a call of reconsider is pending
}

// joinBudget adds the subscription to the budget that it names, if any.
func (s *Subscription) joinBudget() error {
	r, key := s.room, s.cfg.Budget
	if key == "" {
		return nil
	}
	b := r.budgets[key]
	switch {
	case b == nil:
		b = &budget{room: r}
		b.link = egress.NewBudget(b.measureAudio)
		b.audio.Store(new([]*Track))
		if r.budgets == nil {
			r.budgets = make(map[string]*budget)
		}
		r.budgets[key] = b
	case len(b.members) >= MaxBudgetSessions:
		return ErrBudgetFull
	}
	s.budget, b.members = b, append(b.members, s)
	if s.cfg.Speakers {
		r.countSpeakerSessions(1)
	}
	return nil
}

// leaveBudget removes an ended subscription from its budget, if it has one.
func (s *Subscription) leaveBudget() {
	b := s.budget
	if b == nil {
		return
	}
	if s.allocation.shared {
		s.allocation.stream.LeaveBudget()
	}
	if s.cfg.Speakers {
		s.room.countSpeakerSessions(-1)
	}
	b.members = slices.DeleteFunc(b.members, func(o *Subscription) bool { return o == s })
	if len(b.members) == 0 {
		delete(s.room.budgets, s.cfg.Budget)
	}
}

// onAudioChanged must follow each change of a member's audio track.
func (b *budget) onAudioChanged() {
	var tracks []*Track
	for _, s := range b.members {
		if a := &s.sinks[audio]; a.bound {
			tracks = append(tracks, a.track)
		}
	}
	b.audio.Store(&tracks)
	b.audioRateAt.Store(0)
}

// measureAudio returns the rate of the members' audio. It needs no lock.
func (b *budget) measureAudio(now time.Time) (rate int64) {
	at := b.room.rooms.sinceEpoch(now)
	if last := b.audioRateAt.Load(); last != 0 && at-last < int64(layerCheckInterval) {
		return b.audioRate.Load()
	}
	for _, t := range *b.audio.Load() {
		if !t.muted.Load() {
			rate += t.audioWireRate(now)
		}
	}
	b.audioRate.Store(rate)
	b.audioRateAt.Store(at)
	return rate
}

// audioWireRate is wireRate for audio, whose packets are small.
func (t *Track) audioWireRate(now time.Time) int64 {
	const headers = 60 * 8 * 50 // bit/s of IPv4, UDP, RTP, the level and the SRTP tag, in packets of 20 ms
	rate, _ := t.rates(now)
	return int64(rate) + min(headers, 2*int64(rate)) // little payload means DTX, and few packets
}

// reconsider applies the decisions for all members on a new goroutine. It needs no lock.
func (b *budget) reconsider() {
	if b.reconsidered.Swap(true) {
		return
	}
	r := b.room
	r.rooms.spawn(func() {
		r.mu.Lock()
		defer r.unlockAndNotify()
		b.reconsidered.Store(false)
		now := time.Now()
		for _, s := range slices.Clone(b.members) { // a refresh may end one
			if a := &s.allocation; a.shared {
				if choice := a.stream.Decision().Choice; choice != a.choice {
					a.setChoice(choice)
					s.refresh(now)
				}
			}
		}
		r.armTimer(now)
	})
}
