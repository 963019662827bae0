//go:build e2e && long && bench && linux

package latency_test

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/realtime"
)

// loopClock publishes a canvas that shows the page's time in 16 stripes, plays it, and collects how old each displayed frame is.
const loopClock = `(async () => {
	const { Player, Publisher } = await import('/client/v1/sluice.js');
	const canvas = Object.assign(document.createElement('canvas'), { width: 640, height: 360 });
	const source = canvas.getContext('2d'), stripes = new OffscreenCanvas(16, 1).getContext('2d');
	setInterval(() => {
		const now = performance.now();
		for (let bit = 0; bit < 16; bit++) {
			source.fillStyle = now >> bit & 1 ? 'white' : 'black';
			source.fillRect(40 * bit, 0, 40, 360);
		}
	}, 1000 / 30);
	const stream = await navigator.mediaDevices.getUserMedia({ audio: true });
	stream.addTrack(canvas.captureStream().getTracks()[0]);
	const video = document.body.appendChild(document.createElement('video'));
	window.clients = [new Publisher({ room: 'clock', stream }), new Player({ room: 'clock', video })];
	window.ages = [];
	const next = () => video.requestVideoFrameCallback(() => {
		stripes.drawImage(video, 0, 0, 16, 1);
		const { data } = stripes.getImageData(0, 0, 16, 1);
		let drawn = 0;
		for (let bit = 0; bit < 16; bit++) drawn |= data[4 * bit] >> 7 << bit;
		ages.push((performance.now() - drawn) % 65536); // the callback's metadata may be that of an older frame
		next();
	});
	next();
})()`

func TestE2EGlassToGlassFigures(t *testing.T) {
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: []string{"--turn", "off"}})
	page := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{}).Open(node.URL+"/healthz", gatewaytest.PageOptions{})
	page.Eval(loopClock, nil)
	page.WaitFor("ages.length >= 450", harness.JoinLimit+15*time.Second)
	var median float64
	page.Eval("ages.slice(150, 450).sort((a, b) => a - b)[150]", &median)
	realtime.AtMost(t, "from drawing a frame to its display, median", harness.Milliseconds(median), 500*time.Millisecond)
}
