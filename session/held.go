package session

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"sync"
	"time"

	"github.com/pion/webrtc/v4"
)

// liveSession is one of the sessions of a keeper.
type liveSession struct {
	ctx     context.Context //nolint:containedctx // it ends with the session, and stands for its life
	cancel  context.CancelFunc
	url     string // endpoint
	pc      *webrtc.PeerConnection
	session *ClientSession
	adopted chan struct{} // closed once run knows the session; nothing is read before

	// The rest belongs to the goroutine of keeper.run, but for what mu guards.
	since      time.Time
	lastPacket time.Time // when the newest packet came
	polledAt   time.Time // about offsets, or whether it is on air
	offsets    offsets
	cutAt      time.Time // when the first of its strands was taken up
	live       bool      // what it publishes has taken the place of what the old one did

	mu      sync.Mutex // guards closed, and reading while that is false
	closed  bool
	readers sync.WaitGroup
}

// connect opens a session. Errors of the server are *ResponseError.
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

// read hands on what comes of a track, until the session ends.
func (h *liveSession) read(track *webrtc.TrackRemote, receiver *webrtc.RTPReceiver, to chan<- arrival) {
	h.mu.Lock()
	if h.closed {
		h.mu.Unlock()
		return
	}
	h.readers.Add(2)
	h.mu.Unlock()
	defer h.readers.Done()
	go func() { // close waits; interceptors see RTCP only when it is read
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
			continue // a probe for bandwidth
		}
		select {
		case to <- arrival{h, track, packet}:
		case <-h.ctx.Done():
			return
		}
	}
}

// closeAsync closes a session without waiting for it.
func (k *reconnector) closeAsync(h *liveSession) {
	if h != nil {
		k.wg.Go(func() { k.close(h) })
	}
}

// close ends a session and waits for all that belongs to it.
func (k *reconnector) close(h *liveSession) {
	if h == nil {
		return
	}
	if h.session != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(h.ctx), closeRequestTimeout)
		_ = h.session.Close(ctx) // a node that is gone has forgotten it, others notice the silence
		cancel()
	}
	h.cancel()
	h.mu.Lock()
	h.closed = true
	h.mu.Unlock()
	_ = h.pc.Close() // nothing more can be done about it
	h.readers.Wait()
}

// handlePacket takes a packet to where it belongs.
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

// tick does what is due by the clock.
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
			k.switchSession() // it was begun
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
			k.pollOffsets(ctx, k.current) // its publisher may have moved since it was told to go
		}
	case k.options.Read == nil && !h.live && now.Sub(h.polledAt) >= 2*tickInterval:
		h.polledAt = now
		k.pollLive(ctx, h)
	}
}

var errNoTakeover = errors.New("session: the new session did not come up")

// readyToSwitch tells whether the next session has taken over, and late packets of the old
// one have had their time.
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

// switchSession makes the next session the present one and ends the other.
func (k *reconnector) switchSession() {
	before := k.current
	event := StayMoved
	if k.lost {
		event = StayUp
	}
	k.current, k.next = k.next, nil
	k.wanted, k.lost, k.backoff, k.probeAfter = false, false, minBackoff, probeSilence
	for kind, s := range k.tracks {
		s.trySwitch(before.offsets.of(kind)-k.current.offsets.of(kind), true) // what did not until now
		s.finishSwitch()
	}
	k.closeAsync(before)
	k.options.Told(StayStep{What: event, URL: k.current.url})
}

// probe asks the server whether a session is there that nothing comes from. Who is
// silent for long is asked about seldom.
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
		// Who was asked may be cut off from the node that has it.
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

// isReceiving tells whether anything comes from the node within a moment: media, or
// for a publisher reports, of which there may be one a second.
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

// pollLive asks whether viewers get what the next session publishes. Until then,
// which takes a keyframe, they see what the old one sends.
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
		// Servers of another make tell nothing.
		live := err == nil && (r.status != http.StatusOK || json.Unmarshal(r.body, &status) != nil || len(status.Tracks) > 0)
		return func() error {
			h.live = h.live || live
			return nil
		}
	}, func() {})
}

// pollOffsets asks how the timestamps of a session differ from the publisher's:
// a node that let it catch up may have left something out.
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
