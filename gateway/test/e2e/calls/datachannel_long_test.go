//go:build linux && e2e && long

package calls_test

import (
	"fmt"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

// openDataSession opens a session with a data channel, for a publisher or a viewer.
const openDataSession = `(async (endpoint, channelFirst) => {
	const pc = window.pc = new RTCPeerConnection();
	const addChannel = () => { window.channel = pc.createDataChannel('chat'); };
	if (channelFirst) addChannel();
	if (endpoint === 'whep') pc.addTransceiver('video', { direction: 'recvonly' });
	else pc.addTransceiver((await navigator.mediaDevices.getUserMedia({ video: { width: 160, height: 120 } })).getTracks()[0], { direction: 'sendonly' });
	if (!channelFirst) addChannel();
	window.texts = [];
	channel.onmessage = ({ data }) => {
		const event = JSON.parse(data);
		if (event.type === 'message') texts.push(event.data.text + (event.data.body?.length ?? ''));
	};
	channel.onopen = () => channel.send(JSON.stringify({ type: 'message', text: endpoint, body: 'x'.repeat(16000) }));
	setInterval(async () => (await pc.getStats()).forEach((s) => { if (s.framesDecoded) window.decoded = s.framesDecoded; }), 200);
	await pc.setLocalDescription();
	const response = await fetch('/' + endpoint + '/%s', { method: 'POST', headers: { 'Content-Type': 'application/sdp' }, body: pc.localDescription.sdp });
	window.session = response.headers.get('Location');
	await pc.setRemoteDescription({ type: 'answer', sdp: await response.text() });
	return true;
})(%q, %t)`

// Chromium and Firefox each publish to the other, and exchange messages beside the video.
func TestE2EDataChannels(t *testing.T) {
	d := harness.StartDesktop(t, harness.FirefoxFlags...)
	chromium := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{Namespace: d.NS})
	url := d.Node.URL + "/"
	for i, room := range []string{"from-chromium", "from-firefox"} {
		pages := []*gatewaytest.Page{chromium.Open(url, gatewaytest.PageOptions{}), d.Firefox.Open(url, gatewaytest.PageOptions{})}
		publisher, viewer := pages[i], pages[1-i]
		var done bool
		publisher.Eval(fmt.Sprintf(openDataSession, room, "whip", i == 0), &done)
		publisher.WaitFor(`texts.join() === 'whip16000'`, harness.JoinLimit)
		publisher.WaitFor(`fetch('/v1/rooms/`+room+`').then((r) => r.json()).then((room) => room.live)`, harness.JoinLimit)
		viewer.Eval(fmt.Sprintf(openDataSession, room, "whep", i == 0), &done)
		for _, p := range pages {
			p.WaitFor(`texts.join() === 'whip16000,whep16000'`, harness.JoinLimit)
		}
		viewer.WaitFor(`window.decoded > 5`, harness.JoinLimit)

		viewer.Eval(`(channel.close(), window.decoded = 0, true)`, &done)
		viewer.WaitFor(`channel.readyState === 'closed' && window.decoded > 5`, harness.JoinLimit)
		viewer.Eval(`(window.channel = pc.createDataChannel('again'), channel.onmessage = () => texts.push('again'), true)`, &done)
		viewer.WaitFor(`texts.length === 4`, harness.JoinLimit)
		viewer.Eval(`(pc.close(), true)`, &done)
		publisher.WaitFor(`fetch('/v1/rooms/`+room+`/sessions').then((r) => r.json()).then((list) => list.items.length === 1)`, harness.JoinLimit)
		publisher.Eval(`fetch(session, { method: 'DELETE' }).then((r) => r.ok)`, &done)
		publisher.WaitFor(`channel.readyState === 'closed' || pc.sctp.transport.state === 'closed'`, harness.JoinLimit)
		publisher.Close()
		viewer.Close()
	}
}
