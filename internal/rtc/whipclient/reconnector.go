package whipclient

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"

	"github.com/pion/rtp"
	"github.com/pion/webrtc/v4"
)

const (
	tickInterval        = 50 * time.Millisecond
	probeSilence        = 500 * time.Millisecond // time without a packet before the session is probed
	probeTimeout        = time.Second            // for a probe or status request
	takeoverTimeout     = 8 * time.Second        // for a new session to take over from the old one
	trackSwitchTimeout  = time.Second            // for the other track to switch after the first one has
	lingerTime          = 200 * time.Millisecond // for late packets of the old session
	keyframeTimeout     = 4 * time.Second        // for a publisher's new session to send a keyframe
	offsetPollInterval  = 300 * time.Millisecond // between requests for timestamp offsets
	minBackoff          = 250 * time.Millisecond // initial delay between connection attempts
	maxBackoff          = 5 * time.Second
	publisherReturnTime = 10 * time.Second // after a loss, how long the publisher is expected to be reconnecting too
	closeRequestTimeout = 2 * time.Second  // for the DELETE request
)

// Staying holds the callbacks of Client.Stay.
type Staying struct {
	// Connect creates the PeerConnection for each session, with its tracks or
	// transceivers. Stay closes it, and sets its OnTrack handler if Read is not nil.
	Connect func() (*webrtc.PeerConnection, error)
	// Read receives the packets of all successive sessions as one stream: each packet
	// once, with continuous sequence numbers and timestamps. It is called from a single
	// goroutine. It is nil for a publisher.
	Read func(*webrtc.TrackRemote, *rtp.Packet)
	// Told, if not nil, is notified of progress, on the same goroutine as Read.
	Told func(StayStep)
}

// StayStep is a progress notification from Client.Stay.
type StayStep struct {
	What StayEvent
	URL  string // endpoint of the session concerned
	Err  error  // set for StayFailed
}

// StayEvent is the kind of a StayStep.
type StayEvent string

// The kinds of StayStep.
const (
	StayUp     StayEvent = "up"     // the first session is open, or a lost one has been replaced
	StayMoving StayEvent = "moving" // the server asked the client to reconnect
	StayMoved  StayEvent = "moved"  // the new session has taken over
	StayLost   StayEvent = "lost"   // the session is gone, and a new one is being opened
	StayFailed StayEvent = "failed" // an attempt to open a session failed
)

// Stay opens a session and keeps one open until ctx is done. It reconnects when the
// server moves the session to another node or the session is lost. During a move, the
// old session is closed only after the new one has taken over. Stay returns nil when
// ctx is done, or a *ResponseError if the server refuses the session permanently.
func (c *Client) Stay(ctx context.Context, o Staying) error {
	if o.Told == nil {
		o.Told = func(StayStep) {}
	}
	rc := &reconnector{
		client: c, options: o, url: c.URL, wanted: true, lost: true, backoff: minBackoff, probeAfter: probeSilence,
		tracks:   map[webrtc.RTPCodecType]*splicedTrack{},
		arrivals: make(chan arrival, 1024), results: make(chan func() error),
	}
	within, cancel := context.WithCancel(ctx)
	defer rc.wg.Wait()
	defer cancel()
	err := rc.run(within)
	rc.closeAsync(rc.current)
	rc.closeAsync(rc.next)
	return err
}

// reconnector implements Client.Stay. Its fields belong to the goroutine of run.
type reconnector struct {
	client  *Client
	options Staying
	tracks  map[webrtc.RTPCodecType]*splicedTrack
	current *liveSession // nil before the first session
	next    *liveSession // the session that is taking over, or nil

	url     string // endpoint for the next session
	wanted  bool   // a new session is needed
	lost    bool   // the current session is gone
	opening bool
	retryAt time.Time // earliest time of the next attempt
	backoff time.Duration
	lostAt  time.Time

	probing    bool // a probe of the current session is in progress
	probeAfter time.Duration

	arrivals chan arrival
	results  chan func() error // functions that other goroutines pass to run
	wg       sync.WaitGroup
}

func (rc *reconnector) run(ctx context.Context) error {
	ticker := time.NewTicker(tickInterval)
	defer ticker.Stop()
	for {
		if rc.wanted && !rc.opening && rc.next == nil && !time.Now().Before(rc.retryAt) {
			rc.open(ctx, rc.url)
		}
		var err error
		select {
		case <-ctx.Done():
			return nil
		case a := <-rc.arrivals:
			rc.handlePacket(a)
		case apply := <-rc.results:
			err = apply()
		case now := <-ticker.C:
			rc.tick(ctx, now)
		}
		if err != nil {
			return err
		}
	}
}

// async calls do on a new goroutine, and then calls the function that do returns on the
// goroutine of run. If ctx is done first, it calls abandon instead.
func (rc *reconnector) async(ctx context.Context, do func() (apply func() error), abandon func()) {
	rc.wg.Go(func() {
		select {
		case rc.results <- do():
		case <-ctx.Done():
			abandon()
		}
	})
}

func (rc *reconnector) open(ctx context.Context, url string) {
	rc.opening = true
	var h *liveSession
	rc.async(ctx, func() func() error {
		var err error
		h, err = rc.connect(ctx, url)
		return func() error {
			rc.opening = false
			if err != nil {
				return rc.handleFailure(url, err)
			}
			rc.adopt(ctx, h)
			return nil
		}
	}, func() { rc.close(h) })
}

// handleFailure schedules another attempt, or returns err if the refusal is permanent
// and there is no working session.
func (rc *reconnector) handleFailure(url string, err error) error {
	rc.options.Told(StayStep{StayFailed, url, err})
	var refused *ResponseError
	if errors.As(err, &refused) && rc.lost && !refused.temporary() {
		return err
	}
	// The node at url may be gone too, so alternate between the configured endpoint and
	// that of the current session.
	rc.url = rc.client.URL
	if url == rc.url && rc.current != nil {
		rc.url = rc.current.url
	}
	rc.scheduleRetry(refused)
	return nil
}

func (rc *reconnector) scheduleRetry(refused *ResponseError) {
	// When a node fails, a viewer often reconnects before the publisher does. Retry
	// quickly while the publisher is expected back. This departs from WHEP section 4.3.9,
	// but only toward a Sluice node, whose Retry-After is meant for a room that is idle.
	if refused != nil && refused.Problem == "not-live" && time.Since(rc.lostAt) < publisherReturnTime {
		rc.retryAt = time.Now().Add(minBackoff)
		return
	}
	wait := rc.backoff/2 + rand.N(rc.backoff) //nolint:gosec // jitter need not be unpredictable
	if refused != nil {
		wait = max(wait, refused.RetryAfter) // WHEP section 4.3.9
	}
	rc.retryAt = time.Now().Add(wait)
	rc.backoff = min(2*rc.backoff, maxBackoff)
}

// temporary reports whether the request may succeed if it is retried.
func (e *ResponseError) temporary() bool {
	switch e.Status {
	case http.StatusRequestTimeout, http.StatusConflict, http.StatusTooEarly, http.StatusTooManyRequests:
		return true
	}
	return e.Status >= 500
}

func (rc *reconnector) adopt(ctx context.Context, h *liveSession) {
	defer close(h.adopted)
	rc.wg.Go(func() {
		h.session.watchMoves(h.ctx, func(m move) {
			rc.post(h.ctx, func() error { rc.handleMove(h, m); return nil })
		}, func() {
			rc.post(h.ctx, func() error { rc.probe(ctx, h); return nil })
		})
	})
	if rc.current != nil {
		rc.next = h
		return
	}
	rc.current, rc.wanted, rc.lost, rc.backoff = h, false, false, minBackoff
	rc.options.Told(StayStep{What: StayUp, URL: h.url})
}

// post calls apply on the goroutine of run, unless ctx is done first.
func (rc *reconnector) post(ctx context.Context, apply func() error) {
	select {
	case rc.results <- apply:
	case <-ctx.Done():
	}
}

// handleMove handles a reconnect event for session h.
func (rc *reconnector) handleMove(h *liveSession, m move) {
	if h != rc.current || rc.next != nil || rc.opening {
		return // stale event, or a move is already in progress
	}
	url, err := m.resolve(h.url)
	if err != nil {
		rc.options.Told(StayStep{StayFailed, m.URL, err})
		return
	}
	h.offsets = m.offsets
	rc.url, rc.wanted, rc.retryAt, rc.backoff = url, true, time.Time{}, minBackoff
	rc.options.Told(StayStep{What: StayMoving, URL: url})
}

// markLost records that the current session is gone and schedules a new one.
func (rc *reconnector) markLost() {
	if rc.lost || rc.current == nil {
		return
	}
	rc.lost, rc.wanted, rc.retryAt, rc.backoff, rc.lostAt = true, true, time.Time{}, minBackoff, time.Now()
	if rc.next == nil && !rc.opening {
		rc.url = rc.client.URL
	}
	rc.options.Told(StayStep{What: StayLost, URL: rc.current.url})
}
