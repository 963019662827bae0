//go:build e2e && long && linux

package direct_test

import (
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

func TestE2ECallRevealsNoAddressWhileDirectIsOff(t *testing.T) {
	l := startDirectLab(t, `"direct":"off"`)
	guests := []*harness.Guest{l.Join(l.browsers[0], "ann", harness.SilentCamera), l.Join(l.browsers[1], "bob", harness.SilentCamera)}
	harness.CheckAllVideo(t, guests)
	guests[1].OfferUnasked(guests[0])
	if sent := l.bytes("direct"); sent > 0 {
		t.Errorf("got %v bytes between the homes, want none", sent)
	}

	l.Request("PATCH", "/v1/rooms/duo", `{"direct":"auto"}`, nil)
	l.AwaitStandby(2)
}

func TestE2EDirectCallKeepsToTheGrants(t *testing.T) {
	c := harness.StartDirectCall(t, gatewaytest.BinaryOptions{Flags: []string{"--turn", "off"}}, `"direct":"auto","password":"not for guests","guests":["publish","subscribe"]`)
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	invited := func(name, grants string) *harness.Guest {
		var invite struct{ Secret string }
		c.Request("POST", "/v1/rooms/duo/invites", `{"grants":`+grants+`}`, &invite)
		return c.Join(b, name, harness.SilentCamera+"#invite="+invite.Secret)
	}
	ann, listener := invited("ann", `["publish","subscribe"]`), invited("lee", `["subscribe"]`)
	c.AwaitStandby(1)
	listener.WaitFor(harness.Tile("ann", "camera")+`?.dataset.path === 'direct' && `+harness.PeerConnections+`.length === 1`, harness.JoinLimit)
	ann.OfferUnasked(listener)
	listener.Click("leave")
	c.AwaitStandby(0)

	sender := invited("sam", `["publish"]`)
	if s := c.AwaitStandby(1); s.Standby[0] != "sam" {
		t.Errorf("got %+v, want only Sam's camera to be received directly", s)
	}
	sender.OfferUnasked(ann)
	// The audio is inactive, because Sam has no microphone.
	directions := harness.PeerConnections + `.flatMap((pc) => pc.getTransceivers()).map((t) => t.currentDirection)`
	sender.WaitFor(directions+`.includes('sendonly')`, harness.JoinLimit)
	sender.WaitFor(directions+`.every((direction) => !direction?.includes('recv'))`, 0)
}

func TestE2EDirectCallLimitsOffers(t *testing.T) {
	_, _, guests := startLightCall(t, harness.SilentCamera)
	ann, bob := guests[0], guests[1]
	ann.Eval(`((before) => {
		const times = [];
		window.sluice.call.addEventListener('signal', ({detail}) => {
			if (!/^\d+$/.test(detail.body?.id) || times.push(performance.now()) < 20) return;
			window.burst = {created: window.__probe.connections.length - before, seconds: Math.ceil((times.at(-1) - times[0]) / 1000)};
		});
	})(window.__probe.connections.length)`, nil)
	bob.Eval(`(async ({call}) => {
		const pc = new RTCPeerConnection();
		for (const kind of ['audio', 'video']) pc.addTransceiver(kind, {direction: 'recvonly'});
		const {sdp} = await pc.createOffer();
		const {participant} = call.room.participants.find((p) => p.identity === 'ann');
		await call.signal(participant, undefined, {id: 'no kind'}).catch(() => {});
		await Promise.all(Array.from({length: 20}, (_, i) => call.signal(participant, 'direct.offer', {id: String(i), publication: 'ann', sdp})));
	})(window.sluice)`, nil)
	ann.WaitFor(`window.burst`, harness.JoinLimit)
	var burst struct{ Created, Seconds int }
	ann.Eval(`window.burst`, &burst)
	if burst.Created > 1+burst.Seconds {
		t.Errorf("got %d connections for 20 offers within %d s, want one a second", burst.Created, burst.Seconds)
	}
	harness.CheckAllVideo(t, guests)
	harness.CheckNoPageErrors(t, ann.Page)
}

// startCallOnTwoNodes starts a direct call whose guests have their pages from different nodes.
func startCallOnTwoNodes(t *testing.T, media string) (*harness.DirectCall, []*harness.Guest) {
	t.Helper()
	nodes := gatewaytest.StartNodes(t, 2)
	var calls [2]*harness.DirectCall
	for i, n := range nodes {
		calls[i] = &harness.DirectCall{T: t, Node: &gatewaytest.Binary{URL: n.URL()}, Client: n.Client}
	}
	c := calls[0]
	c.Request("POST", "/v1/rooms", `{"name":"duo","direct":"auto"}`, nil)
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	guests := []*harness.Guest{calls[0].Join(b, "ann", media), calls[1].Join(b, "bob", media)}
	c.AwaitStandby(2)
	harness.CheckAllVideo(t, guests)
	return c, guests
}

// drainOwner drains the room's owner, and waits until the call is direct again.
func drainOwner(c *harness.DirectCall, guests []*harness.Guest) {
	c.T.Helper()
	var placement struct{ Owner string }
	c.Request("GET", "/v1/rooms/duo/placement", "", &placement)
	c.Request("POST", "/v1/nodes/"+placement.Owner+"/drain", `{"deadline":"2m"}`, nil)
	for _, g := range guests {
		g.WaitFor(`window.sluice.call.camera.facts.moves.length > 0`, harness.JoinLimit)
	}
	c.AwaitStandby(2)
}

func TestE2EDirectCallSurvivesADrain(t *testing.T) {
	c, guests := startCallOnTwoNodes(t, harness.SilentCamera)
	checkMoves := watchMoves(t, guests)
	drainOwner(c, guests)
	checkMoves()
}
