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
func (k *reconnector) connect(ctx context.Context, url string) (*liveSession, error) {
	pc, err := k.options.Connect()
	if err != nil {
		return nil, err
	}
	now := time.Now()
	h := &liveSession{url: url, pc: pc, adopted: make(chan struct{}), since: now, lastPacket: now}
	h.ctx, h.cancel = context.WithCancel(ctx)
	if k.options.Read != nil {
		pc.OnTrack(func(track *webrtc.TrackRemote, receiver *webrtc.RTPReceiver) { h.read(track, receiver, k.arrivals) })
	}
	client := *k.client
	client.URL = url
	if h.session, err = client.Open(ctx, pc); err != nil {
		k.close(h)
		return nil, err
	}
	return h, nil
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
func (k *reconnector) closeAsync(h *liveSession) {
	if h != nil {
		k.wg.Go(func() { k.close(h) })
	}
}

// close ends a session and waits for its goroutines.
func (k *reconnector) close(h *liveSession) {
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
func (k *reconnector) handlePacket(a arrival) {
	if a.from != k.current && a.from != k.next {
		return
	}
	a.from.lastPacket = time.Now()
	kind := a.track.Kind()
	s := k.tracks[kind]
	if s == nil {
		s = &splicedTrack{read: k.options.Read, kind: kind, clock: a.track.Codec().ClockRate}
		k.tracks[kind] = s
	}
	if a.from == k.current {
		k.probeAfter = probeSilence
		if !s.readCurrent(a) || k.next == nil {
			return
		}
	} else {
		s.readNext(a)
	}
	if k.next != nil && (a.from == k.current || k.lost) {
		s.trySwitch(k.current.offsets.of(kind)-k.next.offsets.of(kind), k.lost)
	}
}

// tick performs the periodic checks of the current and the next session.
func (k *reconnector) tick(ctx context.Context, now time.Time) {
	if h := k.current; h != nil && !k.lost {
		switch state := h.pc.ConnectionState(); {
		case state == webrtc.PeerConnectionStateFailed, state == webrtc.PeerConnectionStateClosed:
			k.markLost()
		case state == webrtc.PeerConnectionStateDisconnected, k.options.Read != nil && now.Sub(h.lastPacket) > k.probeAfter:
			k.probe(ctx, h)
		}
	}
	switch h := k.next; {
	case h == nil:
	case k.readyToSwitch(h, now):
		k.switchSession()
	case now.Sub(h.since) > takeoverTimeout, h.pc.ConnectionState() == webrtc.PeerConnectionStateFailed:
		if !h.cutAt.IsZero() {
			k.switchSession() // some tracks have already switched
			return
		}
		k.next = nil
		k.closeAsync(h)
		k.options.Told(StayStep{StayFailed, h.url, errNoTakeover})
		k.scheduleRetry(nil)
	case k.options.Read != nil && h.cutAt.IsZero() && now.Sub(h.polledAt) > offsetPollInterval:
		h.polledAt = now
		k.pollOffsets(ctx, h)
		if !k.lost {
			k.pollOffsets(ctx, k.current) // the publisher may have moved since the reconnect event
		}
	case k.options.Read == nil && !h.live && now.Sub(h.polledAt) >= 2*tickInterval:
		h.polledAt = now
		k.pollLive(ctx, h)
	}
}

var errNoTakeover = errors.New("session: the new session did not take over in time")

// readyToSwitch reports whether the next session has taken over and late packets of the
// old one have had time to arrive.
func (k *reconnector) readyToSwitch(h *liveSession, now time.Time) bool {
	if k.options.Read == nil {
		return h.live && h.pc.ConnectionState() == webrtc.PeerConnectionStateConnected
	}
	cut, all := false, true
	for _, s := range k.tracks {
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
func (k *reconnector) switchSession() {
	before := k.current
	event := StayMoved
	if k.lost {
		event = StayUp
	}
	k.current, k.next = k.next, nil
	k.wanted, k.lost, k.backoff, k.probeAfter = false, false, minBackoff, probeSilence
	for kind, s := range k.tracks {
		s.trySwitch(before.offsets.of(kind)-k.current.offsets.of(kind), true) // force the tracks that have not switched yet
		s.finishSwitch()
	}
	k.closeAsync(before)
	k.options.Told(StayStep{What: event, URL: k.current.url})
}

// probe asks the server whether a silent session still exists. The interval between
// probes grows with the length of the silence.
func (k *reconnector) probe(ctx context.Context, h *liveSession) {
	if k.probing || k.lost || h != k.current || h.session.location == nil {
		return
	}
	k.probing = true
	k.async(ctx, func() func() error {
		within, cancel := context.WithTimeout(h.ctx, probeTimeout)
		defer cancel()
		r, err := h.session.client.do(within, http.MethodGet, h.session.Location(), "", nil, nil)
		gone := err != nil || r.status == http.StatusNotFound || r.status == http.StatusGone || r.status >= 500
		// The node that responded may be cut off from the node that serves the session.
		gone = gone && !h.isReceiving(k.options.Read == nil)
		return func() error {
			k.probing = false
			k.probeAfter = min(2*max(k.probeAfter, time.Since(h.lastPacket)), maxBackoff)
			if gone && h == k.current {
				k.markLost()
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
		st, _ := h.pc.SCTP().Transport().ICETransport().GetSelectedCandidatePairStats()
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
func (k *reconnector) pollLive(ctx context.Context, h *liveSession) {
	if h.session.location == nil || time.Since(h.since) > keyframeTimeout {
		h.live = true
		return
	}
	k.async(ctx, func() func() error {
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
func (k *reconnector) pollOffsets(ctx context.Context, h *liveSession) {
	if h.session.location == nil {
		return
	}
	k.async(ctx, func() func() error {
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
