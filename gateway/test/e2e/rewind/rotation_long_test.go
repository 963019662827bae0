//go:build e2e && long && linux

package rewind_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// phoneCamera replaces the camera by one whose frames are 160x96 and need window.rotation. The top
// left quarter of the upright picture is white.
const phoneCamera = `void (navigator.mediaDevices.getUserMedia = async () => {
	const track = new MediaStreamTrackGenerator({kind: 'video'}), writer = track.writable.getWriter();
	const canvas = new OffscreenCanvas(160, 96), context = canvas.getContext('2d');
	setInterval(() => {
		context.fillStyle = 'black';
		context.fillRect(0, 0, 160, 96);
		context.fillStyle = 'white';
		context.fillRect(rotation >= 180 ? 80 : 0, rotation % 270 ? 48 : 0, 80, 48);
		writer.write(new VideoFrame(canvas, {timestamp: 1000 * performance.now(), rotation}));
	}, 100);
	return window.camera = new MediaStream([track]);
})`

// awaitUpright waits until a page shows the picture of phoneCamera upright, at a width.
func awaitUpright(p harness.Page, width int) {
	p.Until(fmt.Sprintf(`((video, context) => {
		if (video.readyState < 2 || video.videoWidth !== %d || video.videoHeight !== 256 - video.videoWidth) return false;
		context.drawImage(video, 0, 0, 8, 8);
		return context.getImageData(2, 2, 1, 1).data[0] > 128;
	})(q('#video'), new OffscreenCanvas(8, 8).getContext('2d'))`, width))
}

func TestE2EPublishPageTurnsThePixels(t *testing.T) {
	s := startShow(t, `"public":true`)
	phone := s.Open(s.URL + "/publish/show?video=none#token=publish-key")
	phone.Until(`!q('#start').disabled`)
	phone.Run(`window.rotation = 0, `+phoneCamera+`, q('#source input[value=camera]').click()`, nil)
	phone.Until(`window.camera instanceof MediaStream && q('#video').srcObject?.getVideoTracks()[0] === camera.getVideoTracks()[0]`)
	phone.Click("#start")
	viewer := s.Watch("/play/show?mode=hls", gatewaytest.PageOptions{})
	awaitUpright(viewer, 160)
	for _, turn := range []struct{ rotation, width int }{{90, 96}, {180, 160}} {
		phone.Run(fmt.Sprintf(`void (window.rotation = %d)`, turn.rotation), nil)
		awaitUpright(viewer, turn.width)
	}
	harness.CheckNoPageErrors(t, phone.Page, viewer.Page)
	s.end(1, func() { phone.Click("#stop") })

	clip := harness.WriteFileIn(t, t.TempDir(), "clip.mp4", []byte(s.Call("GET", "/dvr/show/clip.mp4?from=5m&to=now", "")))
	quarters := recordingtest.FFmpeg(t, "-v", "error", "-noautorotate", "-i", clip, "-vf", "scale=2:2:flags=area", "-r", "30", "-pix_fmt", "gray", "-f", "rawvideo", "-")
	var white [4]int
	for i := range len(quarters) {
		white[i%4] += int(quarters[i] >> 7)
	}
	if white[0] == 0 || white != [4]int{white[0]} {
		t.Errorf("the quarters of the clip are white in %v frames, want only the first", white)
	}
}

func TestE2EPlayerFollowsTheRotation(t *testing.T) {
	s := startShow(t, `"public":true`)
	phone := s.openSite("")
	phone.Run(fmt.Sprintf(`window.rotation = 90, %s, void (window.publisher = new (await import(%q)).Publisher(
		{room: 'show', token: 'publish-key', stream: await navigator.mediaDevices.getUserMedia()}))`, phoneCamera, s.URL+"/client/v1/sluice.js"), nil)
	viewer := s.Watch("/play/show?mode=hls", gatewaytest.PageOptions{})
	awaitUpright(viewer, 96)
	phone.Run(`void (window.rotation = 0)`, nil)
	awaitUpright(viewer, 160)
	turned := time.Now()
	stored := s.awaitSpans(1, "video after the turn", func(last span) bool { return last.To.After(turned) })[0]
	s.end(1, func() { phone.Run(`publisher.close()`, nil) })

	viewer.Visit(s.URL + "/play/show?from=" + rfc3339(stored.From))
	awaitUpright(viewer, 96)
	awaitUpright(viewer, 160)
	viewer.Run(`void (q('#video').pause(), q('#video').currentTime = 2)`, nil)
	awaitUpright(viewer, 96)
	harness.CheckNoPageErrors(t, viewer.Page)
}
