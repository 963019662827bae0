package sfu

import "time"

const (
	requestSpacing     = 500 * time.Millisecond // between keyframe requests
	requestRetry       = time.Second
	maxRequestAttempts = 10
	// A keyframe counts as a fast response if it follows a request within
	// fastResponseTime. A publisher needs minFastResponses in a row, because one may be
	// a coincidence.
	fastResponseTime = 500 * time.Millisecond
	minFastResponses = 2
	// slowResponseTime is how long a publisher may take and still count as responding
	// to requests.
	slowResponseTime = 3 * time.Second
)

// keyframeRequester coalesces and throttles keyframe requests to a publisher, and
// learns whether the publisher responds. The caller supplies the time.
type keyframeRequester struct {
	wanted        bool // a viewer is waiting for a keyframe
	attempts      int  // requests sent for the wanted keyframe
	last          time.Time
	outstanding   bool // the request sent at last is unanswered
	total         uint64
	fastResponses int       // consecutive
	firstRequest  time.Time // the first request since the last keyframe; zero if none
	responsive    bool      // the last series of requests was answered within slowResponseTime
}

// want records that a viewer needs a keyframe.
func (r *keyframeRequester) want() {
	if !r.wanted {
		r.wanted, r.attempts = true, 0
	}
}

// arrived records a keyframe.
func (r *keyframeRequester) arrived(now time.Time) {
	r.wanted = false
	if r.outstanding && now.Sub(r.last) < fastResponseTime {
		r.fastResponses++
	}
	r.outstanding = false
	if !r.firstRequest.IsZero() {
		r.responsive, r.firstRequest = now.Sub(r.firstRequest) < slowResponseTime, time.Time{}
	}
}

// due reports whether to send a request now, and if so records it as sent. timedOut
// reports that the previous request has just timed out.
func (r *keyframeRequester) due(now time.Time) (send, timedOut bool) {
	if r.outstanding && now.Sub(r.last) >= fastResponseTime {
		r.outstanding, r.fastResponses = false, 0
		timedOut = true
	}
	if at, ok := r.nextSendTime(); !ok || at.After(now) {
		return false, timedOut
	}
	if r.attempts >= maxRequestAttempts {
		r.wanted = false // give up; the next new viewer triggers another request
		return false, timedOut
	}
	r.last, r.outstanding = now, true
	if r.firstRequest.IsZero() {
		r.firstRequest = now
	}
	r.attempts++
	r.total++
	return true, timedOut
}

// nextSendTime returns when the next request may be sent, or false if none is wanted.
func (r *keyframeRequester) nextSendTime() (at time.Time, ok bool) {
	switch {
	case !r.wanted:
		return at, false
	case r.total == 0:
		return at, true
	case r.attempts == 0:
		return r.last.Add(requestSpacing), true
	default:
		return r.last.Add(requestRetry), true
	}
}

// next returns when to call due again, or the zero time if there is no deadline. Call
// it right after due.
func (r *keyframeRequester) next() time.Time {
	if r.outstanding {
		return r.last.Add(fastResponseTime)
	}
	at, _ := r.nextSendTime()
	return at
}

// fast reports whether a request is quicker than waiting for the publisher's next
// periodic keyframe.
func (r *keyframeRequester) fast() bool { return r.fastResponses >= minFastResponses }

// known reports whether enough requests have been sent for fast to be meaningful.
func (r *keyframeRequester) known() bool { return r.total >= minFastResponses }
