package egress

import (
	"sync"
	"time"

	"github.com/sluicemedia/sluice/internal/media/packet"
	"github.com/sluicemedia/sluice/internal/rtc/egress/adapt"
)

// Budget is one bandwidth estimate for several viewers on the same link. It is safe for
// concurrent use.
type Budget struct {
	start time.Time // origin of the members' clocks
	audio func(now time.Time) int64

	mu     sync.Mutex // guards the fields below; taken after Viewer.mu
	shares adapt.Budget
	now    time.Duration // of the last step
}

// NewBudget returns a Budget without viewers. audio returns the rate in bit/s of all the
// audio on the link, and follows the rules for Allocator.Ladder.
func NewBudget(audio func(now time.Time) int64) *Budget {
	return &Budget{start: time.Now(), audio: audio}
}

// share is a link's membership in a Budget. It is guarded by Viewer.mu.
type share struct {
	budget   *Budget
	member   *adapt.Member
	priority int
}

// CanShare reports whether the stream can join a Budget, which needs transport-wide feedback
// and RTX.
func (s *Stream) CanShare() bool { return s.ids[packet.ExtensionTransportCC] != 0 && s.rtxSSRC != 0 }

// JoinBudget makes the stream adapt together with the other streams of b. Its Allocator's
// Reconsider is then called for a change of any of them. Call it after Adapt and before
// binding the stream.
func (s *Stream) JoinBudget(b *Budget) {
	s.viewer.mu.Lock()
	defer s.viewer.mu.Unlock()
	l := s.adaptedLink()
	b.mu.Lock()
	defer b.mu.Unlock()
	l.share, l.log.start = &share{budget: b, member: b.shares.Join()}, b.start
}

// LeaveBudget releases the stream's share. Call it when the stream has ended.
func (s *Stream) LeaveBudget() {
	s.viewer.mu.Lock()
	defer s.viewer.mu.Unlock()
	if l := s.adaptedLink(); l != nil && l.share != nil {
		b := l.share.budget
		b.mu.Lock()
		defer b.mu.Unlock()
		b.shares.Leave(l.share.member)
		l.share = nil
	}
}

// Rebalance sets the stream's priority in its Budget, from 0 to adapt.MaxPriority, and
// applies that and the stream's current ladder now rather than at the next feedback.
func (s *Stream) Rebalance(priority int, now time.Time) adapt.Choice {
	s.viewer.mu.Lock()
	l := s.adaptedLink()
	if l == nil || l.share == nil {
		s.viewer.mu.Unlock()
		return adapt.Choice{}
	}
	l.share.priority = priority
	notify, choice := l.step(now), l.decision.Choice
	s.viewer.mu.Unlock()
	if notify != nil {
		notify.Reconsider()
	}
	return choice
}

// step passes in to the budget. changed reports whether the choice of any member has changed.
func (sh *share) step(in *adapt.Input, now time.Time) (d adapt.Decision, changed bool) {
	b := sh.budget
	in.Priority, in.Audio = sh.priority, b.audio(now)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.now = max(b.now, in.Now)
	in.Now = b.now
	changed = b.shares.Step(sh.member, in)
	return b.shares.Decision(sh.member), changed
}

// decision returns the member's decision, which another member's step may have changed.
func (sh *share) decision() adapt.Decision {
	sh.budget.mu.Lock()
	defer sh.budget.mu.Unlock()
	return sh.budget.shares.Decision(sh.member)
}

// LastTimestamp returns the newest RTP timestamp that the stream has sent, or false if it has
// sent nothing. The timestamps of every later source are higher.
func (s *Stream) LastTimestamp() (timestamp uint32, ok bool) {
	s.viewer.mu.Lock()
	defer s.viewer.mu.Unlock()
	return s.last, s.sent
}
