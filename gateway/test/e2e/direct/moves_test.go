//go:build e2e && long && linux

package direct_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/realtime"
)

// watchMoves returns a function that checks how the video of the first two guests has changed its
// path since: each must have stayed on the old one until the new one had a frame.
func watchMoves(t *testing.T, guests []*harness.Guest) (check func()) {
	t.Helper()
	machine := realtime.Watch(t) // a page stops waiting for a frame if the old path stalls
	watched := []func() []harness.Swap{guests[0].WatchSwaps(guests[1].Name), guests[1].WatchSwaps(guests[0].Name)}
	return func() {
		t.Helper()
		harness.CheckAllVideo(t, guests)
		for i, list := range watched {
			swaps := list()
			if len(swaps) == 0 || slices.ContainsFunc(swaps, func(s harness.Swap) bool { return !s.OldIsLive || !s.NewHasFrame }) {
				machine.Errorf("%s: got the swaps %+v, want each from a live stream to one with a frame", guests[i].Name, swaps)
			}
			harness.CheckNoPageErrors(t, guests[i].Page)
		}
	}
}

// addPageless adds a participant that has only an event stream, and returns the function that ends it.
func addPageless(c *harness.DirectCall, key string) (leave func()) {
	c.T.Helper()
	query := "?participant_key=" + strings.Repeat(key, 32)
	untimed := http.Client{Transport: c.Client.Transport} // a timeout would end the stream
	stream, err := untimed.Get(c.Node.URL + "/v1/rooms/duo/events" + query)
	if err != nil {
		c.T.Fatal(err)
	}
	return func() {
		c.Request("DELETE", "/v1/rooms/duo/me"+query, "", nil)
		_ = stream.Body.Close()
	}
}

// recordedPart is a publication in a recording.
type recordedPart struct {
	Publication string
	Duration    int `json:"duration_ms"`
	Tracks      []struct{ Kind string }
}

// recordCall records a direct call until its guests have seen each other through the gateway.
// It returns the parts, and how long the recording ran.
func recordCall(c *harness.DirectCall, guests []*harness.Guest) ([]recordedPart, time.Duration) {
	c.T.Helper()
	var recording struct {
		ID, State string
		Parts     []recordedPart
	}
	c.Request("POST", "/v1/rooms/duo/recordings", `{}`, &recording)
	start := time.Now()
	c.AwaitGateway("recording", guests...)
	harness.CheckAllVideo(c.T, guests)
	c.AwaitSessions(2)
	recorded := time.Since(start)
	c.Request("POST", "/v1/recordings/"+recording.ID+"/stop", "", nil)
	gatewaytest.Eventually(c.T, "the recording is ready", func() bool {
		c.Request("GET", "/v1/recordings/"+recording.ID, "", &recording)
		return recording.State == "ready"
	})
	if len(recording.Parts) != 2 {
		c.T.Fatalf("got the parts %+v, want one for each participant", recording.Parts)
	}
	return recording.Parts, recorded
}

func TestE2EDirectCallAndRecording(t *testing.T) {
	l := startDirectLab(t, `"direct":"auto"`, "--adapt", "off")
	guests := l.joinBoth(harness.TinyCamera, harness.SilentCamera)
	sentToNode := func() (packets int) {
		guests[0].Eval(`[...(await window.sluice.call.camera.pc.getStats()).values()]
			.reduce((sum, s) => sum + (s.type === 'outbound-rtp' ? s.packetsSent : 0), 0)`, &packets)
		return packets
	}
	gatewaytest.Eventually(t, "video plays while Ann sends no media to the node", func() bool {
		before := sentToNode()
		harness.CheckAllVideo(t, guests)
		return sentToNode() == before
	})
	l.Await("the bit rates", harness.JoinLimit, func(s harness.DirectState) bool {
		return len(s.Peers) == 2 && s.Peers[0].MeshBitrate > 0 && s.Peers[1].MeshBitrate > 0
	})
	l.AwaitSessions(0)

	checkMoves := watchMoves(t, guests)
	parts, _ := recordCall(l.DirectCall, guests)
	tracks := map[string]int{"ann": 2, "bob": 1}
	for _, part := range parts {
		if part.Duration == 0 || len(part.Tracks) != tracks[part.Publication] {
			t.Errorf("got the part %+v, want media in %d tracks", part, tracks[part.Publication])
		}
	}
	l.Reset()
	l.AwaitStandby(2)
	checkMoves()
}

// blockage is a fault on the path from Ann's home to Bob's.
type blockage struct {
	name, match string
	standby     []string // the publications that stay direct
}

var blockages = []blockage{
	{"everything", "ip saddr " + annsHome, nil}, // Bob's connectivity checks get no response either
	{"video", "ip saddr " + annsHome + " udp length > 400", []string{"bob"}},
}

// fallBack causes a blockage, and waits until the gateway has replaced the paths that failed.
func (l *directLab) fallBack(b blockage, guests []*harness.Guest) {
	l.T.Helper()
	l.block(b.match)
	l.Await("the fallback", harness.JoinLimit, func(s harness.DirectState) bool { return slices.Equal(s.Standby, b.standby) })
	for _, g := range guests {
		g.WaitFor(fmt.Sprintf(`window.sluice.call.receiver.sources.has('bob') === %v && !window.sluice.call.receiver.sources.has('ann')`,
			g.Name == "ann" && len(b.standby) > 0), harness.JoinLimit)
	}
	harness.CheckAllVideo(l.T, guests)
}

func TestE2EDirectCallWithABlockedDirection(t *testing.T) {
	for _, b := range blockages {
		t.Run(b.name, func(t *testing.T) {
			l := startDirectLab(t, `"direct":"auto"`, "--adapt", "off")
			guests := l.joinBoth(harness.PeerCamera, harness.SilentCamera)
			l.fallBack(b, guests)
			l.AwaitSessions(2 - len(b.standby))
			harness.Screenshot(guests[0], "direct-blocked-"+b.name)

			runInNamespace(t, l.internet, "flush chain ip lab between", "nft", "-f", "-")
			// A page tries again after 5 s, or after a minute if the path had failed before.
			l.Await("the return to direct", time.Minute+harness.JoinLimit, func(s harness.DirectState) bool { return len(s.Standby) == 2 })
			harness.CheckAllVideo(t, guests)
			harness.CheckNoPageErrors(t, guests[0].Page, guests[1].Page)
		})
	}
}

// reportWideUplink replaces the measurements in a page's reports. A browser that is short of CPU
// estimates its uplink too low for a call of three.
func reportWideUplink(g *harness.Guest) {
	g.Eval(`((send) => {
		const widen = (body) => JSON.stringify({...JSON.parse(body), uplink: 2_000_000, rtt_ms: 0, loss: 0});
		window.fetch = (url, init) => send(url, String(url).includes('/direct/reports') ? {...init, body: widen(init.body)} : init);
	})(window.fetch)`, nil)
}

// A call of three is direct, and a fourth participant moves it to the gateway.
func TestE2EDirectCallGrows(t *testing.T) {
	l := startDirectLab(t, `"direct":"auto"`, "--adapt", "off")
	join := func(home int, name string) *harness.Guest {
		g := l.Join(l.browsers[home], name, harness.SilentCamera)
		reportWideUplink(g)
		return g
	}
	guests := []*harness.Guest{join(0, "ann"), join(1, "bob")}
	l.AwaitStandby(2)
	l.Await("a limit of 3", harness.JoinLimit, func(s harness.DirectState) bool { return s.Limit == 3 })

	guests = append(guests, join(0, "cat"))
	l.AwaitStandby(3)
	harness.CheckAllVideo(t, guests)
	guests[0].WaitFor(`document.querySelector('#direct-uplink').textContent.startsWith('2 × ')`, harness.JoinLimit)
	harness.Screenshot(guests[0], "direct-three")

	checkMoves := watchMoves(t, guests)
	// The fourth participant has no page, whose loading would take the others' CPU.
	defer addPageless(l.DirectCall, "d")()
	l.AwaitGateway("size", guests...)
	checkMoves()
	harness.AwaitMovingPictures(l.Join(l.browsers[1], "dan", harness.NoMedia), 3)
}

// The mutes of a moderator.
const (
	muteAudio = `{"muted":{"audio":true}}`
	muteBoth  = `{"muted":{"audio":true,"video":true}}`
)

// hearsAnn holds in a page that plays Ann's audio from a direct connection. It compares tracks, because
// a tile that had no frame yet plays a copy of the stream.
const hearsAnn = `[...document.querySelectorAll('video')].some((v) => !v.muted &&
	v.srcObject?.getAudioTracks().some((track) => track.enabled && window.sluice.call.receiver.sourceOf('ann')?.getTracks().includes(track)))`

// atEvent returns a function that waits until an event of the room has made a condition true. It
// returns the value that an expression had when the page had handled that event.
func atEvent(g *harness.Guest, condition, expression string) func() bool {
	g.Eval(fmt.Sprintf(`((call, done) => {
		window.atEvent = null;
		call.addEventListener('event', () => {
			if (!(%s)) return;
			window.atEvent = %s;
			done.abort();
		}, {signal: done.signal});
	})(window.sluice.call, new AbortController())`, condition, expression), nil)
	return func() (value bool) {
		g.WaitFor(`window.atEvent !== null`, harness.JoinLimit)
		g.Eval(`window.atEvent`, &value)
		return value
	}
}

// muteAnn mutes Ann in a direct call, which it then restores. It returns how soon Bob was seen to
// have silenced her.
func muteAnn(c *harness.DirectCall, guests []*harness.Guest, mute string) time.Duration {
	c.T.Helper()
	bob := guests[1]
	bob.WaitFor(hearsAnn, harness.JoinLimit)
	stillHeard := atEvent(bob, `call.room.publications.some((p) => p.muted.audio)`, hearsAnn)
	start := time.Now()
	c.Request("PATCH", "/v1/rooms/duo/publications/ann", mute, nil)
	if stillHeard() {
		c.T.Errorf("%s: Bob still hears Ann after the event", mute)
	}
	took := time.Since(start)
	c.AwaitGateway("muted", guests...)
	c.Request("PATCH", "/v1/rooms/duo/publications/ann", `{"muted":{"audio":false,"video":false}}`, nil)
	harness.CheckAllVideo(c.T, guests)
	c.Reset()
	c.AwaitStandby(2)
	return took
}

// kickBob removes Bob from a direct call, and returns how soon he was gone from Ann's page.
func kickBob(c *harness.DirectCall, guests []*harness.Guest) time.Duration {
	c.T.Helper()
	ann, bob := guests[0], guests[1]
	var session string
	bob.Eval("window.sluice.call.session", &session)
	// Bob's page keeps its connections, so that only Ann's can end them.
	bob.Eval("(RTCPeerConnection.prototype.close = () => {}, true)", nil)
	stillConnected := atEvent(ann, `call.room.participants.length === 1`, harness.PeerConnections+".length > 0")
	start := time.Now()
	c.Request("DELETE", "/v1/rooms/duo/sessions/"+session, "", nil)
	if stillConnected() {
		c.T.Error("Ann is still connected to Bob after he has left")
	}
	ann.WaitFor("document.querySelectorAll('.tile').length === 1", harness.JoinLimit)
	took := time.Since(start)
	c.AwaitStandby(0)
	return took
}

// A page applies a mute or a kick when it gets the event, without waiting for the gateway's media.
func TestE2EDirectCallIsModerated(t *testing.T) {
	c, _, guests := startLightCall(t, harness.TinyCamera)
	muteAnn(c, guests, muteAudio)
	muteAnn(c, guests, muteBoth)
	kickBob(c, guests)
}

func TestE2EDirectCallWithOtherMedia(t *testing.T) {
	c, b, guests := startLightCall(t, harness.TinyCamera)
	ann, bob := guests[0], guests[1]
	plays := func(g *harness.Guest, name, kind string) {
		t.Helper()
		video := harness.Tile(name, kind) + "?.querySelector('video')"
		var frames int
		g.WaitFor(video+"?.videoWidth > 0", harness.JoinLimit)
		g.Eval(video+".getVideoPlaybackQuality().totalVideoFrames", &frames)
		g.WaitFor(fmt.Sprintf("Math.abs(%s.getVideoPlaybackQuality().totalVideoFrames - %d) > 5", video, frames), harness.JoinLimit)
	}

	machine := realtime.Watch(t) // a page takes a stall for a failure of the path
	checkDirect := func(after string) {
		t.Helper()
		var s harness.DirectState
		c.Request("GET", "/v1/rooms/duo/direct", "", &s)
		if len(s.Standby) != 2 {
			machine.Fatalf("after %s: got %+v, want both cameras to stay direct", after, s)
		}
	}

	ann.Click("share")
	c.AwaitStandby(3)
	plays(bob, "ann", "screen")
	ann.Click("share")
	c.AwaitStandby(2)
	bob.WaitFor(`document.querySelectorAll('.tile').length === 2 && `+harness.PeerConnections+`.length === 2`, harness.JoinLimit)

	// Switching the devices off is not a failure of the path.
	ann.Click("switch-camera")
	ann.Click("switch-microphone")
	harness.Pause(t, 4*time.Second) // longer than the page waits for media
	ann.Click("switch-camera")
	plays(bob, "ann", "camera")
	checkDirect("a pause of the devices")

	// An encoder plays through the gateway, and the browsers stay direct.
	encoder := b.Open(c.Node.URL+"/publish/duo?publication=studio&auto=1&"+harness.SilentCamera, gatewaytest.PageOptions{Private: true, Light: true})
	plays(ann, "studio", "camera")
	checkDirect("an encoder joined")
	encoder.Close()

	viewer := b.Open(c.Node.URL+"/play/duo?publication=ann", gatewaytest.PageOptions{Private: true})
	viewer.WaitFrames(15, harness.JoinLimit)
	c.AwaitGateway("viewer", guests...)
	plays(bob, "ann", "camera")
}
