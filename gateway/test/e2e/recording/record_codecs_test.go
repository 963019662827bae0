//go:build e2e && long && linux

package recording_test

import (
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/recording/recordingtest"
	"github.com/sluicemedia/sluice/recording/spool"
)

// The lengths of the recordings. Losses need a long one to show how many remain.
const clipLength, lossyLength = 8 * time.Second, time.Minute

// clipRoom is one publisher of TestE2ERecordCodecs.
type clipRoom struct {
	room, video, audio string
	late, reports      time.Duration
	loss               float64 // in both directions, at a round trip of 50 ms

	camera, microphone *recordingtest.Sender
}

// TestE2ERecordCodecs records flashes and beeps over WHIP in every codec, with late or
// missing sender reports and over lossy links. Chromium plays the codecs that it
// supports.
func TestE2ERecordCodecs(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Access-Control-Allow-Origin", "*")
		http.FileServer(http.Dir(dir)).ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	clips, urls := make(map[string]*recordingtest.Clip), make(map[string]string)
	for _, b := range []*clipRoom{
		{room: "H264", video: "H264", audio: "opus"},
		{room: "H265", video: "H265", audio: "opus"},
		{room: "VP8", video: "VP8", audio: "opus"},
		{room: "VP9", video: "VP9", audio: "opus"},
		{room: "AV1", video: "AV1", audio: "opus"},
		{room: "PCMU", video: "H264", audio: "PCMU"},
		{room: "PCMA", video: "VP8", audio: "PCMA"},
		{room: "G722", video: "H264", audio: "G722"},
		{room: "video-300ms-late", video: "H264", audio: "opus", late: 300 * time.Millisecond},
		{room: "reports-after-5s", video: "H264", audio: "opus", late: 300 * time.Millisecond, reports: 5 * time.Second},
		{room: "no-reports", video: "H264", audio: "opus", reports: recordingtest.Never},
		{room: "loss-1", video: "H264", audio: "opus", loss: 0.01},
		{room: "loss-5", video: "H264", audio: "opus", loss: 0.05},
	} {
		if clips[b.video] == nil {
			clips[b.video] = recordingtest.Video(t, b.video, recordingtest.Large)
		}
		if clips[b.audio] == nil {
			clips[b.audio] = recordingtest.Audio(t, b.audio)
		}
		t.Run(b.room, func(t *testing.T) {
			var r fixture.RecordingJSON
			var media string
			sim.Run(t, func(t *testing.T) { r, media = b.record(t, clips[b.video], clips[b.audio]) })
			name := b.room + filepath.Ext(r.Parts[0].File)
			fixture.WriteFile(t, filepath.Join(dir, name), media)
			urls[b.room] = server.URL + "/" + name
			r.Parts[0].URL = urls[b.room]
			b.check(t, r)
		})
	}
	playRecordings(t, urls, clipLength, "H264", "VP8", "VP9", "AV1")
}

// record publishes in virtual time, so that the machine affects neither the repair of losses nor
// the times of arrival. It returns the recording and its file.
func (b *clipRoom) record(t *testing.T, video, audio *recordingtest.Clip) (r fixture.RecordingJSON, media string) {
	t.Helper()
	length := clipLength
	if b.loss > 0 {
		length = lossyLength
	}
	n := fixture.Start(t, fixture.WithRecording)
	n.CreateRoom(t, "", `{"name":"demo","record":"auto"}`)
	b.camera = &recordingtest.Sender{Clip: video, To: length, Late: b.late, Reports: b.reports}
	b.microphone = &recordingtest.Sender{Clip: audio, To: length, Reports: b.reports}
	link := gatewaytest.NewUDPRelay(t, n.MediaAddr(), 1, nil, nil)
	b.microphone.Edit = func(at time.Duration, _ *recordingtest.Frame) {
		var now gatewaytest.Impairment
		if b.loss > 0 {
			now.Delay = 25 * time.Millisecond
		}
		if at > time.Second/2 && at < length-time.Second/2 { // loss of the first or last packets cannot be detected
			now.Loss = b.loss
		}
		link.Up.Set(now)
		link.Down.Set(now)
	}
	gatewaytest.PublishClips(t, n.URL()+"/whip/demo", link.Way(), b.camera, b.microphone).Wait()
	time.Sleep(200 * time.Millisecond) // let the last packets cross their link
	api := fixture.RecordingClient{T: t, Node: n}
	api.Do(200, "POST", "/v1/recordings/"+api.IDs()[0]+"/stop", "")
	r = api.Await("the recording is ready", fixture.AllEnded)[0]
	return r, api.Do(200, "GET", strings.TrimPrefix(r.Parts[0].URL, n.URL()), "").Body
}

func (b *clipRoom) check(t *testing.T, r fixture.RecordingJSON) {
	t.Helper()
	offsets, p := recordingtest.Offsets(t, harness.DecodeRecording(t, r)), r.Parts[0]
	video, audio := p.Tracks[0], p.Tracks[1]
	median, spread := offsets[len(offsets)/2], offsets[len(offsets)-1]-offsets[0]
	t.Logf("%s: %d of %d video frames, %d of %d audio frames, %d gaps, no warning; by %s the beep is %v after the flash, spread %v",
		p.File, video.Frames, b.camera.Sent(), audio.Frames, b.microphone.Sent(), len(p.Missing), p.Sync, median, spread)
	listed := 0.0 // video frames
	for _, g := range p.Missing {
		if g.Reason != spool.Loss || b.loss == 0 {
			t.Errorf("got the gap %+v", g)
		} else if g.Kind == "video" {
			listed += float64(g.Length) * 30 / 1000
		}
	}
	if video.Frames+int(listed+0.5) != b.camera.Sent() || audio.Frames+int(audio.Lost) != b.microphone.Sent() || r.Complete != (len(p.Missing) == 0) {
		t.Errorf("the manifest's gaps do not match the missing frames: %+v", r)
	}
	// One unrecovered packet loses the frames up to the next keyframe, at most a
	// second.
	if most := b.loss / 5 * float64(b.camera.Sent()); listed > most {
		t.Errorf("%.0f frames are missing, want %.0f at most", listed, most)
	}
	sync, limit := "reports", 20*time.Millisecond
	if b.reports == recordingtest.Never {
		sync, limit = "arrival", 100*time.Millisecond
	}
	if p.Sync != sync || median.Abs() >= limit || b.loss == 0 && spread >= 10*time.Millisecond {
		t.Errorf("want it by %s, within %v, and a spread below 10 ms", sync, limit)
	}
}
