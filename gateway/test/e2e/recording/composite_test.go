//go:build e2e && long && linux

package recording_test

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/base/objectstore/storetest"
	"github.com/sluicemedia/sluice/recording"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// composeLimit is the hang guard for rendering a composite.
const composeLimit = 4 * time.Minute

// meetingSpeaker sends one colour and silence. In each second of a turn it adds a quiet tone, a flash and a beep.
type meetingSpeaker struct {
	video, audio *recordingtest.Sender
	turn         atomic.Pointer[[2]int] // its first second, and the one after its last
}

func newMeetingSpeaker(t *testing.T, codec, color string) *meetingSpeaker {
	t.Helper()
	s, beep := new(meetingSpeaker), recordingtest.Audio(t, "opus")
	speaks := func(at time.Duration) bool {
		turn, second := s.turn.Load(), int(at/time.Second)
		return turn != nil && turn[0] <= second && second < turn[1]
	}
	s.video = &recordingtest.Sender{Clip: recordingtest.Plain(t, codec, recordingtest.Picture{Width: 320, Height: 180, Kbps: 100}, color)}
	s.video.Edit = func(at time.Duration, f *recordingtest.Frame) {
		if !speaks(at) && f.N >= 15 {
			f.Data = nil
		}
	}
	s.audio = &recordingtest.Sender{Clip: recordingtest.Tone(t), Edit: func(at time.Duration, f *recordingtest.Frame) {
		if !speaks(at) {
			f.Data = []byte{0xf8, 0xff, 0xfe}
		} else if f.N >= 23 && f.N < 33 {
			f.Data = beep.Frames[f.N]
		}
	}}
	return s
}

// speak takes a turn, from the next whole second, and waits for its end.
func (s *meetingSpeaker) speak(t *testing.T, seconds int) {
	t.Helper()
	from := s.audio.Sent()/50 + 1
	s.turn.Store(&[2]int{from, from + seconds})
	gatewaytest.Eventually(t, "the turn is over", func() bool { return s.audio.Sent() >= 50*(from+seconds) })
}

// compositeProbe adds functions to the recordings page that examine its video as Chromium decodes it.
const compositeProbe = `(() => {
	const video = q('video');
	const pixelsAt = async (time) => {
		const shown = new Promise((resolve) => video.requestVideoFrameCallback((_, frame) => resolve(frame.mediaTime)));
		video.currentTime = time;
		const mediaTime = await shown;
		const canvas = new OffscreenCanvas(100, 100).getContext('2d');
		canvas.drawImage(video, 0, 0, 100, 100);
		const { data } = canvas.getImageData(0, 0, 100, 100);
		const names = ['dark', 'blue', 'lime', 'cyan', 'red', 'magenta', 'yellow', 'white'];
		return { mediaTime, colors: Array.from({ length: 10000 }, (_, i) => names[data[4 * i] >> 7 << 2 | data[4 * i + 1] >> 7 << 1 | data[4 * i + 2] >> 7]) };
	};
	// colorsAt returns the colours at points in percent.
	window.colorsAt = async (time, points) => {
		const { colors } = await pixelsAt(time);
		return points.map(([x, y]) => colors[100 * y + x]).join(' ');
	};
	window.beeps = async () => {
		const audio = await new OfflineAudioContext(1, 1, 48000).decodeAudioData(await (await fetch(video.src)).arrayBuffer());
		const times = [];
		audio.getChannelData(0).forEach((v, i) => { if (v > 0.35 && !(i / 48000 < times.at(-1) + 0.25)) times.push(i / 48000); });
		return times;
	};
	// flashNear returns when a flash begins within 130 ms of a time, or -1.
	window.flashNear = async (time) => {
		for (let n = -4; n <= 4; n++) {
			const { mediaTime, colors } = await pixelsAt((Math.round(30 * time) + n + 0.5) / 30);
			if (colors.filter((c) => c === 'white').length > 200) return mediaTime;
		}
		return -1;
	};
})()`

// TestE2EComposite records a meeting from its page: Ada stays, Cleo leaves early, Bob joins late
// and shares a screen. Chromium plays the composite in both layouts.
func TestE2EComposite(t *testing.T) {
	t.Parallel()
	harness.RaiseComposers(t)
	keys := harness.WriteFileIn(t, t.TempDir(), "keys.txt", []byte("publish-key demo publish\nrecord-key demo record\n"))
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: []string{"--turn", "off", "--auth-token-file", keys, "--record-min-free", "0"}})
	ada, cleo, bob := newMeetingSpeaker(t, "H264", "red"), newMeetingSpeaker(t, "VP8", "magenta"), newMeetingSpeaker(t, "H264", "lime")
	screen := &recordingtest.Sender{Clip: recordingtest.Plain(t, "VP8", recordingtest.Picture{Width: 960, Height: 600, Kbps: 200}, "blue")}
	screen.Edit = func(_ time.Duration, f *recordingtest.Frame) {
		if f.N >= 15 {
			f.Data = nil
		}
	}
	p := harness.Page{Page: gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{}).Open(node.URL+"/recordings/demo#token=record-key", gatewaytest.PageOptions{Light: true})}
	p.WaitText("#empty", "no recordings")
	publish := func(identity, name, suffix string, senders ...*recordingtest.Sender) *gatewaytest.ClipPublisher {
		var joined struct{ Token, WHIP string }
		p.Run(fmt.Sprintf(`fetch('/v1/rooms/demo/join', {method: 'POST', headers: {Authorization: 'Bearer publish-key', 'Content-Type': 'application/json'},
			body: JSON.stringify({identity: %q, name: %q})}).then((r) => r.json())`, identity, name), &joined)
		return gatewaytest.PublishClips(t, joined.WHIP+suffix, gatewaytest.Way{Token: joined.Token}, senders...)
	}
	publish("ada", "Ada Lovelace", "", ada.video, ada.audio)
	ada.speak(t, 0)
	p.Run(`(q('#start-layout').value = 'grid', q('#start').click())`, nil)
	p.WaitText(".recording .pill", "Recording")
	leaving := publish("cleo", `Cléo 'C',[0:v];%{n}`, "", cleo.video, cleo.audio)
	cleo.speak(t, 3) // beeps 0 to 2
	publish("bob", "Bob", "", bob.video, bob.audio)
	ada.speak(t, 2) // 3 and 4
	leaving.Close()
	bob.speak(t, 4) // 5 to 8
	sharing := publish("bob", "Bob", "-screen", screen)
	bob.speak(t, 2) // 9 and 10
	sharing.Close()
	ada.speak(t, 3) // 11 to 13
	p.WaitText(".recording .facts", "One video follows")
	p.Click(".recording .act")

	p.WaitFor(`document.querySelector('#composite-progress').value > 0.1`, composeLimit)
	p.Screenshot("composite-progress")
	p.WaitText("#part", "Ada Lovelace")
	p.Run(compositeProbe, nil)
	checkMeeting(t, p, "grid", []meetingView{
		{1, "[25,50],[75,50]", "red magenta"},
		{3, "[25,25],[75,25],[50,75]", "red magenta lime"},
		{9, "[40,50],[90,40],[90,60]", "blue red lime"},
		{12, "[25,50],[75,50]", "red lime"},
	})
	checkCompositeAccess(t, p)

	p.Run(`(q('#layout').value = 'speaker', q('#layout').dispatchEvent(new Event('change')))`, nil)
	p.Click("#compose")
	p.Click("#sure-yes")
	checkMeeting(t, p, "speaker", []meetingView{
		{1, "[40,50],[90,50]", "magenta red"},
		{7, "[40,50],[90,50]", "lime red"},
		{9, "[40,50],[90,40],[90,60]", "blue red lime"},
		{12, "[40,50],[90,50]", "red lime"},
	})
	p.Resize(390, 844)
	p.Until(`document.documentElement.scrollWidth <= 390`)
	p.Screenshot("composite-phone")
}

// meetingView is what the picture shows just after a beep: the colours at some points, in percent.
type meetingView struct {
	beep           int
	points, colors string
}

// checkMeeting waits until the page plays the composite, and checks its lip sync and its picture.
func checkMeeting(t *testing.T, p harness.Page, layout string, views []meetingView) {
	t.Helper()
	p.WaitFor(fmt.Sprintf(`document.querySelector('#facts').textContent.includes('Everyone (%s)')`, layout), composeLimit)
	p.Run(`(Object.assign(q('video'), {muted: true}).play())`, nil)
	p.Until(`q('video').currentTime > 1 && q('video').videoWidth === 1280 && q('video').webkitAudioDecodedByteCount > 0`)
	p.Run(`q('video').pause()`, nil)
	var beeps, offsets []float64
	p.Run(`beeps()`, &beeps)
	if len(beeps) != 14 {
		t.Fatalf("%s: got beeps at %v s, want 14", layout, beeps)
	}
	for i, view := range views {
		var got string
		p.Run(fmt.Sprintf(`colorsAt(%f, [%s])`, beeps[view.beep]+0.2, view.points), &got)
		if got != view.colors {
			t.Errorf("%s, after beep %d: got %q, want %q", layout, view.beep, got, view.colors)
		}
		p.Screenshot(fmt.Sprintf("composite-%s-%d", layout, i))
	}
	for _, beep := range beeps {
		var flash float64
		p.Run(fmt.Sprintf(`flashNear(%f)`, beep), &flash)
		offsets = append(offsets, math.Round(1000*(beep-flash)))
	}
	t.Logf("%s: in Chromium the beeps follow their flashes by %v ms", layout, offsets)
	if slices.Min(offsets) < -50 || slices.Max(offsets) > 50 {
		t.Errorf("%s: want audio and video within 50 ms", layout)
	}
	p.Run(`(q('video').currentTime = q('video').duration - 1, q('video').play())`, nil)
	p.Until(`q('video').ended && !q('video').error`)
}

// checkCompositeAccess checks that the composite's key opens nothing else, and no other key opens it.
func checkCompositeAccess(t *testing.T, p harness.Page) {
	t.Helper()
	var urls []string
	p.Run(`[q('.recording').item.composite.url, q('.recording').item.parts[0].url]`, &urls)
	video, key, _ := strings.Cut(urls[0], "?")
	part, partKey, _ := strings.Cut(urls[1], "?")
	resumeDownload(t, urls[0])
	harness.Request(t, 401, "GET", video, "")
	harness.Request(t, 401, "GET", video+"?"+partKey, "")
	harness.Request(t, 401, "GET", part+"?"+key, "")
	harness.Request(t, 401, "POST", urls[0], `{"layout":"speaker"}`)
}

// compositeHooks collects the distinct webhook IDs.
type compositeHooks struct {
	mu  sync.Mutex // guards ids
	ids []string
}

func (h *compositeHooks) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body)
	h.mu.Lock()
	defer h.mu.Unlock()
	if id := r.Header.Get("webhook-id"); !slices.Contains(h.ids, id) {
		h.ids = append(h.ids, id)
	}
}

func (h *compositeHooks) await(t *testing.T, recording, event string) {
	t.Helper()
	gatewaytest.Eventually(t, "the webhook "+event+" arrives", func() bool {
		h.mu.Lock()
		defer h.mu.Unlock()
		return slices.Contains(h.ids, "evt_"+recording+"_"+event)
	})
}

// awaitComposite polls a recording until cond is true for its composite.
func awaitComposite(t *testing.T, url string, cond func(*recording.Composite) bool) *recording.Composite {
	t.Helper()
	for deadline := time.Now().Add(composeLimit); ; harness.Pause(t, 10*time.Millisecond) {
		var m recording.Manifest
		if err := json.Unmarshal(harness.Request(t, 200, "GET", url, ""), &m); err != nil {
			t.Fatal(err)
		}
		if m.Composite != nil && cond(m.Composite) {
			return m.Composite
		}
		if time.Now().After(deadline) || m.Composite != nil && m.Composite.State == recording.CompositeFailed {
			t.Fatalf("got the state %s %q and the composite %+v", m.State, m.Error, m.Composite)
		}
	}
}

func isRendering(c *recording.Composite) bool {
	return c.State == recording.CompositeRunning && c.Progress > 0.1
}

func isComposed(c *recording.Composite) bool { return c.State == recording.CompositeReady }

// TestE2ECompositeSurvives takes a composite through a kill, the store, the loss of its node, a
// failure and a deletion.
func TestE2ECompositeSurvives(t *testing.T) {
	program, store, hooks := gatewaytest.Build(t), storetest.Start(t), new(compositeHooks)
	t.Setenv("AWS_ACCESS_KEY_ID", store.AccessKey)
	t.Setenv("AWS_SECRET_ACCESS_KEY", store.SecretKey)
	receiver := httptest.NewServer(hooks)
	defer receiver.Close()
	secrets := harness.WriteFileIn(t, t.TempDir(), "secrets", []byte(fixture.WebhookSecret))
	run := func(data, ffmpeg string) *gatewaytest.Binary {
		return gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Command: []string{program}, Flags: []string{
			"--turn", "off", "--data", data, "--ffmpeg", ffmpeg, "--record-min-free", "0", "--record-store", store.URL,
			"--webhook-url", receiver.URL, "--webhook-secret-file", secrets,
		}})
	}
	data, ffmpegs, raised := t.TempDir(), gatewaytest.FFmpegs(t), harness.RaiseComposers(t)
	node := run(data, ffmpegs[0])
	camera := newMeetingSpeaker(t, "H264", "red")
	publisher := gatewaytest.PublishClips(t, node.URL+"/whip/demo", gatewaytest.Way{}, camera.video, camera.audio)
	camera.speak(t, 0)
	harness.Request(t, 201, "POST", node.URL+"/v1/rooms/demo/recordings", `{"compose":"grid"}`)
	camera.speak(t, 4)
	publisher.Close()
	id := harness.RecordingsOf(t, node.URL, "demo")[0].ID
	path, dir := "/v1/recordings/"+id, filepath.Join("recordings", id)
	harness.Request(t, 200, "POST", node.URL+path+"/stop", "")

	awaitComposite(t, node.URL+path, isRendering)
	if running := harness.ProcessesUsing(data); len(running) != 1 {
		t.Errorf("got the processes %v, want one", running)
	}
	gatewaytest.Eventually(t, "ffmpeg has had the nice value 19", func() bool { return raised.Load() > 0 })
	harness.Request(t, 409, "GET", node.URL+path+"/composite", "")
	_ = node.Process.Stop(syscall.SIGKILL, harness.JoinLimit) // the exit status reports the signal
	gatewaytest.Eventually(t, "ffmpeg has ended", func() bool { return len(harness.ProcessesUsing(data)) == 0 })
	node = run(data, ffmpegs[0])
	wantStored := func(data, event string) {
		c := awaitComposite(t, node.URL+path, isComposed)
		hooks.await(t, id, event)
		gatewaytest.Eventually(t, "the media is only in the store", func() bool {
			left, _ := filepath.Glob(filepath.Join(data, dir, "*"))
			return len(left) == 1
		})
		video := harness.Request(t, 200, "GET", node.URL+path+"/composite", "")
		if sum := fmt.Sprintf("%x", sha256.Sum256(video)); sum != c.SHA256 || !strings.Contains(string(store.Object("demo/"+id+"/recording.json")), sum) {
			t.Errorf("got the hash %s, want %s, also in the stored manifest", sum, c.SHA256)
		}
		resumeDownload(t, node.URL+path+"/composite")
		if offsets := recordingtest.Offsets(t, harness.WriteFileIn(t, t.TempDir(), "video.mp4", video)); len(offsets) != 4 || max(-offsets[0], offsets[3]) > 50*time.Millisecond {
			t.Errorf("got beeps %v after their flashes, want 4 within 50 ms", offsets)
		}
	}
	wantStored(data, "composed_1")

	// The node is lost while it composes again. Another fails, takes it over, and forgets it.
	harness.Request(t, 202, "POST", node.URL+path+"/composite", `{"layout":"speaker"}`)
	awaitComposite(t, node.URL+path, isRendering)
	_ = node.Process.Stop(syscall.SIGKILL, harness.JoinLimit) // as above
	data = t.TempDir()
	broken := filepath.Join(t.TempDir(), "broken")
	script := fmt.Sprintf("#!/bin/sh\ncase \"$*\" in *filter_complex\\ *) test -e %s && echo out of order >&2 && exit 1; esac\nexec %s \"$@\"\n", broken, ffmpegs[1])
	for _, name := range []string{broken, broken + ".sh"} {
		if err := os.WriteFile(name, []byte(script), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	node = run(data, broken+".sh")
	awaitComposite(t, node.URL+path, func(c *recording.Composite) bool { return c.State == recording.CompositeQueued })
	harness.Request(t, 202, "POST", node.URL+path+"/composite", "")
	awaitComposite(t, node.URL+path, func(c *recording.Composite) bool { return strings.HasSuffix(c.Error, "out of order") })
	hooks.await(t, id, "compose_failed_3")
	harness.DecodeRecording(t, harness.RecordingsOf(t, node.URL, "demo")[0])
	if err := os.Remove(broken); err != nil {
		t.Fatal(err)
	}
	harness.Request(t, 202, "POST", node.URL+path+"/composite", "")
	wantStored(data, "composed_4")
	gatewaytest.Eventually(t, "the node has let go of the recording", func() bool { _, err := os.Stat(filepath.Join(data, dir)); return err != nil })
	resumeDownload(t, node.URL+path+"/composite")

	harness.Request(t, 202, "POST", node.URL+path+"/composite", `{"layout":"grid"}`)
	awaitComposite(t, node.URL+path, isRendering)
	harness.Request(t, 204, "DELETE", node.URL+path, "")
	left, _ := filepath.Glob(filepath.Join(data, dir+"*"))
	if running := harness.ProcessesUsing(data); len(running) > 0 || left != nil || len(store.Objects()) > 0 || store.Uploads() > 0 {
		t.Errorf("the deletion left the processes %v, the files %v and the objects %v", running, left, store.Objects())
	}
	harness.Request(t, 404, "GET", node.URL+path, "")
}
