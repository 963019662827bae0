package session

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
	probeSilence        = 500 * time.Millisecond // without a packet: is the session still there?
	probeTimeout        = time.Second            // what the answer to that may take
	takeoverTimeout     = 8 * time.Second        // until a new session has what the old one has
	trackSwitchTimeout  = time.Second            // one kind of media waits no longer for its turn when the other went over
	lingerTime          = 200 * time.Millisecond // for late packets of the old session
	keyframeTimeout     = 4 * time.Second        // a publisher's new session may be without a keyframe that long
	offsetPollInterval  = 300 * time.Millisecond // between two looks at how the timestamps of two sessions differ
	minBackoff          = 250 * time.Millisecond // between two attempts, at first
	maxBackoff          = 5 * time.Second
	publisherReturnTime = 10 * time.Second // after a loss, the publisher is on its way back as well
	closeRequestTimeout = 2 * time.Second  // for the DELETE
)

// Staying says how a session is kept over moves and losses.
type Staying struct {
	// Connect makes the connection of each session, with its tracks or transceivers;
	// it is closed by Stay. OnTrack belongs to Stay when there is Read.
	Connect func() (*webrtc.PeerConnection, error)
	// Read gets the packets that are received, of any number of sessions as if they
	// were one: each once, with unbroken sequence numbers and timestamps. It is
	// called by one goroutine. Nil: the session publishes.
	Read func(*webrtc.TrackRemote, *rtp.Packet)
	// Told hears of what happens, from the same goroutine; nil: nobody.
	Told func(StayStep)
}

// StayStep is something that happened to a session that is kept.
type StayStep struct {
	What StayEvent
	URL  string // endpoint of the session that it is about
	Err  error  // of StayFailed
}

// StayEvent is the kind of a StayStep.
type StayEvent string

// What happens to a session that is kept.
const (
	StayUp     StayEvent = "up"     // the first session is there, or one after a loss
	StayMoving StayEvent = "moving" // the server said to go elsewhere
	StayMoved  StayEvent = "moved"  // the new session has taken over
	StayLost   StayEvent = "lost"   // the session is gone, and another one is being opened
	StayFailed StayEvent = "failed" // an attempt to open one failed; the next one follows
)

// Stay opens a session and keeps it until ctx ends, over moves to other nodes and
// losses. On a move the old session ends when the new one has taken over. It returns
// nil at the end of ctx, or why the server does not want it: *ResponseError.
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

// reconnector keeps a session. Its fields belong to the goroutine of run.
type reconnector struct {
	client  *Client
	options Staying
	tracks  map[webrtc.RTPCodecType]*splicedTrack
	current *liveSession // nil: none yet
	next    *liveSession // nil: none

	url     string // where the next session is opened
	wanted  bool   // there is to be one
	lost    bool   // the present session is gone
	opening bool
	retryAt time.Time // not before
	backoff time.Duration
	lostAt  time.Time

	probing    bool // about the present session
	probeAfter time.Duration

	arrivals chan arrival
	results  chan func() error // what other goroutines found out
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

// async does something on a goroutine of its own and what follows from it on that of
// run; lose is called instead when that has ended.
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

// handleFailure decides whether there is another attempt.
func (k *reconnector) handleFailure(url string, err error) error {
	k.options.Told(StayStep{StayFailed, url, err})
	var refused *ResponseError
	if errors.As(err, &refused) && k.lost && !refused.temporary() {
		return err
	}
	// The node that was named may be gone as well: the endpoint knows others.
	if k.url = k.client.URL; url == k.url && k.current != nil {
		k.url = k.current.url
	}
	k.scheduleRetry(refused)
	return nil
}

func (k *reconnector) scheduleRetry(refused *ResponseError) {
	// Who lost a session with its node is often back before the publisher is, who has
	// lost it, too: that room is worth another look at once.
	if refused != nil && refused.Problem == "not-live" && time.Since(k.lostAt) < publisherReturnTime {
		k.retryAt = time.Now().Add(minBackoff)
		return
	}
	wait := k.backoff/2 + rand.N(k.backoff) //nolint:gosec // nobody gains from guessing it
	if refused != nil {
		wait = max(wait, min(refused.RetryAfter, maxBackoff))
	}
	k.retryAt = time.Now().Add(wait)
	k.backoff = min(2*k.backoff, maxBackoff)
}

// temporary tells of a refusal that may be another one in a moment.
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

// post is find without anything to do before.
func (k *reconnector) post(ctx context.Context, apply func() error) {
	select {
	case k.results <- apply:
	case <-ctx.Done():
	}
}

// handleMove is called when a session is to go elsewhere.
func (k *reconnector) handleMove(h *liveSession, m move) {
	if h != k.current || k.next != nil || k.opening {
		return // it is on its way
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

// markLost is called when the present session is gone.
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
