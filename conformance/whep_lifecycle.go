package conformance

import (
	"net/http"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/internal/base/dtlsclient"
)

// whepLifecycleChecks returns the checks of how viewer sessions start, restart and end.
func whepLifecycleChecks() []Check {
	return []Check{
		{
			ID: "WHEP-CTR-08", Section: "WHEP 4.3.2", Level: Must, Stage: Alone,
			What: "PATCH with an answer to the counter-offer returns 204, and media starts",
			Run:  checkCounterMedia,
		},
		{
			ID: "WHEP-TRK-05", Section: "RFC 8863 4", Level: Must, Stage: Live, Patient: true,
			What: "an offer without candidates is accepted, and a first connectivity check 20 s later connects",
			Run: func(t *T) {
				v := t.agent([]Media{opusSection("recvonly"), h264Section("recvonly")})
				t.openLive(v)
				t.Sleep(20 * time.Second)
				v.connect()
				if !v.plays(ptH264, connectTimeout) {
					t.Errorf("expected media after a late first check, got none")
				}
			},
		},
		{
			ID: "WHEP-RST-04", Section: "WHEP 4.5.3", Level: Must, Stage: Live,
			What: "after a viewer's ICE restart the previous credentials and address are no longer used",
			Run:  func(t *T) { t.wantFormerDropped(t.connectViewer()) },
		},
		{
			ID: "WHEP-RST-05", Section: "WHEP 4.5.3", Level: MustNot, Stage: Live,
			What: "a refused ICE restart does not end a viewer's session",
			Run: func(t *T) {
				v := t.connectViewer()
				t.wantRefusalHarmless(v)
				if !v.plays(ptH264, 5*time.Second) {
					t.Errorf("expected media to continue after a refused restart, got none")
				}
			},
		},
		{
			ID: "WHEP-RST-06", Section: "RFC 7675 5.1", Level: Must, Stage: Live, Patient: true,
			What: "a viewer's session whose restart never completes ends when consent has expired",
			Run:  func(t *T) { t.wantRestartLost(t.connectViewer()) },
		},
		{
			ID: "WHEP-RST-07", Section: "Sluice", Level: Choice, Stage: Alone,
			What: "a viewer that restarts ICE on a new network keeps its SSRC, sequence numbers and keys, and gets a keyframe",
			Run:  checkMovedViewer,
		},
		{
			ID: "WHEP-DEL-04", Section: "WHEP 4.4", Level: Must, Stage: Live, Patient: true,
			What: "the session ends when a viewer sends close_notify or disappears",
			Run: func(t *T) {
				closed, lost := t.connectViewer(), t.connectViewer()
				closed.sendCloseNotify()
				if !t.ends(closed, 3*time.Second) {
					t.Errorf("expected the session to end within a second of close_notify, but it was still active after three")
				}
				t.wantLost(lost)
			},
		},
		{
			ID: "WHEP-DEL-05", Section: "WHEP 4.4", Level: Must, Stage: Live,
			What: "the server ends a viewer's session with an immediate close_notify and stops answering connectivity checks",
			Run:  func(t *T) { t.wantCloseNotify(t.connectViewer()) },
		},
		{
			ID: "WHEP-DEL-06", Section: "Sluice", Level: Choice, Stage: Live,
			What: "sessions of viewers that close their tab without DELETE are removed",
			Run:  checkTabsClosed,
		},
	}
}

// whepPublisherChecks returns the checks of how a publisher's arrival and departure
// affect viewers.
func whepPublisherChecks() []Check {
	return []Check{
		{
			ID: "WHEP-IDLE-05", Section: "Sluice", Level: Choice, Stage: Alone,
			What: "a waiting viewer receives media when the publisher starts, beginning with a keyframe",
			Run:  checkWaitingViewer,
		},
		{
			ID: "WHEP-IDLE-07", Section: "Sluice", Level: Choice, Stage: Alone, Patient: true,
			What: "viewer sessions outlast the publisher for a while: they resume if it returns and end otherwise",
			Run:  checkLinger,
		},
		{
			ID: "WHEP-SSE-15", Section: "WHEP events", Level: Must, Stage: Alone,
			What: "active is sent, with an empty object, when a stream is created in a live room and whenever a publisher starts",
			Run:  checkActiveEvents,
		},
	}
}

func checkCounterMedia(t *T) {
	t.connectPublisher()
	t.waitRoomLive()
	offer := t.validCounterOffer()
	v := t.agent([]Media{opusSection("recvonly"), h264Section("recvonly")})
	answer := answerTo(offer.Body, "recvonly")
	answer = Edit(answer, sdpLine(answer, "a=fingerprint:"), "sha-256 "+dtlsclient.Fingerprint(v.cert.Certificate[0]))
	v.ice.Store(&iceSession{own: credentialsOf(answer)})
	s := t.pendingSession(offer)
	s.Answer = offer.Body // Answer holds the server's SDP, which here is an offer
	v.adopt(s)
	v.active = true // matches setup:active in the answer
	if !t.Want(t.patchAnswer(s, answer), "204", Is(http.StatusNoContent)) {
		return
	}
	v.connect()
	if !t.Until(connectTimeout, func() bool { return len(v.packets(-1)) > 0 }) {
		t.Errorf("expected media after the answer, got none")
	}
}

func checkMovedViewer(t *T) {
	a, video := t.connectPublisher()
	video.setKeyframeInterval(0) // keyframes only on request
	v := t.connectViewer()
	if !v.plays(ptH264, connectTimeout) {
		t.Fatalf("expected the publisher's media to reach a viewer, got none")
	}
	t.restartICE(v)
	requests := a.keyframes.Load()
	v.rebind()
	moved := time.Now()
	v.nominate()
	at := v.addr()
	if !t.Until(3*time.Second, func() bool {
		p := v.lastOf(ptH264)
		return p.to == at
	}) {
		t.Fatalf("expected media at the new address, got none")
	}
	if !t.Until(3*time.Second, func() bool {
		keys := v.keyframesH264()
		return len(keys) > 0 && keys[len(keys)-1].After(moved)
	}) {
		t.Errorf("expected a keyframe at the new address, got none (the publisher got %d requests)", a.keyframes.Load()-requests)
	}
	if ssrcs := v.ssrcs(ptH264); len(ssrcs) != 1 {
		t.strictErrorf("expected one SSRC before and after, got %v", ssrcs)
	}
	// Only packets in flight to the old address may be lost.
	if missing, all := v.missing(ptH264, 200*time.Millisecond); missing > 50 {
		t.strictErrorf("expected the sequence numbers to continue, got %d of %d missing", missing, all)
	}
}

func checkTabsClosed(t *T) {
	var tabs []*Agent
	for range 8 {
		tabs = append(tabs, t.connectViewer())
	}
	for _, v := range tabs {
		v.sendCloseNotify()
	}
	for _, v := range tabs {
		if !t.ends(v, 5*time.Second) {
			t.Errorf("expected the sessions of closed tabs to end, but one was still active after five seconds")
			return
		}
	}
}

func checkWaitingViewer(t *T) {
	v := t.agent([]Media{opusSection("recvonly"), h264Section("recvonly")})
	resp := t.postOffer(t.Room.WHEP, v.Offer)
	if resp.Status != http.StatusCreated {
		t.Skipf("viewers may not wait in this room: %v", resp)
	}
	v.adopt(t.sessionOf(resp, v.Offer))
	v.connect()
	t.connectPublisher()
	if !v.plays(ptH264, connectTimeout) {
		t.Fatalf("expected media after the publisher started, got none")
	}
	t.wantKeyframeFirst(v.packets(ptH264))
}

// wantKeyframeFirst checks that the first packets belong to a keyframe.
func (t *T) wantKeyframeFirst(list []receivedRTP) {
	if len(list) == 0 {
		t.Errorf("expected a keyframe first, got no packet")
		return
	}
	for _, p := range list {
		if p.Timestamp != list[0].Timestamp {
			break
		}
		for _, n := range nalTypes(p.Payload) {
			if n == 5 || n == 7 {
				return
			}
		}
	}
	t.Errorf("expected a keyframe first, got NAL units of type %v", nalTypes(list[0].Payload))
}

func checkLinger(t *T) {
	first, _ := t.connectPublisher()
	v := t.connectViewer()
	if !v.plays(ptH264, connectTimeout) {
		t.Fatalf("expected the publisher's media to reach a viewer, got none")
	}
	t.Delete(first.Session)
	t.Sleep(time.Second)
	if t.gone(v) {
		t.strictErrorf("expected viewer sessions to outlast the publisher, but the session ended")
		return
	}
	before := v.lastOf(ptH264)
	second, _ := t.connectPublisher()
	if !v.plays(ptH264, connectTimeout) {
		t.strictErrorf("expected the returning publisher to be played in the same session, got no media")
		return
	}
	t.wantContinued(v, before)
	t.Delete(second.Session)
	if t.Strict() && t.suite.roomPerCheck { // with a single room this would take too long
		// The publisher stays away, so the session should end after a minute.
		if v.receivesCloseNotify(50 * time.Second) {
			t.Errorf("expected the viewer's session to last a minute, but it ended within 50 s")
		} else if !v.receivesCloseNotify(25 * time.Second) {
			t.Errorf("expected close_notify after a minute without a publisher, got none in 75 s")
		}
	}
}

// wantContinued checks that the packets after before continue its stream: the same
// SSRC, the following sequence numbers, a keyframe first and no timestamp jump.
func (t *T) wantContinued(v *Agent, before receivedRTP) {
	var after []receivedRTP
	for _, p := range v.packets(ptH264) {
		if p.at.After(before.at) {
			after = append(after, p)
		}
	}
	if len(after) == 0 {
		t.Errorf("expected media to continue, got none")
		return
	}
	next := after[0]
	if next.SSRC != before.SSRC {
		t.Errorf("expected the SSRC to stay %d, got %d", before.SSRC, next.SSRC)
	}
	if step := next.SequenceNumber - before.SequenceNumber; step == 0 || step > 100 {
		t.Errorf("expected the sequence numbers to continue from %d, got %d", before.SequenceNumber, next.SequenceNumber)
	}
	elapsed := next.at.Sub(before.at).Seconds()
	advanced := float64(int32(next.Timestamp-before.Timestamp)) / 90000
	if advanced < 0 || advanced > elapsed+2 {
		t.Errorf("expected the timestamps to advance by about %.1f s, got %.1f s", elapsed, advanced)
	}
	t.wantKeyframeFirst(after)
}

func checkActiveEvents(t *T) {
	first, _ := t.connectPublisher()
	v := t.connectViewer()
	at := t.subscribe(t.eventsOf(v.Session), `["active","inactive"]`)
	s, _ := t.mustOpenStream(at)
	e, ok := s.next(eventTimeout, "active")
	if !ok {
		t.Fatalf("expected active, since a publisher is live, got none within %v", eventTimeout)
	}
	if strings.TrimSpace(e.Data) != "{}" {
		t.Errorf("expected {} as the data of active, got %q", e.Data)
	}
	t.Delete(first.Session)
	if _, ok := s.next(eventTimeout, "inactive"); !ok {
		t.Fatalf("expected inactive when the publisher has left, got none within %v", eventTimeout)
	}
	t.connectPublisher()
	if _, ok := s.next(eventTimeout, "active"); !ok {
		t.Errorf("expected active at the publisher's return, got none within %v", eventTimeout)
	}
}
