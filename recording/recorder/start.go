package recorder

import (
	"time"

	"github.com/sluicemedia/sluice/internal/media/packet"
	"github.com/sluicemedia/sluice/recording/spool"
)

const (
	// minAnswerWait is how long after a request any keyframe counts as its answer.
	minAnswerWait = 500 * time.Millisecond
	// scheduleMargin is how early a keyframe may be and still count as one of a fixed interval.
	scheduleMargin = 250 * time.Millisecond
)

// chooseStart decides what happens to the queued packets from before Config.Announced. They are
// skipped, unless they are video whose publisher sends no keyframe on request.
func (in *input) chooseStart(now time.Time) {
	announced := in.r.cfg.Announced
	if !in.feed.hasPacket(func(p *packet.Packet) bool { return p.Arrived.Before(announced) }) {
		return
	}
	switch accepts, isKnown := in.track.AnswersKeyframeRequests(); {
	case in.run.Kind == spool.Audio, isKnown:
		in.skipBefore = announced
	case accepts: // so do OBS and ffmpeg, which ignore the requests
		wait := firstKeyframeTimeout
		if next, ok := in.track.NextKeyframe(); ok && next.After(now.Add(-scheduleMargin)) {
			wait = min(wait, max(next.Sub(now)-scheduleMargin, minAnswerWait))
		}
		in.answerDue = now.Add(wait)
	}
	in.track.RequestKeyframe()
}

// awaitsAnswer reports whether the queued packets must wait, because the keyframe that chooseStart
// has requested may still arrive. If it has arrived in time, the recording begins with it.
func (in *input) awaitsAnswer(now time.Time) bool {
	if in.answerDue.IsZero() {
		return false
	}
	announced := in.r.cfg.Announced
	isAnswer := func(p *packet.Packet) bool {
		return p.Key && !p.Arrived.Before(announced) && !p.Arrived.After(in.answerDue)
	}
	switch {
	case in.feed.hasPacket(isAnswer):
		in.skipBefore = announced
	case now.Before(in.answerDue):
		return true
	}
	in.answerDue = time.Time{}
	return false
}
