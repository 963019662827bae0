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
	k := &reconnector{
		client: c, options: o, url: c.URL, wanted: true, lost: true, backoff: minBackoff, probeAfter: probeSilence,
		tracks:   map[webrtc.RTPCodecType]*splicedTrack{},
		arrivals: make(chan arrival, 1024), results: make(chan func() error),
	}
	within, cancel := context.WithCancel(ctx)
	defer k.wg.Wait()
	defer cancel()
	err := k.run(within)
	k.closeAsync(k.current)
	k.closeAsync(k.next)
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

func (k *reconnector) run(ctx context.Context) error {
	ticker := time.NewTicker(tickInterval)
	defer ticker.Stop()
	for {
		if k.wanted && !k.opening && k.next == nil && !time.Now().Before(k.retryAt) {
			k.open(ctx, k.url)
		}
		var err error
		select {
		case <-ctx.Done():
			return nil
		case a := <-k.arrivals:
			k.handlePacket(a)
		case apply := <-k.results:
			err = apply()
		case now := <-ticker.C:
			k.tick(ctx, now)
		}
		if err != nil {
			return err
		}
	}
}

// async calls do on a new goroutine, and then calls the function that do returns on the
// goroutine of run. If ctx is done first, it calls abandon instead.
func (k *reconnector) async(ctx context.Context, do func() (apply func() error), abandon func()) {
	k.wg.Go(func() {
		select {
		case k.results <- do():
		case <-ctx.Done():
			abandon()
		}
	})
}

func (k *reconnector) open(ctx context.Context, url string) {
	k.opening = true
	var h *liveSession
	k.async(ctx, func() func() error {
		var err error
		h, err = k.connect(ctx, url)
		return func() error {
			k.opening = false
			if err != nil {
				return k.handleFailure(url, err)
			}
			k.adopt(ctx, h)
			return nil
		}
	}, func() { k.close(h) })
}

// handleFailure schedules another attempt, or returns err if the refusal is permanent
// and there is no working session.
func (k *reconnector) handleFailure(url string, err error) error {
	k.options.Told(StayStep{StayFailed, url, err})
	var refused *ResponseError
	if errors.As(err, &refused) && k.lost && !refused.temporary() {
		return err
	}
	// The node at url may be gone too, so alternate between the configured endpoint and
	// that of the current session.
	if k.url = k.client.URL; url == k.url && k.current != nil {
		k.url = k.current.url
	}
	k.scheduleRetry(refused)
	return nil
}

func (k *reconnector) scheduleRetry(refused *ResponseError) {
	// When a node fails, a viewer often reconnects before the publisher does. Retry
	// quickly while the publisher is expected back.
	if refused != nil && refused.Problem == "not-live" && time.Since(k.lostAt) < publisherReturnTime {
		k.retryAt = time.Now().Add(minBackoff)
		return
	}
	wait := k.backoff/2 + rand.N(k.backoff) //nolint:gosec // jitter need not be unpredictable
	if refused != nil {
		wait = max(wait, min(refused.RetryAfter, maxBackoff))
	}
	k.retryAt = time.Now().Add(wait)
	k.backoff = min(2*k.backoff, maxBackoff)
}

// temporary reports whether the request may succeed if it is retried.
func (e *ResponseError) temporary() bool {
	switch e.Status {
	case http.StatusRequestTimeout, http.StatusConflict, http.StatusTooEarly, http.StatusTooManyRequests:
		return true
	}
	return e.Status >= 500
}

func (k *reconnector) adopt(ctx context.Context, h *liveSession) {
	defer close(h.adopted)
	k.wg.Go(func() {
		h.session.watchMoves(h.ctx, func(m move) {
			k.post(h.ctx, func() error { k.handleMove(h, m); return nil })
		}, func() {
			k.post(h.ctx, func() error { k.probe(ctx, h); return nil })
		})
	})
	if k.current != nil {
		k.next = h
		return
	}
	k.current, k.wanted, k.lost, k.backoff = h, false, false, minBackoff
	k.options.Told(StayStep{What: StayUp, URL: h.url})
}

// post calls apply on the goroutine of run, unless ctx is done first.
func (k *reconnector) post(ctx context.Context, apply func() error) {
	select {
	case k.results <- apply:
	case <-ctx.Done():
	}
}

// handleMove handles a reconnect event for session h.
func (k *reconnector) handleMove(h *liveSession, m move) {
	if h != k.current || k.next != nil || k.opening {
		return // stale event, or a move is already in progress
	}
	url, err := m.resolve(h.url)
	if err != nil {
		k.options.Told(StayStep{StayFailed, m.URL, err})
		return
	}
	h.offsets = m.offsets
	k.url, k.wanted, k.retryAt, k.backoff = url, true, time.Time{}, minBackoff
	k.options.Told(StayStep{What: StayMoving, URL: url})
}

// markLost records that the current session is gone and schedules a new one.
func (k *reconnector) markLost() {
	if k.lost || k.current == nil {
		return
	}
	k.lost, k.wanted, k.retryAt, k.backoff, k.lostAt = true, true, time.Time{}, minBackoff, time.Now()
	if k.next == nil && !k.opening {
		k.url = k.client.URL
	}
	k.options.Told(StayStep{What: StayLost, URL: k.current.url})
}
