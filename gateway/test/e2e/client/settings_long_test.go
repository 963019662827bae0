//go:build e2e && long && linux

package client_test

import (
	"fmt"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

// check reports an error unless an expression is true now.
func check(t *testing.T, p harness.Page, expression string) {
	t.Helper()
	var holds bool
	p.Run(`Boolean(`+expression+`)`, &holds)
	if !holds {
		t.Errorf("got false, want true: %s", expression)
	}
}

// effectsOf is a function that runs another, and returns what that starts before the next task.
const effectsOf = `(async (action) => {
	const effects = [];
	const restore = [[window, 'fetch'], [window, 'setTimeout'], [WebSocket.prototype, 'send'], [EventTarget.prototype, 'dispatchEvent'],
		[RTCRtpSender.prototype, 'replaceTrack'], [RTCRtpSender.prototype, 'setParameters']].map(([owner, name]) => {
		const real = owner[name];
		owner[name] = function (...args) { effects.push(name); return real.apply(this, args); };
		return () => { owner[name] = real; };
	});
	action();
	for (let i = 0; i < 100; i++) await null;
	for (const undo of restore) undo();
	return effects;
})`

func TestE2EEquivalentValuesChangeNothing(t *testing.T) {
	s := harness.StartHLSShow(t, `"hls":false`, gatewaytest.BinaryOptions{}, gatewaytest.BrowserOptions{})
	p := open(s.Browser, serveExamples(t, nil, s.URL)+"/blank.html")
	p.Run(fmt.Sprintf(`void Object.assign(window, await import('%[1]s/client/v1/sluice.js'), { node: %[1]q, token: 'owner-key',
		stream: await navigator.mediaDevices.getUserMedia({ audio: true, video: { width: 160, height: 90, frameRate: 5 } }) })`, s.URL), nil)
	p.Run(`void (document.body.innerHTML = '<sluice-player id="tag" room="show" muted></sluice-player>', tag.token = () => token,
		window.publisher = new Publisher({ room: 'show', token, stream, maxBitrate: 90000 }),
		window.phone = new Phone({ token: () => token, watch: ['ann', 'bob'] }),
		window.room = new Room({ room: 'team', token }), await room.join(), await room.publish(stream), room.setAttributes({ seat: { row: 1 } }))`, nil)
	p.Until(`publisher.state === 'live' && room.publications[0]?.live && room.participants[0].attributes.seat`)
	p.Run(`tag.video.muted = false`, nil)
	for _, action := range []string{
		`tag.token = () => token`,
		`tag.setAttribute('muted', 'muted')`,
		`tag.setAttribute('room', 'show')`,
		`tag.setAttribute('mode', 'auto')`,
		`tag.setAttribute('region', '')`,
		`tag.setAttribute('server', node)`,
		`tag.setAttribute('server', node + '/')`,
		`tag.player.selectLayer('')`,
		`tag.player.selectPublication('')`,
		`publisher.setToken(token)`,
		`publisher.setStream(new MediaStream(stream))`,
		`publisher.setMaxBitrate(90000)`,
		`room.publish(new MediaStream(stream))`,
		`room.unpublish('screen')`,
		`room.setEnabled({ audio: true, video: true })`,
		`room.setAttributes({ seat: { row: 1 }, hand: null })`,
		`room.show(null)`,
		`room.setOutputDevice('')`,
		`phone.watch(['bob', 'ann'])`,
	} {
		p.Until(`tag.player.state === 'playing'`)
		var effects []string
		p.Run(`await `+effectsOf+`(() => `+action+`)`, &effects)
		if len(effects) > 0 {
			t.Errorf("%s: got calls of %v, want none", action, effects)
		}
	}
	check(t, p, `!tag.video.muted`)

	p.Run(`(tag.token = () => (window.usedLatest = token), await null, tag.player.pause(), tag.player.play())`, nil)
	p.Until(`window.usedLatest && tag.player.state === 'playing'`)
	for _, token := range []string{`token`, `() => token`} {
		p.Run(fmt.Sprintf(`void (window.own = new Player({ room: 'show', token: %[1]s, video: document.createElement('video') }),
			await null, own.setToken(%[1]s), own.close())`, token), nil)
		check(t, p, `own.diagnostics.facts.attempts === 1`)
	}
	check(t, p, `(room.close(), await room.join().catch((error) => error.name)) === 'AbortError'`)
	harness.CheckNoPageErrors(t, p.Page)
}
