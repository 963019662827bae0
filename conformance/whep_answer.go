package conformance

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"
)

// whepAnswerChecks returns the checks of the SDP answer to a viewer.
func whepAnswerChecks() []Check {
	row := func(n int, section string, level Level, what string, run func(*T)) Check {
		return Check{ID: fmt.Sprintf("WHEP-ANS-%02d", n), Section: section, Level: level, What: what, Stage: Live, Run: run}
	}
	exclusive := func(c Check) Check {
		c.Stage = Alone
		return c
	}
	return []Check{
		row(1, "WHEP 4.3.6", Must, "every accepted section of the answer is sendonly, even for a sendrecv offer", checkPlayDirection),
		row(2, "WHEP 4.6", Must, "every sending section has an msid, and all belong to one media stream",
			eachPlayAnswer(func(t *T, _, a *description) []string {
				if len(a.sending()) == 0 {
					t.Skipf("WHEP-ANS-01 failed: no section is sending")
				}
				return streamFaults(a)
			})),
		row(3, "WHEP 4.6", MustNot, "the server never sends two tracks of the same kind", checkOneOfAKind),
		row(4, "WHEP 4.6", Must, "the answer bundles all sections and multiplexes RTP and RTCP",
			eachPlayAnswer(bundledFaults)),
		row(5, "WHEP 4.5.2", Must, "the answer contains the server's candidates and credentials",
			eachPlayAnswer(func(_ *T, _, a *description) []string {
				return slices.Concat(candidateFaults(a), credentialFaults(a), fingerprintFaults(a))
			})),
		row(6, "WHEP 4.6", Must, "a lite server declares ice-lite, and the server responds at its candidates",
			func(t *T) { t.wantLiteDeclared(t.openViewer(playOffer())) }),
		row(7, "RFC 8842 5.3", Must, "the answer's DTLS role complements the offer's, and setup:active is accepted", checkPlaySetups),
		row(8, "Sluice", Choice, "candidates are ordered for simple clients, use component 1 and end with end-of-candidates, in at most 8 KiB",
			func(t *T) {
				a := parseSDP(t.openViewer(browserOffer("recvonly")).Answer)
				for _, faults := range [][]string{candidateOrderFaults(a), componentFaults(a), sizeFaults(a), endFaults(a), optionFaults(a)} {
					if len(faults) > 0 {
						t.strictErrorf("%s", strings.Join(faults, "; "))
					}
				}
			}),
		exclusive(row(9, "Sluice", Choice, "a kind that is not published yet is still accepted, so that a track can start later", checkLateTrack)),
		row(10, "Sluice", Choice, "the published codec comes first; without a publisher all common codecs are kept", checkCodecsKept),
		exclusive(row(11, "RFC 6184 8.1", Choice, "the answer selects an offered H264 profile that can decode the actual stream", checkTrueProfile)),
		row(12, "RFC 9429 5.3.1", Must, "payload types, RTX, feedback and header extensions of the answer were offered",
			eachPlayAnswer(func(_ *T, o, a *description) []string {
				return slices.Concat(sectionFaults(o, a), payloadFaults(o, a), subsetFaults(o, a))
			})),
		row(13, "RFC 8830 2, RFC 5576 6.1", Must, "SSRC lines share one CNAME and agree with the msid", checkSourceLines),
		row(14, "Sluice", Choice, "the answer has no simulcast, only one stream per section",
			eachPlayAnswer(func(_ *T, _, a *description) []string { return simulcastFaults(a) })),
	}
}

// eachPlayAnswer returns a check that validates the answers to several forms of viewer
// offer. Only the plainest form must be accepted.
func eachPlayAnswer(validate func(t *T, offer, answer *description) []string) func(*T) {
	return func(t *T) {
		s := t.openViewer(playOffer())
		t.wantSections(parseSDP(s.Answer))
		t.reportFaults(validate(t, parseSDP(s.Offer), parseSDP(s.Answer)))
		for _, offer := range []string{browserOffer("recvonly"), bundleOnly(browserOffer("recvonly"))} {
			if r := t.postOffer(t.Room.WHEP, offer); r.Status == http.StatusCreated {
				t.reportFaults(validate(t, parseSDP(offer), parseSDP(r.Body)))
			}
		}
	}
}

func checkPlayDirection(t *T) {
	for _, offered := range []string{"recvonly", "sendrecv"} {
		s := t.openViewer(Offer(opusSection(offered), h264Section(offered)))
		t.wantSections(parseSDP(s.Answer))
		for _, f := range directionFaults(parseSDP(s.Answer), "sendonly") {
			t.Errorf("offered %s: %s", offered, f)
		}
	}
}

// sending returns the audio and video sections that send media.
func (d *description) sending() []*section {
	var list []*section
	for i := range d.sections {
		s := &d.sections[i]
		if s.rejected() || s.kind != "audio" && s.kind != "video" {
			continue
		}
		if direction := d.directions(s); slices.Contains(direction, "sendonly") || slices.Contains(direction, "sendrecv") {
			list = append(list, s)
		}
	}
	return list
}

// streamFaults checks that every sending section has an msid and that all use the same
// media stream.
func streamFaults(answer *description) []string {
	var faults []string
	stream := ""
	for _, s := range answer.sending() {
		list := s.values("msid")
		if len(list) != 1 {
			faults = append(faults, fmt.Sprintf("section with mid %q: expected one msid, got %d", s.mid(), len(list)))
			continue
		}
		id, _, _ := strings.Cut(list[0], " ")
		switch {
		case id == "" || id == "-":
			faults = append(faults, fmt.Sprintf("section with mid %q: expected a media stream, got msid %q", s.mid(), list[0]))
		case stream != "" && id != stream:
			faults = append(faults, fmt.Sprintf("expected one media stream, got %q and %q", stream, id))
		}
		stream = id
	}
	return faults
}

// bundledFaults checks BUNDLE and RTCP multiplexing. Three RFCs disagree about
// rtcp-mux-only in answers, so only a strict check requires it.
func bundledFaults(t *T, offer, answer *description) []string {
	faults := slices.Concat(bundleFaults(offer, answer), muxFaults(answer, t.Strict()))
	if t.Strict() {
		faults = append(faults, flagFaults(answer, "rtcp-mux-only", true)...)
	}
	return faults
}

func checkOneOfAKind(t *T) {
	for _, kind := range []func(string) Media{h264Section, opusSection} {
		first, second := kind("recvonly"), kind("recvonly")
		first.MID, second.MID = "0", "1"
		r := t.postOffer(t.Room.WHEP, Offer(first, second))
		if r.Status != http.StatusCreated {
			t.Want(r, "201 or 4xx", ClientError)
			continue
		}
		if n := len(parseSDP(r.Body).sending()); n > 1 {
			t.Errorf("two sections of %s: expected one to be sent, got %d", first.Kind, n)
		}
	}
}

func checkPlaySetups(t *T) {
	for _, role := range []string{"actpass", "active", "passive"} {
		offer := Edit(playOffer(), "a=setup:actpass", "a=setup:"+role)
		r := t.postOffer(t.Room.WHEP, offer)
		if r.Status != http.StatusCreated {
			if role != "passive" || t.Strict() {
				t.Errorf("setup:%s: expected 201, got %v", role, r)
			}
			continue
		}
		t.reportFaults(setupFaults(parseSDP(offer), parseSDP(r.Body)))
	}
}

func checkLateTrack(t *T) {
	if t.Room.WHIP == "" {
		t.Skipf("cannot start a publisher: no WHIP endpoint was given")
	}
	a := t.agent([]Media{opusSection("sendonly")})
	a.post(t.Room.WHIP).connect()
	a.keepAlive(2 * time.Second)
	a.start(opusFeed())
	t.waitRoomLive()
	if n := len(parseSDP(t.openViewer(playOffer()).Answer).sending()); n != 2 {
		t.strictErrorf("expected audio and video to be accepted while only audio is published, got %d sections", n)
	}
}

// codecs returns the distinct media codecs of a section, in order.
func (s *section) codecs() []string {
	var list []string
	for _, pt := range s.formats {
		if name := s.codec(pt); isMedia(name) && !slices.Contains(list, name) {
			list = append(list, name)
		}
	}
	return list
}

// videoCodecs returns the media codecs of the first video section of an answer.
func videoCodecs(answer string) []string {
	d := parseSDP(answer)
	for i := range d.sections {
		if d.sections[i].kind == "video" {
			return d.sections[i].codecs()
		}
	}
	return nil
}

func checkCodecsKept(t *T) {
	if t.Room.WHIP == "" {
		t.Skipf("the published codec is unknown: no WHIP endpoint was given")
	}
	live := videoCodecs(t.openViewer(browserOffer("recvonly")).Answer)
	if len(live) == 0 || live[0] != "H264" {
		t.strictErrorf("expected the published codec H264 first, got %v", live)
	}
	if !t.suite.roomPerCheck {
		return
	}
	idle := t.postOffer(t.suite.target.room("i"+randomText(5)).WHEP, browserOffer("recvonly"))
	if idle.Status != http.StatusCreated {
		return // the server does not let viewers wait
	}
	for _, want := range []string{"H264", "VP8"} {
		if got := videoCodecs(idle.Body); !slices.Contains(got, want) {
			t.strictErrorf("expected all common codecs in a room without a publisher, got %v", got)
		}
	}
}

// checkTrueProfile publishes High profile although the SDP declares constrained
// baseline, as a widely used encoder does.
func checkTrueProfile(t *T) {
	if t.Room.WHIP == "" {
		t.Skipf("cannot start a publisher: no WHIP endpoint was given")
	}
	a := t.agent([]Media{opusSection("sendonly"), h264Section("sendonly")})
	a.post(t.Room.WHIP).connect()
	a.keepAlive(2 * time.Second)
	video := h264Feed()
	video.frame = frameHigh
	a.start(opusFeed(), video)
	t.waitRoomLive()
	offered := Media{Kind: "video", MID: "1", Direction: "recvonly", Formats: "102 103"}
	offered.Codecs = sdpLines("rtpmap:102 H264/90000", "rtcp-fb:102 nack pli", "fmtp:102 packetization-mode=1;profile-level-id=42e01f",
		"rtpmap:103 H264/90000", "rtcp-fb:103 nack pli", "fmtp:103 packetization-mode=1;profile-level-id=640c1f")
	var first *section
	high := t.Until(3*time.Second, func() bool { // the server must first see a keyframe
		s := t.openViewer(Offer(offered))
		d := parseSDP(s.Answer)
		t.Delete(s)
		if len(d.sections) != 1 || len(d.sections[0].formats) == 0 {
			t.Fatalf("expected one section with a codec, got %d", len(d.sections))
		}
		first = &d.sections[0]
		return first.formats[0] == "103"
	})
	if !high {
		t.strictErrorf("expected payload type 103 (High) for a High profile stream, got %s", first.formats[0])
		return
	}
	if got := first.parameters("103")["profile-level-id"]; profileH264(got) != profileH264("640c1f") {
		t.Errorf("expected payload type 103 to keep its profile in profile-level-id, got %q", got)
	}
}

func checkSourceLines(t *T) {
	a := parseSDP(t.openViewer(browserOffer("recvonly")).Answer)
	var faults, cnames []string
	lines := 0
	for _, s := range a.sending() {
		hasCNAME := map[string]bool{} // by SSRC
		for _, v := range s.values("ssrc") {
			lines++
			id, attribute, _ := strings.Cut(v, " ")
			hasCNAME[id] = hasCNAME[id] || strings.HasPrefix(attribute, "cname:")
			if name, ok := strings.CutPrefix(attribute, "cname:"); ok {
				cnames = append(cnames, name)
			}
			if msid, ok := strings.CutPrefix(attribute, "msid:"); ok && s.has("msid") && msid != s.value("msid") {
				faults = append(faults, fmt.Sprintf("expected the msid %q of the section for SSRC %s, got %q", s.value("msid"), id, msid))
			}
		}
		for id, has := range hasCNAME {
			if !has {
				faults = append(faults, fmt.Sprintf("expected a cname for SSRC %s, got none", id))
			}
		}
	}
	if lines == 0 {
		t.Skipf("the answer has no SSRC lines")
	}
	slices.Sort(cnames)
	if len(slices.Compact(cnames)) > 1 {
		faults = append(faults, fmt.Sprintf("expected one cname for all streams, got %v", cnames))
	}
	t.reportFaults(faults)
}

// simulcastFaults checks that no section has simulcast or rid attributes.
func simulcastFaults(answer *description) []string {
	var faults []string
	for i := range answer.sections {
		for _, name := range []string{"simulcast", "rid"} {
			if s := &answer.sections[i]; s.has(name) {
				faults = append(faults, fmt.Sprintf("section %d: expected no a=%s, got %q", i, name, s.value(name)))
			}
		}
	}
	return faults
}
