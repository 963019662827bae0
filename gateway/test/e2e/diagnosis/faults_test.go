//go:build e2e

package diagnosis_test

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pion/dtls/v3"
	"github.com/pion/rtcp"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// maxDetectionDelay is the time within which a detectable fault must be diagnosed.
// TestListedFaults enforces it.
const maxDetectionDelay = 5 * time.Second

// fault describes a session fault and its expected diagnosis.
type fault struct {
	name string
	role session.Role
	want diagnosis.Cause
	// state is the expected state of the session.
	state string
	// inject causes the fault in the given room and returns the affected peer.
	inject func(t *testing.T, r *loggedNode, room string) *peer
}

// series returns the metric series that counts the fault.
func (f *fault) series() string {
	name := "sluice_session_causes"
	if f.state == "ended" {
		name = "sluice_session_end_total"
	}
	return fmt.Sprintf("%s{cause=%q,role=%q}", name, f.want, f.role)
}

// faultResult records how a fault was diagnosed.
type faultResult struct {
	health fixture.SessionStatus
	took   time.Duration // from the injection to the cause
	shown  []string      // other causes reported earlier
	metric float64       // value of the fault's series at diagnosis
}

const publisherRole, viewerRole = session.RolePublisher, session.RoleViewer

func badPublisher(o peerOptions) func(*testing.T, *loggedNode, string) *peer {
	return func(t *testing.T, r *loggedNode, room string) *peer {
		t.Helper()
		return r.publisher(t, room, o)
	}
}

func badViewer(o peerOptions) func(*testing.T, *loggedNode, string) *peer {
	return func(t *testing.T, r *loggedNode, room string) *peer {
		t.Helper()
		createWaitingRoom(t, r, room)
		return r.viewer(t, room, o)
	}
}

func createWaitingRoom(t *testing.T, r *loggedNode, room string) {
	t.Helper()
	if _, err := r.Rooms().Create(room, sfu.Settings{Wait: true}); err != nil {
		t.Fatal(err)
	}
}

// startPublisher returns a connected publisher once its room is live.
func startPublisher(ctx context.Context, t *testing.T, r *loggedNode, room string, video, audio func(int) []byte) *peer {
	t.Helper()
	p := r.publisher(t, room, peerOptions{}).waitConnected(t)
	p.startSending(t, ctx, video, audio)
	testwait.Eventually(t, "the room is live", func() bool {
		info, err := r.Rooms().Info(room)
		return err == nil && info.Live
	})
	return p
}

// startViewer starts a publisher of the given video and returns a connected viewer.
func startViewer(t *testing.T, r *loggedNode, room string, video func(int) []byte) *peer {
	t.Helper()
	createWaitingRoom(t, r, room)
	startPublisher(t.Context(), t, r, room, video, opusFrame)
	return r.viewer(t, room, peerOptions{}).waitConnected(t)
}

// viewUndecodable returns a viewer that offers Baseline but receives High, and requests
// keyframes as a browser does when its decoder fails.
func viewUndecodable(t *testing.T, r *loggedNode, room string) *peer {
	t.Helper()
	return failToDecode(t, startViewer(t, r, room, loopClip(t, "high.h264")))
}

// viewDamaged is like viewUndecodable with a profile that the viewer offers.
func viewDamaged(t *testing.T, r *loggedNode, room string) *peer {
	t.Helper()
	return failToDecode(t, startViewer(t, r, room, loopClip(t, "gop300.h264")))
}

func failToDecode(t *testing.T, v *peer) *peer {
	t.Helper()
	var requesting sync.WaitGroup
	t.Cleanup(requesting.Wait)
	requesting.Go(func() {
		tick := time.NewTicker(200 * time.Millisecond)
		defer tick.Stop()
		for ; t.Context().Err() == nil; <-tick.C {
			for _, receiver := range v.pc.GetReceivers() {
				if track := receiver.Track(); track != nil && track.Kind() == webrtc.RTPCodecTypeVideo {
					_ = v.pc.WriteRTCP([]rtcp.Packet{&rtcp.PictureLossIndication{MediaSSRC: uint32(track.SSRC())}}) // the next request follows shortly
				}
			}
		}
	})
	return v
}

// keyless returns a clip without keyframes, apart from the initial one if first is set.
func keyless(t *testing.T, first bool) func(int) []byte {
	t.Helper()
	frame := loopClip(t, "gop300.h264")
	return func(n int) []byte {
		if n == 0 && first {
			return frame(0)
		}
		return frame(1 + n%299)
	}
}

// ongoingFaults returns the faults that a session survives. It reports the cause while
// they last.
func ongoingFaults() []fault {
	return []fault{
		{"publisher never connects", publisherRole, diagnosis.CauseNoICE, "connecting", badPublisher(peerOptions{ignoreAnswer: true})},
		{"publisher's checks are lost", publisherRole, diagnosis.CauseNoICE, "connecting", badPublisher(peerOptions{lose: loseSTUN})},
		{"viewer's checks are lost", viewerRole, diagnosis.CauseNoICE, "connecting", badViewer(peerOptions{lose: loseSTUN})},
		{"publisher's checks have another password", publisherRole, diagnosis.CauseICERefused, "connecting", badPublisher(peerOptions{answer: otherPassword})},
		{"viewer's checks have another password", viewerRole, diagnosis.CauseICERefused, "connecting", badViewer(peerOptions{answer: otherPassword})},
		{"publisher's DTLS is lost", publisherRole, diagnosis.CauseDTLSTimeout, "connecting", badPublisher(peerOptions{lose: loseDTLS})},
		{"viewer's DTLS is lost", viewerRole, diagnosis.CauseDTLSTimeout, "connecting", badViewer(peerOptions{lose: loseDTLS})},
		{"no RTP", publisherRole, diagnosis.CauseNoRTP, "silent", func(t *testing.T, r *loggedNode, room string) *peer {
			t.Helper()
			return r.publisher(t, room, peerOptions{}).waitConnected(t)
		}},
		{"SRTP is lost", publisherRole, diagnosis.CauseNoRTP, "silent", func(t *testing.T, r *loggedNode, room string) *peer {
			t.Helper()
			p := r.publisher(t, room, peerOptions{lose: loseMedia}).waitConnected(t)
			p.startSending(t, t.Context(), loopClip(t, "gop300.h264"), opusFrame)
			return p
		}},
		{"audio without video", publisherRole, diagnosis.CauseNoVideo, "live", func(t *testing.T, r *loggedNode, room string) *peer {
			t.Helper()
			return startPublisher(t.Context(), t, r, room, nil, opusFrame)
		}},
		{"the encoder hangs", publisherRole, diagnosis.CauseSilent, "silent", stalledPublisher(publisherRole)},
		{"the encoder hangs, seen by a viewer", viewerRole, diagnosis.CauseSilent, "silent", stalledPublisher(viewerRole)},
		{"unknown payload type", publisherRole, diagnosis.CauseUnknownPackets, "silent", func(t *testing.T, r *loggedNode, room string) *peer {
			t.Helper()
			o := peerOptions{codecs: []string{"H264"}, offer: renumber("102", "97"), answer: renumber("97", "102")}
			p := r.publisher(t, room, o).waitConnected(t)
			p.startSending(t, t.Context(), loopClip(t, "gop300.h264"), nil)
			return p
		}},
		{"H264 with B-frames", publisherRole, diagnosis.CauseBFrames, "live", func(t *testing.T, r *loggedNode, room string) *peer {
			t.Helper()
			return startPublisher(t.Context(), t, r, room, loopClip(t, "bframes.h264"), opusFrame)
		}},
		{"H264 with a pyramid of B-frames", publisherRole, diagnosis.CauseBFrames, "live", func(t *testing.T, r *loggedNode, room string) *peer {
			t.Helper()
			return startPublisher(t.Context(), t, r, room, loopClip(t, "bpyramid.h264"), nil)
		}},
		{"H264 with B-frames, seen by a viewer", viewerRole, diagnosis.CauseBFrames, "live", func(t *testing.T, r *loggedNode, room string) *peer {
			t.Helper()
			return startViewer(t, r, room, loopClip(t, "bframes.h264"))
		}},
		{"the viewer cannot decode the profile", viewerRole, diagnosis.CauseProfile, "live", viewUndecodable},
		{"the viewer cannot decode the frames", viewerRole, diagnosis.CauseDecodeFailed, "live", viewDamaged},
		{"no keyframe at all", publisherRole, diagnosis.CauseNoKeyframe, "live", func(t *testing.T, r *loggedNode, room string) *peer {
			t.Helper()
			return startPublisher(t.Context(), t, r, room, keyless(t, false), opusFrame)
		}},
		{"no publisher", viewerRole, diagnosis.CauseNotLive, "silent", badViewer(peerOptions{})},
		{"the publisher leaves", viewerRole, diagnosis.CauseNotLive, "silent", func(t *testing.T, r *loggedNode, room string) *peer {
			t.Helper()
			createWaitingRoom(t, r, room)
			p := startPublisher(t.Context(), t, r, room, loopClip(t, "gop300.h264"), opusFrame)
			v := r.viewer(t, room, peerOptions{}).waitConnected(t)
			r.deleteSession(t, p)
			return v
		}},
		{"codec refused", viewerRole, diagnosis.CauseCodecRefused, "live", func(t *testing.T, r *loggedNode, room string) *peer {
			t.Helper()
			createWaitingRoom(t, r, room)
			v := r.viewer(t, room, peerOptions{codecs: []string{"VP8", "opus"}}).waitConnected(t)
			startPublisher(t.Context(), t, r, room, loopClip(t, "gop300.h264"), opusFrame)
			return v
		}},
	}
}

// stalledPublisher returns an injector that stops a publisher's media. It yields the
// publisher or a viewer, according to role.
func stalledPublisher(role session.Role) func(*testing.T, *loggedNode, string) *peer {
	return func(t *testing.T, r *loggedNode, room string) *peer {
		t.Helper()
		createWaitingRoom(t, r, room)
		ctx, stop := context.WithCancel(t.Context())
		p := startPublisher(ctx, t, r, room, loopClip(t, "gop300.h264"), opusFrame)
		affected := p
		if role == viewerRole {
			affected = r.viewer(t, room, peerOptions{}).waitConnected(t)
		}
		stop()
		return affected
	}
}

// deleteSession sends DELETE to the peer's session URL.
func (r *loggedNode) deleteSession(t *testing.T, p *peer) {
	t.Helper()
	if a, err := r.request(t, http.MethodDelete, p.location, "", ""); err != nil || a.StatusCode != http.StatusOK {
		t.Fatalf("DELETE: got %d (%v)", a.StatusCode, err)
	}
}

// fatalFaults returns the faults that end a session.
func fatalFaults() []fault {
	foreign := []dtls.SRTPProtectionProfile{dtls.SRTP_AES128_CM_HMAC_SHA1_32}
	return []fault{
		{"publisher with another fingerprint", publisherRole, diagnosis.CauseFingerprint, "ended", badPublisher(peerOptions{offer: otherFingerprint})},
		{"viewer with another fingerprint", viewerRole, diagnosis.CauseFingerprint, "ended", badViewer(peerOptions{offer: otherFingerprint})},
		{"publisher without an SRTP profile in common", publisherRole, diagnosis.CauseNoProfile, "ended", badPublisher(peerOptions{profiles: foreign})},
		{"viewer without an SRTP profile in common", viewerRole, diagnosis.CauseNoProfile, "ended", badViewer(peerOptions{profiles: foreign})},
		{"closed by the publisher", publisherRole, diagnosis.CausePeerClosed, "ended", func(t *testing.T, r *loggedNode, room string) *peer {
			t.Helper()
			return closePeer(t, startPublisher(t.Context(), t, r, room, loopClip(t, "gop300.h264"), opusFrame))
		}},
		{"closed by the viewer", viewerRole, diagnosis.CausePeerClosed, "ended", func(t *testing.T, r *loggedNode, room string) *peer {
			t.Helper()
			return closePeer(t, startViewer(t, r, room, loopClip(t, "gop300.h264")))
		}},
		{"deleted", publisherRole, diagnosis.CauseDeleted, "ended", func(t *testing.T, r *loggedNode, room string) *peer {
			t.Helper()
			p := startPublisher(t.Context(), t, r, room, loopClip(t, "gop300.h264"), opusFrame)
			r.deleteSession(t, p)
			return p
		}},
		{"replaced", publisherRole, diagnosis.CauseReplaced, "ended", func(t *testing.T, r *loggedNode, room string) *peer {
			t.Helper()
			if _, err := r.Rooms().Create(room, sfu.Settings{Replace: true}); err != nil {
				t.Fatal(err)
			}
			p := startPublisher(t.Context(), t, r, room, loopClip(t, "gop300.h264"), opusFrame)
			startPublisher(t.Context(), t, r, room, loopClip(t, "gop300.h264"), opusFrame)
			return p
		}},
		{"kicked", viewerRole, diagnosis.CauseKicked, "ended", func(t *testing.T, r *loggedNode, room string) *peer {
			t.Helper()
			v := startViewer(t, r, room, loopClip(t, "gop300.h264"))
			h, _ := r.status(t, v)
			a, err := r.request(t, http.MethodDelete, r.LocalURL()+"/v1/rooms/"+room+"/sessions/"+h.ID, "", "")
			if err != nil || a.StatusCode != http.StatusNoContent {
				t.Fatalf("kick: got %d (%v)", a.StatusCode, err)
			}
			return v
		}},
		{"the room is deleted", publisherRole, diagnosis.CauseRoomEnded, "ended", func(t *testing.T, r *loggedNode, room string) *peer {
			t.Helper()
			createWaitingRoom(t, r, room)
			p := startPublisher(t.Context(), t, r, room, loopClip(t, "gop300.h264"), opusFrame)
			if err := r.Rooms().Delete(room); err != nil {
				t.Fatal(err)
			}
			return p
		}},
	}
}

func closePeer(t *testing.T, p *peer) *peer {
	t.Helper()
	if err := p.pc.GracefulClose(); err != nil {
		t.Fatal(err)
	}
	return p
}

// TestFaults checks that the cause of each fault appears in the session's status with
// advice, in the log and as a metric label. TestListedFaults checks accuracy and delay
// over many more faults.
func TestFaults(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		r := newLoggedNode(t)
		faults := append(ongoingFaults(), fatalFaults()...)
		// Inject all faults at once, because most only wait.
		found := make([]faultResult, len(faults))
		var watching sync.WaitGroup
		t.Cleanup(watching.Wait)
		for i, f := range faults {
			p := f.inject(t, r, fmt.Sprintf("fault%d", i))
			watching.Go(func() { found[i] = r.waitForCause(t, p, f) })
		}
		watching.Wait()
		for i, f := range faults {
			r.checkDiagnosis(t, f, found[i])
		}
	})
}

// checkDiagnosis checks what the node has reported about a fault.
func (r *loggedNode) checkDiagnosis(t *testing.T, f fault, found faultResult) {
	t.Helper()
	h := found.health
	if h.Cause == nil || *h.Cause != string(f.want) {
		t.Errorf("%s: %s was not reported: the session is %s and has reported %q", f.name, f.want, h.State, found.shown)
		return
	}
	t.Logf("%s: %s after %v", f.name, f.want, found.took.Round(100*time.Millisecond))
	for _, other := range found.shown {
		t.Errorf("%s: got the wrong cause %s earlier", f.name, other)
	}
	if h.State != f.state || h.Role != string(f.role) {
		t.Errorf("%s: got a %s that is %s, want a %s that is %s", f.name, h.Role, h.State, f.role, f.state)
	}
	if h.Advice == nil || h.Advice.Title == "" || h.Advice.Next == "" || h.Advice.Type != "/problems/"+string(f.want) {
		t.Errorf("%s: got the advice %+v", f.name, h.Advice)
	}
	if found.metric < 1 {
		t.Errorf("%s: %s is %v, want 1 or more", f.name, f.series(), found.metric)
	}
	testwait.Eventually(t, f.name+": the log names session and cause", func() bool { return r.log.HasLine("session="+h.ID, "cause="+string(f.want)) })
}

// waitForCause polls the session's status until it reports the fault's cause or the
// time is up.
func (r *loggedNode) waitForCause(t *testing.T, p *peer, f fault) (found faultResult) {
	t.Helper()
	startTime := time.Now()
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for time.Since(startTime) < 6*maxDetectionDelay {
		found.health, _ = r.status(t, p)
		found.took = time.Since(startTime)
		if c := found.health.Cause; c != nil && *c == string(f.want) {
			found.metric = r.metric(t, f.series())
			return found
		} else if c != nil && !slices.Contains(found.shown, *c) {
			found.shown = append(found.shown, *c)
		}
		<-tick.C
	}
	return found
}

// TestFaultDrained checks that a stopping node ends its sessions with the cause drained
// and logs it.
func TestFaultDrained(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		r := newLoggedNode(t)
		p := startPublisher(t.Context(), t, r, "demo", loopClip(t, "gop300.h264"), opusFrame)
		var h fixture.SessionStatus
		testwait.Eventually(t, "the session is live", func() bool { h, _ = r.status(t, p); return h.State == "live" })
		if h.Cause != nil {
			t.Fatalf("got the cause %s before the stop", *h.Cause)
		}
		if err := r.Stop(); err != nil {
			t.Fatal(err)
		}
		if !r.log.HasLine("session ended", "session="+h.ID, "cause=drained") {
			t.Error("the log does not say that the session was drained")
		}
		for _, s := range r.Sessions().ListEnded() {
			if s.Cause != diagnosis.CauseDrained {
				t.Errorf("got %s, want drained", s.Cause)
			}
		}
		if n := r.Sessions().Stats().Ended[publisherRole][diagnosis.CauseDrained]; n != 1 {
			t.Errorf("%d sessions were drained, want 1", n)
		}
	})
}

// TestRefusals checks that the cause of a refused offer appears in the response, in the
// log and as a metric label.
func TestRefusals(t *testing.T) {
	t.Parallel()
	r := newLoggedNode(t, fixture.WithTokens(t), func(c *gateway.Config) { c.MaxPublications = 1 })
	open := newLoggedNode(t, func(c *gateway.Config) { c.MaxPublications = 1 })
	startPublisher(t.Context(), t, open, "demo", loopClip(t, "gop300.h264"), opusFrame)
	offers := newPeer(t, peerOptions{})
	offers.addTracks(t, peerOptions{})
	sdp := offers.offer(t)
	exotic := strings.NewReplacer("H264/", "H263/", "opus/", "speex/").Replace(sdp)
	for _, tt := range []struct {
		name        string
		loggedNode  *loggedNode
		path, token string
		offer       string
		status      int
		want        string
		role        session.Role
	}{
		{"token wrong", r, "/whip/demo", "wrong-token", sdp, 401, "invalid-token", publisherRole},
		{"token missing", r, "/whip/demo", "", sdp, 401, "unauthorized", publisherRole},
		{"token of another grant", r, "/whip/demo", "watch-key-1", sdp, 403, "insufficient-scope", publisherRole},
		{"token wrong, viewer", r, "/whep/demo", "wrong-token", sdp, 401, "invalid-token", viewerRole},
		{"codec refused", open, "/whip/other", "", exotic, 422, "sdp-no-common-codec", publisherRole},
		{"publication busy", open, "/whip/demo", "", sdp, 409, "publication-busy", publisherRole},
		{"room full", open, "/whip/demo/second", "", sdp, 503, "room-full", publisherRole},
		{"not live", open, "/whep/empty", "", sdp, 409, "not-live", viewerRole},
	} {
		t.Run(tt.name, func(t *testing.T) {
			offer := tt.offer
			if tt.role == viewerRole {
				offer = strings.ReplaceAll(offer, "a=sendrecv", "a=recvonly")
			}
			a, err := tt.loggedNode.request(t, http.MethodPost, tt.loggedNode.LocalURL()+tt.path, tt.token, offer)
			if err != nil || a.StatusCode != tt.status || !strings.Contains(a.Body, `"/problems/`+tt.want+`"`) {
				t.Errorf("got %d %s (%v), want %d %s", a.StatusCode, a.Body, err, tt.status, tt.want)
			}
			series := fmt.Sprintf("sluice_session_refused_total{cause=%q,role=%q}", tt.want, tt.role)
			if got := tt.loggedNode.metric(t, series); got < 1 {
				t.Errorf("%s is %v, want 1 or more", series, got)
			}
			// not-live is not logged, because waiting viewers would fill the log.
			if logged := tt.loggedNode.log.HasLine("session refused", "problem="+tt.want); logged != (tt.want != "not-live") {
				t.Errorf("refusal logged: got %t, want the opposite", logged)
			}
		})
	}
}
