//go:build e2e && linux

package harness

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

// OfferUnasked makes the guest's page offer to receive another's camera, whatever the
// room's plan, and checks that there is no response.
func (g *Guest) OfferUnasked(to *Guest) {
	// The other page's messages arrive in order, so an answer would precede the marker.
	to.Eval(`window.sluice.call.addEventListener('signal', ({detail}) => {
		if (detail.body?.id === 'unasked') setTimeout(() => window.sluice.call.signal(detail.from, 'marker', {id: 'unasked'}), 2000);
	})`, nil)
	g.Eval(fmt.Sprintf(`(async ({call}, name) => {
		window.responses = [];
		call.addEventListener('signal', ({detail}) => { if (detail.body?.id === 'unasked') window.responses.push(detail.kind); });
		const pc = new RTCPeerConnection();
		pc.addTransceiver('video', {direction: 'recvonly'});
		const {participant} = call.room.participants.find((p) => p.identity === name);
		await call.signal(participant, 'direct.offer', {id: 'unasked', publication: name, sdp: (await pc.createOffer()).sdp});
	})(window.sluice, %q)`, to.Name), nil)
	g.WaitFor(`window.responses.join() === 'marker'`, JoinLimit)
}

// WatchFrames starts to note when the guest's page shows a new frame of another's camera
// (15 frames/s), in the tile's video or in the cover that hides a switch.
func (g *Guest) WatchFrames(of string) {
	g.Eval(fmt.Sprintf(`((tile) => {
		const shown = [performance.now()], seen = new WeakSet();
		(window.shown ??= {})[%q] = shown;
		const watch = () => tile.querySelectorAll('video').forEach((video) => {
			if (seen.has(video)) return;
			seen.add(video);
			let counted = Infinity;
			const onFrame = (_, {presentedFrames}) => {
				const now = performance.now(), visible = video.style.opacity !== '0';
				// While the page's thread is busy, the compositor presents frames without a callback.
				// Each accounts for one interval of the camera, so a real freeze remains.
				for (let n = counted + 1; visible && n < presentedFrames; n++) shown.push(Math.min(now, shown.at(-1) + 1000 / 15));
				if (visible) shown.push(now);
				counted = visible ? presentedFrames : Infinity;
				video.requestVideoFrameCallback(onFrame);
			};
			video.requestVideoFrameCallback(onFrame);
		});
		new MutationObserver(watch).observe(tile, {childList: true, subtree: true});
		watch();
	})(%s)`, of, Tile(of, "camera")), nil)
	g.WaitFor(fmt.Sprintf("window.shown[%q].length > 1", of), JoinLimit) // counting starts at the first callback
}

// LongestGap waits for a second's worth of frames, and returns the longest time without one
// since WatchFrames or the previous call.
func (g *Guest) LongestGap(of string) time.Duration {
	var frames, longest float64
	shown := fmt.Sprintf("window.shown[%q]", of)
	g.Eval(shown+".length", &frames)
	g.WaitFor(fmt.Sprintf("%s.length > %v", shown, frames+15), JoinLimit)
	g.Eval(`((times) => Math.max(...times.slice(1).map((at, i) => at - times[i])))(`+shown+`.splice(0, Infinity, `+shown+`.at(-1)))`, &longest)
	return Milliseconds(longest)
}

// Swap describes the moment at which a tile's video got another stream.
type Swap struct {
	OldIsLive   bool   // the connection of the previous stream was still open
	NewHasFrame bool   // the cover was showing a frame of the next one
	Detail      string // the state of the elements and the caller, to explain a failure
}

// WatchSwaps starts to note the changes of stream in the guest's tile of another's camera. The
// returned function lists them.
func (g *Guest) WatchSwaps(of string) func() []Swap {
	g.Eval(fmt.Sprintf(`((tile) => {
		const swaps = (window.swaps ??= {})[%q] = [];
		const {get, set} = Object.getOwnPropertyDescriptor(HTMLMediaElement.prototype, 'srcObject');
		Object.defineProperty(tile.querySelector('video'), 'srcObject', {get, configurable: true, set(stream) {
			const covers = [...tile.querySelectorAll('.cover')].filter((cover) => cover.srcObject === stream && cover.style.opacity !== '0');
			swaps.push({
				oldIsLive: this.srcObject?.getVideoTracks()[0]?.readyState === 'live',
				// Chromium may present the first frame before it updates readyState.
				newHasFrame: covers.some((cover) => cover.getVideoPlaybackQuality().totalVideoFrames > 0 && cover.videoWidth > 0),
				detail: JSON.stringify([...tile.querySelectorAll('video')].map(({className, readyState, videoWidth}) => ({className, readyState, videoWidth}))) + new Error().stack,
			});
			set.call(this, stream);
		}});
	})(%s)`, of, Tile(of, "camera")), nil)
	return func() (swaps []Swap) {
		g.Eval(fmt.Sprintf("window.swaps[%q]", of), &swaps)
		return swaps
	}
}

// The room of the call page's tests.
const (
	MeetRoom     = "salon"
	MeetPassword = "open sesame"
)

// Guest is a participant of a call, in a browser context of their own.
type Guest struct {
	*gatewaytest.Page
	Name string
}

// Fill sets the value of the element with an ID.
func (g *Guest) Fill(id, text string) {
	g.Eval(fmt.Sprintf(`document.querySelector('#%s').value = %s`, id, Quoted(text)), nil)
}

// Click clicks the element with an ID.
func (g *Guest) Click(id string) {
	g.Eval(fmt.Sprintf(`document.querySelector('#%s').click()`, id), nil)
}

// TryWrongPassword joins without a password and with a wrong one.
func (g *Guest) TryWrongPassword() {
	Screenshot(g, "meet-lobby")
	refused := func(title string) {
		g.WaitFor(fmt.Sprintf(`!document.querySelector('#password-field').hidden && document.activeElement.id === 'password' &&
			document.querySelector('#refusal-title').textContent === %s && !document.querySelector('#join').disabled`, Quoted(title)), JoinLimit)
	}
	g.Click("join")
	refused("This room needs an invite or a password.")
	g.Fill("password", "not it")
	g.Click("join")
	refused("You cannot join this room.")
	Screenshot(g, "meet-password")
}

// Join enters the call with the right password and returns when the button was
// pressed, in Unix milliseconds.
func (g *Guest) Join() float64 {
	g.Fill("password", MeetPassword)
	var pressed float64
	g.Eval(`(() => { const now = performance.timeOrigin + performance.now(); document.querySelector('#join').click(); return now; })()`, &pressed)
	g.WaitFor(`window.sluice.call?.camera?.state === 'connected'`, JoinLimit)
	return pressed
}

// Tile returns a JavaScript expression for a participant's tile.
func Tile(name, kind string) string {
	return fmt.Sprintf(`[...document.querySelectorAll('.tile[data-kind=%s]')].find((tile) => tile.querySelector('.tile-name').textContent.startsWith(%s))`, kind, Quoted(name))
}

// Screenshot is Page.SaveScreenshot for a guest.
func Screenshot(g *Guest, name string) { Page{g.Page}.SaveScreenshot(name) }

// CallAPI sends body as JSON, requires the status and decodes the response into out.
func CallAPI(t *testing.T, method, url string, body any, status int, out any) {
	t.Helper()
	text, err := json.Marshal(body)
	if err != nil {
		t.Fatal(err)
	}
	if body == nil {
		text = nil
	}
	req, err := http.NewRequestWithContext(t.Context(), method, url, bytes.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	var reply bytes.Buffer
	if _, err := reply.ReadFrom(resp.Body); err != nil {
		t.Fatal(err)
	}
	if resp.StatusCode != status {
		t.Fatalf("%s %s: got %d %s, want %d", method, url, resp.StatusCode, reply.String(), status)
	}
	if out != nil {
		if err := json.Unmarshal(reply.Bytes(), out); err != nil {
			t.Fatalf("%s %s: %v: %s", method, url, err, reply.String())
		}
	}
}

// Quoted returns text as a JavaScript string.
func Quoted(text string) string {
	b, err := json.Marshal(text)
	if err != nil {
		return `""` // cannot happen with a string
	}
	return string(b)
}
