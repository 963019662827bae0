package whipclient

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"sync"
	"time"

	"github.com/pion/webrtc/v4"
)

// liveSession is one of the sessions that a reconnector has opened.
type liveSession struct {
	ctx     context.Context //nolint:containedctx // represents the session's lifetime
	cancel  context.CancelFunc
	url     string // endpoint
	pc      *webrtc.PeerConnection
	session *ClientSession
	adopted chan struct{} // closed once run knows the session; no packets are read before that

	// The fields from here to mu belong to the goroutine of reconnector.run.
	since      time.Time
	lastPacket time.Time // arrival of the newest packet
	polledAt   time.Time // time of the last status request
	offsets    offsets
	cutAt      time.Time // when the first track switched to this session
	live       bool      // viewers receive this publisher session instead of the old one

	mu      sync.Mutex // guards closed, and readers.Add while closed is false
	closed  bool
	readers sync.WaitGroup
}

// connect opens a session. Error responses are returned as *ResponseError.
func (rc *reconnector) connect(ctx context.Context, url string) (*liveSession, error) {
	now := time.Now()
	h := &liveSession{url: url, adopted: make(chan struct{}), since: now, lastPacket: now}
	pc, err := rc.newPeerConnection(h)
	if err != nil {
		return nil, err
	}
	h.ctx, h.cancel = context.WithCancel(ctx)
	client := *rc.client
	client.URL = url
	if rc.options.Read != nil {
		client.NewPeerConnection = func() (*webrtc.PeerConnection, error) { return rc.newPeerConnection(h) }
	}
	h.session, err = client.Open(ctx, pc)
	if err != nil {
		rc.close(h)
		return nil, err
	}
	return h, nil
}

// newPeerConnection gives a session that is being opened a connection, in place of any that it has.
func (rc *reconnector) newPeerConnection(h *liveSession) (*webrtc.PeerConnection, error) {
	pc, err := rc.options.Connect()
	if err != nil {
		return nil, err
	}
	if h.pc != nil {
		_ = h.pc.Close() // the error is not actionable
	}
	h.pc = pc
	if rc.options.Read != nil {
		pc.OnTrack(func(track *webrtc.TrackRemote, receiver *webrtc.RTPReceiver) { h.read(track, receiver, rc.arrivals) })
	}
	return pc, nil
}

// read forwards the packets of a track until the session ends.
func (h *liveSession) read(track *webrtc.TrackRemote, receiver *webrtc.RTPReceiver, to chan<- arrival) {
	h.mu.Lock()
	if h.closed {
		h.mu.Unlock()
		return
	}
	h.readers.Add(2)
	h.mu.Unlock()
	defer h.readers.Done()
	go func() { // interceptors see RTCP only if it is read; close waits for this goroutine
		defer h.readers.Done()
		for buf := make([]byte, 1500); ; {
			if _, _, err := receiver.Read(buf); err != nil {
				return
			}
		}
	}()
	select {
	case <-h.adopted:
	case <-h.ctx.Done():
		return
	}
	for {
		packet, _, err := track.ReadRTP()
		if err != nil {
			return
		}
		if len(packet.Payload) == 0 {
			continue // a bandwidth probe
		}
		select {
		case to <- arrival{h, track, packet}:
		case <-h.ctx.Done():
			return
		}
	}
}

// closeAsync closes a session in the background.
func (rc *reconnector) closeAsync(h *liveSession) {
	if h != nil {
		rc.wg.Go(func() { rc.close(h) })
	}
}

// close ends a session and waits for its goroutines.
func (rc *reconnector) close(h *liveSession) {
	if h == nil {
		return
	}
	if h.session != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(h.ctx), closeRequestTimeout)
		_ = h.session.Close(ctx) // on failure the server is gone or will time the session out
		cancel()
	}
	h.cancel()
	h.mu.Lock()
	h.closed = true
	h.mu.Unlock()
	_ = h.pc.Close() // the error is not actionable
	h.readers.Wait()
}

// handlePacket passes a packet to the track of its kind, and switches that track to the
// next session when possible.
func (rc *reconnector) handlePacket(a arrival) {
	if a.from != rc.current && a.from != rc.next {
		return
	}
	a.from.lastPacket = time.Now()
	kind := a.track.Kind()
	s := rc.tracks[kind]
	if s == nil {
		s = &splicedTrack{read: rc.options.Read, kind: kind, clock: a.track.Codec().ClockRate}
		rc.tracks[kind] = s
	}
	if a.from == rc.current {
		rc.probeAfter = probeSilence
		if !s.readCurrent(a) || rc.next == nil {
			return
		}
	} else {
		s.readNext(a)
	}
	if rc.next != nil && (a.from == rc.current || rc.lost) {
		s.trySwitch(rc.current.offsets.of(kind)-rc.next.offsets.of(kind), rc.lost)
	}
}

// tick performs the periodic checks of the current and the next session.
func (rc *reconnector) tick(ctx context.Context, now time.Time) {
	if h := rc.current; h != nil && !rc.lost {
		switch state := h.pc.ConnectionState(); {
		case state == webrtc.PeerConnectionStateFailed, state == webrtc.PeerConnectionStateClosed:
			rc.markLost()
		case state == webrtc.PeerConnectionStateDisconnected, rc.options.Read != nil && now.Sub(h.lastPacket) > rc.probeAfter:
			rc.probe(ctx, h)
		}
	}
	switch h := rc.next; {
	case h == nil:
	case rc.readyToSwitch(h, now):
		rc.switchSession()
	case now.Sub(h.since) > takeoverTimeout, h.pc.ConnectionState() == webrtc.PeerConnectionStateFailed:
		if !h.cutAt.IsZero() {
			rc.switchSession() // some tracks have already switched
			return
		}
		rc.next = nil
		rc.closeAsync(h)
		rc.options.Told(StayStep{StayFailed, h.url, errNoTakeover})
		rc.scheduleRetry(nil)
	case rc.options.Read != nil && h.cutAt.IsZero() && now.Sub(h.polledAt) > offsetPollInterval:
		h.polledAt = now
		rc.pollOffsets(ctx, h)
		if !rc.lost {
			rc.pollOffsets(ctx, rc.current) // the publisher may have moved since the reconnect event
		}
	case rc.options.Read == nil && !h.live && now.Sub(h.polledAt) >= 2*tickInterval:
		h.polledAt = now
		rc.pollLive(ctx, h)
	}
}

var errNoTakeover = errors.New("session: the new session did not take over in time")

// readyToSwitch reports whether the next session has taken over and late packets of the
// old one have had time to arrive.
func (rc *reconnector) readyToSwitch(h *liveSession, now time.Time) bool {
	if rc.options.Read == nil {
		return h.live && h.pc.ConnectionState() == webrtc.PeerConnectionStateConnected
	}
	cut, all := false, true
	for _, s := range rc.tracks {
		cut = cut || s.switched()
		all = all && s.settled()
	}
	if !cut {
		return false
	}
	if h.cutAt.IsZero() {
		h.cutAt = now
	}
	elapsed := now.Sub(h.cutAt)
	return all && elapsed >= lingerTime || elapsed >= trackSwitchTimeout
}

// switchSession makes the next session the current one and closes the old one.
func (rc *reconnector) switchSession() {
	before := rc.current
	event := StayMoved
	if rc.lost {
		event = StayUp
	}
	rc.current, rc.next = rc.next, nil
	rc.wanted, rc.lost, rc.backoff, rc.probeAfter = false, false, minBackoff, probeSilence
	for kind, s := range rc.tracks {
		s.trySwitch(before.offsets.of(kind)-rc.current.offsets.of(kind), true) // force the tracks that have not switched yet
		s.finishSwitch()
	}
	rc.closeAsync(before)
	rc.options.Told(StayStep{What: event, URL: rc.current.url})
}

// probe asks the server whether a silent session still exists. The interval between
// probes grows with the length of the silence.
func (rc *reconnector) probe(ctx context.Context, h *liveSession) {
	if rc.probing || rc.lost || h != rc.current || h.session.location == nil {
		return
	}
	rc.probing = true
	rc.async(ctx, func() func() error {
		within, cancel := context.WithTimeout(h.ctx, probeTimeout)
		defer cancel()
		r, err := h.session.client.do(within, http.MethodGet, h.session.Location(), "", nil, nil)
		gone := err != nil || r.status == http.StatusNotFound || r.status == http.StatusGone || r.status >= 500
		// The node that responded may be cut off from the node that serves the session.
		gone = gone && !h.isReceiving(rc.options.Read == nil)
		return func() error {
			rc.probing = false
			rc.probeAfter = min(2*max(rc.probeAfter, time.Since(h.lastPacket)), maxBackoff)
			if gone && h == rc.current {
				rc.markLost()
			}
			return nil
		}
	}, func() {})
}

// isReceiving waits briefly and reports whether any packet arrives from the server. A
// publisher receives only RTCP reports, possibly just one a second, so it waits longer.
func (h *liveSession) isReceiving(publishes bool) bool {
	timeout := probeSilence
	if publishes {
		timeout = 3 * probeSilence
	}
	packets := func() uint32 {
		transport := h.pc.SCTP().Transport().ICETransport()
		if transport.State() == webrtc.ICETransportStateNew { // pion's statistics race with its start
			return 0
		}
		st, _ := transport.GetSelectedCandidatePairStats()
		return st.PacketsReceived
	}
	before, limit := packets(), time.After(timeout)
	ticker := time.NewTicker(tickInterval)
	defer ticker.Stop()
	for packets() == before {
		select {
		case <-ticker.C:
		case <-limit:
			return false
		case <-h.ctx.Done():
			return false
		}
	}
	return true
}

// pollLive asks the server whether viewers receive the next session's media. They
// receive the old session's media until the new one sends a keyframe.
func (rc *reconnector) pollLive(ctx context.Context, h *liveSession) {
	if h.session.location == nil || time.Since(h.since) > keyframeTimeout {
		h.live = true
		return
	}
	rc.async(ctx, func() func() error {
		within, cancel := context.WithTimeout(h.ctx, probeTimeout)
		defer cancel()
		var status struct{ Tracks []struct{} }
		r, err := h.session.client.do(within, http.MethodGet, h.session.Location()+"/status", "", nil, nil)
		// Other servers have no status resource, so assume that the session is live.
		live := err == nil && (r.status != http.StatusOK || json.Unmarshal(r.body, &status) != nil || len(status.Tracks) > 0)
		return func() error {
			h.live = h.live || live
			return nil
		}
	}, func() {})
}

// pollOffsets asks the server for the offset between a session's timestamps and the
// publisher's. The offset changes if the node skipped media to let the viewer catch up.
func (rc *reconnector) pollOffsets(ctx context.Context, h *liveSession) {
	if h.session.location == nil {
		return
	}
	rc.async(ctx, func() func() error {
		within, cancel := context.WithTimeout(h.ctx, probeTimeout)
		defer cancel()
		var o offsets
		r, err := h.session.client.do(within, http.MethodGet, h.session.Location()+"/status", "", nil, nil)
		known := err == nil && r.status == http.StatusOK && json.Unmarshal(r.body, &o) == nil
		return func() error {
			if known {
				h.offsets = o
			}
			return nil
		}
	}, func() {})
}
