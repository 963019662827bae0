package doctor

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pion/logging"
	"github.com/pion/webrtc/v4"
	"github.com/pion/webrtc/v4/pkg/media"

	"github.com/sluicemedia/sluice/whep"
	"github.com/sluicemedia/sluice/whip"
)

const (
	// mediaTimeout limits the media round trip. It allows for TURN over TLS on a bad
	// link.
	mediaTimeout  = 15 * time.Second
	frameDuration = 20 * time.Millisecond
)

// silenceFrame is a silent Opus frame (RFC 6716 section 3.1: fullband, 20 ms).
var silenceFrame = []byte{0xf8, 0xff, 0xfe}

// newPeer returns a peer connection that uses UDP, TCP and relays, as browsers do.
func newPeer() (*webrtc.PeerConnection, error) {
	set := webrtc.SettingEngine{}
	set.SetIncludeLoopbackCandidate(true)
	set.SetNetworkTypes([]webrtc.NetworkType{webrtc.NetworkTypeUDP4, webrtc.NetworkTypeUDP6, webrtc.NetworkTypeTCP4, webrtc.NetworkTypeTCP6})
	quiet := logging.NewDefaultLoggerFactory()
	quiet.DefaultLogLevel = logging.LogLevelDisabled
	set.LoggerFactory = quiet
	engine := &webrtc.MediaEngine{}
	if err := engine.RegisterDefaultCodecs(); err != nil {
		return nil, err
	}
	return webrtc.NewAPI(webrtc.WithSettingEngine(set), webrtc.WithMediaEngine(engine)).NewPeerConnection(webrtc.Configuration{})
}

// addSilence adds an audio track to send. Every server accepts audio without video.
func addSilence(pc *webrtc.PeerConnection) (*webrtc.TrackLocalStaticSample, error) {
	opus := webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeOpus, ClockRate: 48000, Channels: 2}
	track, err := webrtc.NewTrackLocalStaticSample(opus, "audio", "doctor")
	if err != nil {
		return nil, err
	}
	_, err = pc.AddTransceiverFromTrack(track, webrtc.RTPTransceiverInit{Direction: webrtc.RTPTransceiverDirectionSendonly})
	return track, err
}

// addReceivers adds receive-only audio and video transceivers.
func addReceivers(pc *webrtc.PeerConnection) error {
	for _, kind := range []webrtc.RTPCodecType{webrtc.RTPCodecTypeAudio, webrtc.RTPCodecTypeVideo} {
		if _, err := pc.AddTransceiverFromKind(kind, webrtc.RTPTransceiverInit{Direction: webrtc.RTPTransceiverDirectionRecvonly}); err != nil {
			return err
		}
	}
	return nil
}

// clientLimitedTo returns an HTTP client that hides all links except those of the given
// ICE servers, because the others would only cause timeouts. The credentials are those of
// each response: the probe's have ended with its session.
func (v *remoteCheck) clientLimitedTo(servers []Server) *http.Client {
	return &http.Client{Transport: linkFilter{v.client.Transport, servers}}
}

type linkFilter struct {
	http.RoundTripper

	keep []Server
}

// RoundTrip implements http.RoundTripper.
func (f linkFilter) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := f.RoundTripper.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	offered, escape := serversOf(resp.Header), strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace
	resp.Header.Del("Link")
	for _, s := range offered {
		if slices.ContainsFunc(f.keep, func(k Server) bool { return k.URI == s.URI }) {
			resp.Header.Add("Link", "<"+s.URI+`>; rel="ice-server"; username="`+escape(s.Username)+`"; credential="`+escape(s.Credential)+`"`)
		}
	}
	return resp, nil
}

// checkMedia publishes silence and plays it back, but only in a generated room.
func (v *remoteCheck) checkMedia(ctx context.Context, servers []Server) {
	began := time.Now()
	if !v.ownRoom {
		v.report.add("media", began, unjudged("omit --room and use the base URL, with a token that is valid for any room",
			"test media is sent only to a generated room, because this one may be in use"))
		return
	}
	ctx, cancel := context.WithTimeout(ctx, mediaTimeout)
	defer cancel()
	v.report.add("media", began, v.roundTrip(ctx, servers))
}

// mediaPeer is the publisher or the viewer of the media round trip.
type mediaPeer struct {
	pc        *webrtc.PeerConnection
	session   *whip.ClientSession
	connected chan struct{} // closed when the peer has connected
	received  chan struct{} // signaled when a packet has arrived
	once      sync.Once     // closes connected
}

func newMediaPeer() (*mediaPeer, error) {
	pc, err := newPeer()
	if err != nil {
		return nil, err
	}
	e := &mediaPeer{pc: pc, connected: make(chan struct{}), received: make(chan struct{}, 1)}
	pc.OnTrack(func(t *webrtc.TrackRemote, _ *webrtc.RTPReceiver) {
		if _, _, err := t.ReadRTP(); err == nil {
			select {
			case e.received <- struct{}{}:
			default: // one track is enough
			}
		}
	})
	pc.OnConnectionStateChange(func(s webrtc.PeerConnectionState) {
		if s == webrtc.PeerConnectionStateConnected {
			e.once.Do(func() { close(e.connected) })
		}
	})
	return e, nil
}

// close ends the session and the connection, even if ctx is done.
func (e *mediaPeer) close(ctx context.Context) {
	if e.session != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), requestTimeout)
		defer cancel()
		_ = e.session.Close(ctx) // DELETE has its own check
	}
	_ = e.pc.Close() // the result is already known
}

// roundTrip publishes silence and waits until a viewer receives it.
func (v *remoteCheck) roundTrip(ctx context.Context, servers []Server) Result {
	began := time.Now()
	out, err := newMediaPeer()
	if err != nil {
		return unjudged("", "cannot create a peer connection: %v", err)
	}
	defer out.close(ctx)
	track, err := addSilence(out.pc)
	if err != nil {
		return unjudged("", "cannot create an audio track: %v", err)
	}
	out.session, err = (&whip.Client{URL: v.whip, Token: v.target.Token, HTTP: v.clientLimitedTo(servers), Trickle: true}).Publish(ctx, out.pc)
	if err != nil {
		return v.mediaRefused("publish", err)
	}
	select {
	case <-out.connected:
	case <-ctx.Done():
		return v.diagnose(ctx, out, "the publisher does not connect")
	}
	published := time.Since(began)
	sending, stop := context.WithCancel(ctx)
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	running.Go(func() { send(sending, track) })

	began = time.Now()
	in, err := v.play(ctx, servers)
	if err != nil {
		return v.mediaRefused("play", err)
	}
	defer in.close(ctx)
	select {
	case <-in.received:
		return pass("audio makes the round trip: the publisher connected after %d ms over %s, and the viewer received the first packet after %d ms over %s",
			published.Milliseconds(), selectedTransport(out.pc), time.Since(began).Milliseconds(), selectedTransport(in.pc))
	case <-ctx.Done():
	}
	select {
	case <-in.connected:
		return v.diagnose(ctx, in, "the viewer connects but receives no packet")
	default:
		return v.diagnose(ctx, in, "the viewer does not connect")
	}
}

// send sends silence until ctx is done.
func send(ctx context.Context, track *webrtc.TrackLocalStaticSample) {
	tick := time.NewTicker(frameDuration)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			_ = track.WriteSample(media.Sample{Data: silenceFrame, Duration: frameDuration}) // the viewer detects missing media
		}
	}
}

// play starts a viewer. It retries until the server knows of the publication.
func (v *remoteCheck) play(ctx context.Context, servers []Server) (*mediaPeer, error) {
	client := &whep.Client{URL: v.whep, Token: v.target.Token, HTTP: v.clientLimitedTo(servers), Trickle: true}
	retry := time.NewTicker(200 * time.Millisecond)
	defer retry.Stop()
	for {
		e, err := newMediaPeer()
		if err != nil {
			return nil, err
		}
		if err = addReceivers(e.pc); err == nil {
			e.session, err = client.Play(ctx, e.pc)
		}
		if err == nil {
			return e, nil
		}
		e.close(ctx)
		refused, ok := errors.AsType[*whep.ResponseError](err)
		if !ok || refused.Status != http.StatusConflict && refused.Status != http.StatusNotFound {
			return nil, err
		}
		select {
		case <-retry.C:
		case <-ctx.Done():
			return nil, err
		}
	}
}

func (v *remoteCheck) mediaRefused(verb string, err error) Result {
	refused, ok := errors.AsType[*whip.ResponseError](err)
	if ok && (refused.Status == http.StatusUnauthorized || refused.Status == http.StatusForbidden) {
		return unjudged("use a token that may publish and subscribe to test the media round trip", "the token may not %s", verb)
	}
	return fault("see the log of the server", "an offer to %s is refused: %v", verb, err)
}

// diagnose returns the fault for a failed session, with the cause from its status URL
// if there is one.
func (v *remoteCheck) diagnose(ctx context.Context, e *mediaPeer, what string) Result {
	remedy := "fix the udp, tcp, turn and mtu problems above; the server's log also names a cause"
	at := e.session.Location()
	r, err := fetch(context.WithoutCancel(ctx), v.client, http.MethodGet, at+"/status", nil, nil)
	var status struct{ Cause string }
	if at != "" && err == nil && r.status == http.StatusOK && json.Unmarshal(r.body, &status) == nil && status.Cause != "" {
		what += " (the server reports " + status.Cause + ")"
		remedy = fmt.Sprintf("see %s://%s/problems/%s", v.base.Scheme, v.base.Host, status.Cause)
	}
	return fault(remedy, "%s within %s", what, mediaTimeout)
}

// selectedTransport describes the selected candidate pair: UDP, TCP or a relay.
func selectedTransport(pc *webrtc.PeerConnection) string {
	// All bundled media shares this transport, even without data channels.
	pair, err := pc.SCTP().Transport().ICETransport().GetSelectedCandidatePair()
	switch {
	case err != nil || pair == nil:
		return "an unknown transport"
	case pair.Local.Typ == webrtc.ICECandidateTypeRelay:
		return "a relay"
	default:
		return strings.ToUpper(pair.Local.Protocol.String())
	}
}
