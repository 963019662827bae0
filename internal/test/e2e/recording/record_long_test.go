//go:build e2e && long && linux

package recording_test

import (
	"fmt"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/fixture"
	"github.com/sluicemedia/sluice/recording"
	"github.com/sluicemedia/sluice/recording/recordingtest"
	"github.com/sluicemedia/sluice/recording/spool"
)

// TestE2ERecordRealPublishers records ffmpeg and Chromium, and plays each recording to
// its end in Chromium.
func TestE2ERecordRealPublishers(t *testing.T) {
	n := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: append(harness.RecordFlags, "--record-ffmpeg", gatewaytest.Tool(t, "ffmpeg"))})
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	for _, room := range []string{"ffmpeg", "h264", "vp8", "vp9", "av1", "simulcast", "svc"} {
		t.Run(room, func(t *testing.T) {
			switch url := harness.RecordRoom(t, n.URL, room); room {
			case "ffmpeg":
				gatewaytest.StartFFmpeg(t, url, gatewaytest.FFmpegOptions{Size: "640x360"})
			case "simulcast":
				defer harness.PublishEncodings(t, b, n, room, "video/H264", harness.SimulcastEncodings).Close()
			case "svc":
				defer harness.PublishEncodings(t, b, n, room, "video/VP9", `[{scalabilityMode: 'L3T3_KEY'}]`).Close()
			default:
				defer harness.PublishFromPage(t, b, fmt.Sprintf("%s/publish/%s?auto=1&width=640&height=360&codec=%[2]s", n.URL, room)).Close()
			}
			harness.AwaitRecording(t, n.URL, room, recording.Recording)
			harness.Pause(t, 8*time.Second)
			r := harness.StopRecording(t, n.URL, room)
			part := r.Parts[0]
			t.Logf("%s, %d ms, by %s: %+v, gaps %+v", part.File, part.Duration, part.Sync, part.Tracks, part.Missing)
			harness.DecodeRecording(t, r, map[string][]string{"svc": {"-c:v", "libvpx-vp9"}}[room]...)
			whole := r.Complete || len(part.Missing) == 1 && part.Missing[0].At == 0 // the first frame may be incomplete
			if !whole || http.DetectContentType(harness.Request(t, 200, "GET", part.ThumbnailURL, "")) != "image/jpeg" {
				t.Error("want it complete, with a thumbnail")
			}
			p := openPlayer(t, b)
			defer p.Close()
			p.Eval(fmt.Sprintf(`void (v.src = %q, v.playbackRate = 4, v.play())`, part.URL), nil)
			p.WaitFor(`v.ended && !v.error`, harness.JoinLimit)
		})
	}
}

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
	length := time.Minute
	n := gatewaytest.Start(t, fixture.WithRecording)
	all := []*clipRoom{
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
	}
	clips := make(map[string]*recordingtest.Clip)
	for _, b := range all {
		if clips[b.video] == nil {
			clips[b.video] = recordingtest.Video(t, b.video, recordingtest.Large)
		}
		if clips[b.audio] == nil {
			clips[b.audio] = recordingtest.Audio(t, b.audio)
		}
	}
	var sending sync.WaitGroup
	for _, b := range all {
		b.camera = &recordingtest.Sender{Clip: clips[b.video], To: length, Late: b.late, Reports: b.reports}
		b.microphone = &recordingtest.Sender{Clip: clips[b.audio], To: length, Reports: b.reports}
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
		sending.Go(gatewaytest.PublishClips(t, harness.RecordRoom(t, n.URL(), b.room), link.Way(), b.camera, b.microphone).Wait)
	}
	sending.Wait()
	harness.Pause(t, 200*time.Millisecond) // let the last packets cross their links
	files := make(map[string]string)
	for _, b := range all {
		t.Run(b.room, func(t *testing.T) { b.check(t, harness.StopRecording(t, n.URL(), b.room)) })
		files[b.room] = harness.RecordingsOf(t, n.URL(), b.room)[0].Parts[0].URL
	}
	playRecordings(t, files, length, "H264", "VP8", "VP9", "AV1")
	resumeDownload(t, files["H264"])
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

// TestE2ERecordDrain drains the owner of a room that is recorded.
func TestE2ERecordDrain(t *testing.T) {
	c := gatewaytest.StartCluster(t, gatewaytest.ClusterOptions{Flags: harness.RecordFlags})
	camera := &recordingtest.Sender{Clip: recordingtest.Video(t, "H264", recordingtest.Large)}
	gatewaytest.PublishClips(t, harness.RecordRoom(t, c.Balancer.URL, "demo"), gatewaytest.Way{HTTP: c.HTTP()}, camera, &recordingtest.Sender{Clip: recordingtest.Audio(t, "opus")})
	drains := 5
	for range drains {
		harness.Pause(t, 2300*time.Millisecond)
		nodes := harness.AwaitRecording(t, c.Balancer.URL, "demo", recording.Recording).Nodes
		owner := c.Node(nodes[len(nodes)-1])
		owner.Stop(harness.JoinLimit)
		owner.Start()
		owner.WaitReady(harness.JoinLimit)
	}
	harness.Pause(t, 2*time.Second)
	sent := camera.Sent()
	r := harness.StopRecording(t, c.Balancer.URL, "demo")
	offsets, p := recordingtest.Offsets(t, harness.DecodeRecording(t, r)), r.Parts[0]
	var longest int64
	for _, g := range p.Missing {
		longest = max(longest, g.Length)
	}
	t.Logf("recorded by %v: %d frames, %d sent when it was stopped; longest gap %d ms of %+v; beeps %v to %v after their flashes",
		r.Nodes, p.Tracks[0].Frames, sent, longest, p.Missing, offsets[0], offsets[len(offsets)-1])
	if all := harness.RecordingsOf(t, c.Balancer.URL, "demo"); len(all) != 1 || len(r.Nodes) != 1+drains || r.Omitted != nil {
		t.Errorf("got %+v", all)
	}
	if longest > 200 || p.Tracks[0].Frames < sent-6 {
		t.Error("want no gap over 200 ms")
	}
}
