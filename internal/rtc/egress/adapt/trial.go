package adapt

import "time"

// regain is the percentage of the video before a failed increase that a budget may use: the headroom,
// and as much again for noise in the rates. More would repeat a part of an increase of several members.
const regain = 2*headroom - 100

// trial keeps a Budget from repeating an increase that the link did not sustain. Probes are
// short, so they can pass on such a link again and again.
//
// Only that increase is blocked. The budget keeps probing, because it may have stepped down
// further than it had stepped up, and because the link may become much faster.
type trial struct {
	current increase // zero after a decrease
	failed  increase // applies until blockedUntil

	blockTime, blockedUntil time.Duration
}

// increase describes a step up. Its rates include audio.
type increase struct {
	at       time.Duration
	measured int64 // the capacity that the probes showed
	safe     int64 // a budget with room for the video before the step, but not for that after it
}

// begin records that probes showed the rate measured, and that video rose from before to after.
func (t *trial) begin(now time.Duration, measured, before, after, audio int64) {
	t.current = increase{now, measured, min(percent(before, regain), after) + audio}
}

// end records a decrease. As in Controller.blockIfFailed, a link that has fallen to less than
// half of the rate being sent has changed, which says nothing about the increase.
func (t *trial) end(now time.Duration, carried, sending int64) {
	if t.current.at > 0 && now-t.current.at < trialTime && carried >= sending/2 {
		t.blockTime = min(max(2*t.blockTime, minBlock), maxBlock)
		t.failed, t.blockedUntil = t.current, now+t.blockTime
	}
	t.current = increase{}
}

// blocks reports whether the budget must stay at or below failed.safe although probes show the
// rate measured. They must show clearly more than they did before the failed increase.
func (t *trial) blocks(now time.Duration, measured int64) bool {
	return now < t.blockedUntil && measured < percent(t.failed.measured, overshoot)
}
