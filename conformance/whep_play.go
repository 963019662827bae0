package conformance

import (
	"fmt"
	"math"
	"net/http"
	"time"
)

// whepPlayChecks returns the checks of the media sent to viewers.
func whepPlayChecks() []Check {
	return []Check{
		{
			ID: "WHEP-PLAY-01", Section: "Sluice", Level: Choice, Stage: Alone,
			What: "a new viewer gets a keyframe immediately, even if the publisher rarely sends one",
			Run:  checkFirstKeyframe,
		},
		{
			ID: "WHEP-PLAY-02", Section: "Sluice", Level: Choice, Stage: Alone,
			What: "keyframe requests from viewers are merged into at most one per half second",
			Run:  checkMergedRequests,
		},
		{
			ID: "WHEP-PLAY-03", Section: "RFC 3550 5.1", Level: Choice, Stage: Alone,
			What: "sequence numbers and timestamps stay continuous when another publisher takes over",
			Run:  checkContinuity,
		},
		{
			ID: "WHEP-PLAY-04", Section: "RFC 4588 4", Level: Should, Stage: Alone,
			What: "a packet that a viewer NACKs within a second is retransmitted, on RTX if negotiated",
			Run:  checkRetransmission,
		},
		{
			ID: "WHEP-PLAY-05", Section: "RFC 3550 6.4", Level: Must, Stage: Alone,
			What: "sender reports map audio and video to the same clock",
			Run:  checkLipSync,
		},
		{
			ID: "WHEP-PLAY-07", Section: "Sluice", Level: Choice, Stage: Alone,
			What: "parameter sets accompany every keyframe, even if the publisher sent them only once",
			Run:  checkParameterSets,
		},
		{
			ID: "WHEP-LAY-06", Section: "WHEP layers", Level: Must, Stage: Alone,
			What: "a selection without a spatial or temporal layer forwards the highest",
			Run:  checkHighestByDefault,
		},
		{
			ID: "WHEP-LAY-09", Section: "Sluice", Level: Choice, Stage: Alone,
			What: "a layer switch happens at a keyframe of that layer, which the server requests from the publisher",
			Run:  checkLayerSwitch,
		},
	}
}

func checkFirstKeyframe(t *T) {
	a := t.idlePublisher()
	video := h264Feed()
	video.ignoresPLI, video.keyEvery = true, 0
	a.start(opusFeed(), video)
	t.Until(3*time.Second, func() bool { return video.framesSent() > 30 })
	v := t.connectViewer()
	joined := time.Now()
	if !t.Until(3*time.Second, func() bool { return len(v.keyframesH264()) > 0 }) {
		t.strictErrorf("expected a keyframe immediately, got none in three seconds")
		return
	}
	if took := v.keyframesH264()[0].Sub(joined); took > time.Second {
		t.strictErrorf("expected a keyframe within a second, got one after %d ms", took.Milliseconds())
	}
	t.wantKeyframeFirst(v.packets(ptH264))
}

func checkMergedRequests(t *T) {
	a := t.idlePublisher()
	video := h264Feed()
	video.ignoresPLI, video.keyEvery = true, 300
	a.start(opusFeed(), video)
	var viewers []*Agent
	for range 5 {
		v := t.connectViewer()
		if !v.plays(ptH264, connectTimeout) {
			t.Fatalf("expected media, got none")
		}
		viewers = append(viewers, v)
	}
	start, before := time.Now(), a.keyframes.Load()
	for time.Since(start) < 2*time.Second {
		for _, v := range viewers {
			v.pli(v.lastOf(ptH264).SSRC)
		}
		t.Sleep(50 * time.Millisecond)
	}
	n := a.keyframes.Load() - before
	if n == 0 {
		t.Errorf("expected the viewers' requests to reach the publisher, got none in two seconds")
	}
	if most := int64(time.Since(start)/(500*time.Millisecond)) + 2; n > most {
		t.strictErrorf("expected at most %d requests to the publisher while five viewers sent requests for two seconds, got %d", most, n)
	}
}

func checkContinuity(t *T) {
	first, _ := t.connectPublisher()
	v := t.connectViewer()
	if !v.plays(ptH264, connectTimeout) {
		t.Fatalf("expected the publisher's media to reach a viewer, got none")
	}
	before := v.lastOf(ptH264)
	first.sendCloseNotify()
	t.Sleep(500 * time.Millisecond)
	if p := v.lastOf(ptH264); p.at.After(before.at) {
		before = p
	}
	t.connectPublisher()
	if !v.plays(ptH264, connectTimeout) {
		t.strictErrorf("expected another publisher to be played in the same session, got no media")
		return
	}
	t.wantContinued(v, before)
}

// checkRetransmission sends a NACK for received packets that are up to 0.9 s old and
// expects them again.
func checkRetransmission(t *T) {
	t.connectPublisher()
	v := t.connectViewer()
	if !v.negotiated("nack") {
		t.Skipf("the server does not negotiate NACK")
	}
	if !t.Until(connectTimeout, func() bool { return v.count(ptH264, time.Time{}) > 40 }) {
		t.Fatalf("expected media, got too little")
	}
	t.Sleep(200 * time.Millisecond)
	list := v.packets(ptH264)
	newest := list[len(list)-1]
	var lost []uint16
	for _, p := range list {
		if age := newest.at.Sub(p.at); age < 900*time.Millisecond && len(lost) < 8 && p.SequenceNumber%5 == 0 {
			lost = append(lost, p.SequenceNumber)
		}
	}
	if len(lost) == 0 {
		t.Fatalf("expected packets from the last 0.9 s, got none")
	}
	rtx := hasLine(v.Session.Answer, fmt.Sprintf("a=fmtp:%d apt=%d", ptRTX, ptH264))
	nackTime := time.Now()
	v.nack(newest.SSRC, lost...)
	retransmitted := func() map[uint16]bool {
		got := map[uint16]bool{}
		for _, p := range v.packets(-1) {
			switch {
			case p.at.Before(nackTime):
			case int(p.PayloadType) == ptRTX && len(p.Payload) > 2:
				got[uint16(p.Payload[0])<<8|uint16(p.Payload[1])] = true
			case int(p.PayloadType) == ptH264 && !rtx:
				got[p.SequenceNumber] = true
			}
		}
		return got
	}
	if !t.Until(2*time.Second, func() bool {
		got := retransmitted()
		for _, seq := range lost {
			if !got[seq] {
				return false
			}
		}
		return true
	}) {
		t.Errorf("expected the %d NACKed packets from the last 0.9 s to be retransmitted (RTX negotiated: %v), got %d", len(lost), rtx, len(retransmitted()))
	}
}

// checkLipSync compares the delay of audio and video, each measured from the capture
// time in the sender reports to the arrival time.
func checkLipSync(t *T) {
	t.connectPublisher()
	v := t.connectViewer()
	byType := map[int]float64{}
	for name, pt := range map[string]int{"audio": ptOpus, "video": ptH264} {
		if !t.Until(8*time.Second, func() bool { return v.reportFor(pt) != nil }) {
			t.Errorf("expected sender reports for %s, got none in eight seconds", name)
		}
	}
	t.Sleep(time.Second)
	for pt, clock := range map[int]float64{ptOpus: 48000, ptH264: 90000} {
		sr := v.reportFor(pt)
		if sr == nil {
			return
		}
		least := math.Inf(1)
		for _, p := range v.packets(pt) {
			captured := ntpSeconds(sr.NTPTime) + float64(int32(p.Timestamp-sr.RTPTime))/clock
			least = min(least, ntpSeconds(ntpTime(p.at))-captured)
		}
		byType[pt] = least
	}
	if apart := math.Abs(byType[ptOpus] - byType[ptH264]); apart > 0.045 {
		t.Errorf("expected audio and video within 45 ms of each other, got %.0f ms by their sender reports", apart*1000)
	}
}

func ntpSeconds(ntp uint64) float64 { return float64(ntp>>32) + float64(ntp&0xffffffff)/(1<<32) }

func checkParameterSets(t *T) {
	a := t.idlePublisher()
	video := h264Feed()
	video.ignoresPLI, video.keyEvery = true, 20
	full := video.frame
	video.frame = func(n int, key bool) []byte {
		if key && n > 0 {
			return annexB(append([]byte{0x65, 0x88, 0x84}, noise(n, 3000)...))
		}
		return full(n, key)
	}
	a.start(opusFeed(), video)
	t.Until(3*time.Second, func() bool { return video.framesSent() > 5 })
	v := t.connectViewer()
	if !t.Until(5*time.Second, func() bool { return len(v.keyframeNALTypes()) >= 3 }) {
		t.Fatalf("expected a keyframe every 0.7 s, got %d in five seconds", len(v.keyframeNALTypes()))
	}
	for _, p := range v.keyframeNALTypes()[:3] {
		if !p[7] || !p[8] {
			t.strictErrorf("expected SPS and PPS with every IDR, got one with SPS: %v, PPS: %v", p[7], p[8])
			return
		}
	}
}

func checkHighestByDefault(t *T) {
	a := t.agent([]Media{opusSection("sendonly"), vp9Section("sendonly")})
	resp := t.postOffer(t.Room.WHIP, a.Offer)
	if resp.Status == http.StatusBadRequest || resp.Status == http.StatusUnprocessableEntity {
		t.Skipf("the server does not support VP9: %v", resp)
	}
	a.adopt(t.sessionOf(resp, a.Offer))
	a.connect()
	a.start(opusFeed(), svcFeed())
	v := t.viewVP9(func(a *Agent) { a.optional = true })
	links := v.Session.Created.linksOf(relLayer)
	if len(links) == 0 {
		t.Skipf("the server does not offer layer selection")
	}
	t.wantSelected(&links[0], `{"mediaId":"1"}`)
	for _, choice := range []string{`{"mediaId":"1"}`, `{"mediaId":"1","temporalLayerId":0}`, `{"mediaId":"1","maxHeight":2160}`} {
		if r := t.selectLayer(&links[0], choice); r.Status != http.StatusOK {
			continue // the server does not support this selection
		}
		from := time.Now()
		if !t.Until(5*time.Second, func() bool {
			for _, p := range v.packets(ptVP9) {
				if p.at.After(from) && spatialOf(p.Payload) == 1 {
					return true
				}
			}
			return false
		}) {
			t.Errorf("expected the upper spatial layer after %s, got none", choice)
		}
	}
}

// immediateSwitch is far below the keyframe interval in checkLayerSwitch and above the
// duration of a switch that waits for nothing.
const immediateSwitch = time.Second

func checkLayerSwitch(t *T) {
	widths := map[string]int{"q": 320, "h": 640, "f": 1280}
	a, feeds := t.simulcast([]string{"q", "h", "f"}, widths)
	for _, f := range feeds {
		f.setKeyframeInterval(90)
	}
	v := t.viewVP8(func(a *Agent) { a.optional = true })
	links := v.Session.Created.linksOf(relLayer)
	if len(links) == 0 {
		t.Skipf("the server does not offer layer selection")
	}
	if !t.Until(connectTimeout, func() bool { return v.width(time.Time{}) > 0 }) {
		t.Fatalf("expected a layer to be played, got none")
	}
	for _, rid := range []string{"q", "f", "h", "q"} {
		if v.width(time.Time{}) == widths[rid] {
			continue // already on this layer
		}
		requests := a.keyframes.Load()
		from := time.Now()
		t.wantSelected(&links[0], fmt.Sprintf(`{"mediaId":"1","rid":%q}`, rid))
		if !t.Until(7*time.Second, func() bool { return v.width(from) == widths[rid] }) {
			t.Errorf("expected the layer of %d pixels within two intervals of 3 s, got width %d", widths[rid], v.width(from))
			continue
		}
		// A keyframe that has just arrived needs no request, which shows as an
		// immediate switch.
		if took := time.Since(from); a.keyframes.Load() == requests && took > immediateSwitch {
			t.strictErrorf("expected a keyframe request for the layer, got none and a switch after %d ms", took.Milliseconds())
		}
	}
	if missing, all := v.missing(ptVP8, 200*time.Millisecond); missing > 0 {
		t.strictErrorf("expected no sequence gaps across the switches, got %d of %d missing", missing, all)
	}
}
