//go:build e2e && long && linux

package calls_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/pion/webrtc/v4/pkg/media/ivfreader"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// talkerColors is the number of colors that tell the talkers' pictures apart. Bit 0 of
// a color is red, bit 1 green and bit 2 blue.
const talkerColors = 7

// slowTalk is a frame rate at which a page of tiles takes little CPU.
const slowTalk = 3

// largeCall is a call of one browser and many talkers.
type largeCall struct {
	*harness.Guest
	t       *testing.T
	url     string // of the node
	room    string
	camera  string             // query of the page
	talks   []gatewaytest.Talk // by color
	talkers []*gatewaytest.Talker
}

// encodeTalks encodes a tone, and 180p video in each color, with 10 kbit in a frame.
func encodeTalks(t *testing.T, fps int) []gatewaytest.Talk {
	t.Helper()
	speech := recordingtest.Tone(t).Frames
	talks := make([]gatewaytest.Talk, talkerColors)
	for color := range talks {
		source := fmt.Sprintf("testsrc2=s=320x180:r=%d,drawbox=x=110:y=40:w=100:h=100:t=fill:c=0x%02x%02x%02x", fps, color&1*255, color>>1&1*255, color>>2*255)
		file := recordingtest.FFmpeg(t, "-v", "error", "-f", "lavfi", "-i", source, "-t", "2", "-c:v", "libvpx", "-deadline", "realtime",
			"-g", "30", "-b:v", fmt.Sprint(10*fps, "k"), "-f", "ivf", "pipe:1")
		reader, _, err := ivfreader.NewWith(strings.NewReader(file))
		talks[color] = gatewaytest.Talk{FrameLength: time.Second / time.Duration(fps), Speech: speech}
		for err == nil {
			var frame []byte
			if frame, _, err = reader.ParseNextFrame(); err == nil {
				talks[color].Video = append(talks[color].Video, frame)
			}
		}
		if !errors.Is(err, io.EOF) {
			t.Fatal(err)
		}
	}
	return talks
}

// newLargeCall creates a room with the given number of talkers.
func newLargeCall(t *testing.T, url string, talks []gatewaytest.Talk, talkers int) *largeCall {
	t.Helper()
	c := &largeCall{t: t, url: url, room: fmt.Sprint("hall", talkers), camera: harness.TinyCamera, talks: talks}
	harness.CallAPI(t, "POST", url+"/v1/rooms", map[string]any{"name": c.room, "max_publications": 200}, http.StatusCreated, nil)
	c.addTalkers(talkers)
	return c
}

func talkerName(i int) string { return fmt.Sprint("Talker ", i) }

// addTalkers adds talkers until there are the given number.
func (c *largeCall) addTalkers(total int) {
	c.t.Helper()
	for i := len(c.talkers); i < total; i++ {
		identity := fmt.Sprint("talker-", i)
		way := gatewaytest.Way{Token: c.token(identity, talkerName(i))}
		c.talkers = append(c.talkers, gatewaytest.PublishTalk(c.t, c.url+"/whip/"+c.room+"/"+identity, way, c.talks[i%talkerColors]))
	}
}

// token joins the room and returns the room token.
func (c *largeCall) token(identity, name string) string {
	c.t.Helper()
	var joined struct{ Token string }
	harness.CallAPI(c.t, "POST", c.url+"/v1/rooms/"+c.room+"/join", map[string]any{"identity": identity, "name": name}, http.StatusCreated, &joined)
	return joined.Token
}

// enter joins in a browser and returns when the button was pressed, in Unix milliseconds.
func (c *largeCall) enter(b *gatewaytest.Browser) float64 {
	c.t.Helper()
	c.Guest = openLobby(c.t, b, c.url+"/meet/"+c.room+"?"+c.camera+harness.NoMicrophone, "Ann")
	c.Resize(1280, 800)
	var pressed float64
	c.Eval(`(() => { const now = performance.timeOrigin + performance.now(); document.querySelector('#join').click(); return now; })()`, &pressed)
	return pressed
}

// remoteTiles is a JavaScript expression for the other participants' tiles on the page.
const remoteTiles = `[...document.querySelectorAll('.tile[data-own=false]:not([hidden])')]`

// showsOwnPicture is a JavaScript function that reports whether a tile's video has the
// color of its talker. It returns null if the tile shows no video.
var showsOwnPicture = fmt.Sprintf(`((tile) => {
	const video = tile?.querySelector('video');
	if (!video?.videoWidth || !video.checkVisibility({opacityProperty: true, visibilityProperty: true})) return null;
	const context = new OffscreenCanvas(1, 1).getContext('2d');
	context.drawImage(video, 160, 90, 1, 1, 0, 0, 1, 1);
	const [r, g, b] = context.getImageData(0, 0, 1, 1).data.map((value) => value >> 7);
	return r + 2 * g + 4 * b === tile.querySelector('.tile-name').textContent.split(' ')[1] %% %d;
})`, talkerColors)

func talkerTile(i int) string {
	return fmt.Sprintf(`%s.find((tile) => tile.querySelector('.tile-name').textContent === %s)`, remoteTiles, harness.Quoted(talkerName(i)))
}

// waitForTiles waits until the page shows the given number of talkers, each with its
// own picture.
func (c *largeCall) waitForTiles(count int) {
	c.t.Helper()
	c.WaitFor(fmt.Sprintf(`(all => all.length === %d && all.every(%s))(%s)`, count, showsOwnPicture, remoteTiles), harness.JoinLimit)
}

// positions returns the position of each tile on the page, by name.
func (c *largeCall) positions() map[string]string {
	var all map[string]string
	c.Eval(`Object.fromEntries(`+remoteTiles+`.map((tile) => [tile.querySelector('.tile-name').textContent, tile.style.transform]))`, &all)
	return all
}

// received is what the browser has received on all of its open connections.
type received struct {
	At            float64 // in milliseconds
	Open, Created int     // connections
	Total         float64 // bytes, with headers, padding and RTCP
	Audio         float64 // payload bytes
	Energy        map[string]float64
	Frames        map[string]int // decoded, by stream
}

func (c *largeCall) received() received {
	var r received
	c.Eval(`(async () => {
		const all = window.__probe.connections;
		const r = {Open: 0, Created: all.length, Total: 0, Audio: 0, Energy: {}, Frames: {}};
		await Promise.all(all.map(async (pc, i) => {
			if (pc.connectionState === 'closed') return;
			r.Open++;
			for (const s of (await pc.getStats()).values()) {
				if (s.type === 'transport') r.Total += s.bytesReceived;
				if (s.type !== 'inbound-rtp') continue;
				if (s.kind === 'video') r.Frames[i] = s.framesDecoded ?? 0;
				else [r.Audio, r.Energy[i]] = [r.Audio + s.bytesReceived, s.totalAudioEnergy ?? 0];
			}
		}));
		return {...r, At: performance.now()};
	})()`, &r)
	return r
}

// audibleSince returns the number of audio streams that have played sound.
func (r received) audibleSince(before received) int {
	n := 0
	for stream, energy := range r.Energy {
		if energy-before.Energy[stream] > 1e-4 {
			n++
		}
	}
	return n
}

// movingSince returns the number of video streams that have decoded frames.
func (r received) movingSince(before received) int {
	n := 0
	for stream, frames := range r.Frames {
		if frames > before.Frames[stream] {
			n++
		}
	}
	return n
}

// waitForMoving waits until exactly the given number of video streams are decoded.
func (c *largeCall) waitForMoving(want int) {
	c.t.Helper()
	got := 0
	for deadline := time.Now().Add(harness.JoinLimit); time.Now().Before(deadline); {
		before := c.received()
		time.Sleep(700 * time.Millisecond)
		gatewaytest.Eventually(c.t, fmt.Sprint(want, " video streams are decoded"), func() bool {
			got = c.received().movingSince(before)
			return got >= want
		})
		if got == want {
			return
		}
	}
	c.t.Fatalf("%d video streams are decoded, want %d", got, want)
}

// setHidden tells the page that its tab is hidden or visible. Headless Chromium never
// hides one.
func (c *largeCall) setHidden(hidden bool) {
	c.Eval(fmt.Sprintf(`(Object.defineProperty(document, 'hidden', {value: %v, configurable: true}),
		document.dispatchEvent(new Event('visibilitychange')))`, hidden), nil)
}

// speak lets a talker speak for as long as during takes, and until the browser plays the speech.
// It checks that only one stream does, and returns the fraction that the browser received.
func (c *largeCall) speak(i int, during func()) float64 {
	c.t.Helper()
	talker := c.talkers[i]
	before, spoken, start := c.received(), talker.Spoken(), time.Now()
	talker.SetSpeaking(true)
	during()
	gatewaytest.Eventually(c.t, talkerName(i)+" is heard", func() bool { return c.received().audibleSince(before) > 0 })
	talker.SetSpeaking(false)
	took := time.Since(start)
	after := c.waitForSilence()
	if n := after.audibleSince(before); n != 1 {
		c.t.Errorf("%s is heard on %d streams, want 1", talkerName(i), n)
	}
	// Every stream carries 50 packets of 3 bytes per second while it is silent.
	silence := 0.15 * ((after.At-before.At)*float64(len(after.Energy)) - float64(took.Milliseconds()))
	return (after.Audio - before.Audio - silence) / float64(talker.Spoken()-spoken)
}

// waitForSilence waits until the last speech has been played.
func (c *largeCall) waitForSilence() received {
	c.t.Helper()
	for deadline := time.Now().Add(harness.JoinLimit); time.Now().Before(deadline); {
		before := c.received()
		time.Sleep(500 * time.Millisecond)
		if after := c.received(); after.audibleSince(before) == 0 {
			return after
		}
	}
	c.t.Fatal("sound is played while nobody speaks")
	return received{}
}

// waitForSpeaker waits until a talker is on the page, marked as the speaker.
func (c *largeCall) waitForSpeaker(i int) {
	c.t.Helper()
	c.WaitFor(fmt.Sprintf(`(tile => tile?.dataset.speaking === 'true' && %s(tile))(%s)`, showsOwnPicture, talkerTile(i)), harness.JoinLimit)
}
