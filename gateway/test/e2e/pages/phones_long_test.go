//go:build e2e && long && linux

package pages_test

import (
	"fmt"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

// phoneRules imitate what phones do when a camera opens while window.before, another one, is live.
var phoneRules = map[string]string{
	"iOS":     `before.stop(); before.dispatchEvent(new Event('ended'));`,
	"Android": `throw new DOMException('Could not start video source', 'NotReadableError');`,
	"Android, and the other camera is broken": `throw new DOMException('Could not start video source', 'NotReadableError');
		} else if (constraints.video && !constraints.video.deviceId) { throw new DOMException('Broken', 'NotReadableError');`,
}

// changeCamera chooses the default camera again under a rule, and waits for a new picture in a video element.
func changeCamera(p harness.Page, rule, video string) {
	track := fmt.Sprintf(`q(%q).srcObject?.getVideoTracks()[0]`, video)
	p.Until(`(window.before = ` + track + `)?.readyState === 'live'`)
	p.Run(`void ((devices, open) => { devices.getUserMedia = async (constraints) => {
		if (constraints.video && before.readyState === 'live') { `+rule+` }
		return open.call(devices, constraints);
	}; })(navigator.mediaDevices, navigator.mediaDevices.getUserMedia)`, nil)
	p.Change("#camera", "")
	p.Until(track + `?.readyState === 'live' && ` + track + ` !== before`)
}

func TestE2EPhoneChangesItsCamera(t *testing.T) {
	for name, rule := range phoneRules {
		t.Run(name, func(t *testing.T) {
			s := harness.StartHLSShow(t, `"public":true`, gatewaytest.BinaryOptions{}, gatewaytest.BrowserOptions{})
			phone := s.Open(s.URL + "/publish/show?" + harness.TinyCamera + "#token=owner-key")
			phone.Until(`!q('#start').disabled && q('#video').srcObject`)
			phone.Click("#start")
			const framesSent = `((await sluice.raw()).find((s) => s.type === 'outbound-rtp' && s.kind === 'video')?.framesSent ?? 0)`
			phone.Until(framesSent + ` > 0`)
			changeCamera(phone, rule, "#video")
			phone.Run(`window.sent = `+framesSent, nil)
			phone.Until(framesSent + ` > sent + 3`)

			lobby := s.Open(s.URL + "/meet/other?" + harness.TinyCamera + "#token=owner-key")
			changeCamera(lobby, rule, "#preview")
			harness.CheckNoPageErrors(t, phone.Page, lobby.Page)
		})
	}
}

func TestE2ETURNWithoutTransportQuery(t *testing.T) {
	s := harness.StartHLSShow(t, `"public":true`, gatewaytest.BinaryOptions{}, gatewaytest.BrowserOptions{})
	s.Publish("main", gatewaytest.FFmpegOptions{})
	p := s.Watch("/play/show?autoplay=0&mode=webrtc", gatewaytest.PageOptions{Relay: true})
	p.Run(`void ((prototype, set) => { prototype.setConfiguration = function (config) {
		if (JSON.stringify(config.iceServers).includes('?')) throw window.refused = new DOMException('Invalid TURN URL query string', 'SyntaxError');
		set.call(this, config);
	}; })(RTCPeerConnection.prototype, RTCPeerConnection.prototype.setConfiguration)`, nil)
	p.Click("#resume")
	p.Until(harness.IsPlaying + ` && 'refused' in window`)
}
