//go:build e2e && linux

package rtsp

import (
	"fmt"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/test/camera"
)

func TestE2EGStreamer(t *testing.T) {
	cases := []struct{ video, audio, want string }{
		{"x264enc tune=zerolatency key-int-max=10 ! rtph264pay", "avenc_aac ! rtpmp4gpay", "H264 AAC"},
		{"x265enc tune=zerolatency speed-preset=ultrafast key-int-max=10 ! rtph265pay", "avenc_aac ! rtpmp4apay", "H265 AAC"},
		{"vp8enc deadline=1 keyframe-max-dist=10 ! rtpvp8pay", "opusenc ! rtpopuspay", "VP8 opus"},
		{"vp9enc deadline=1 lag-in-frames=0 keyframe-max-dist=10 ! rtpvp9pay", "lamemp3enc ! rtpmpapay", "VP9 MP3"},
		{"jpegenc ! rtpjpegpay", "alawenc ! rtppcmapay", "JPEG PCMA"},
	}
	var pipelines []string
	for _, c := range cases {
		pipelines = append(pipelines, "videotestsrc is-live=true ! video/x-raw,format=I420,width=160,height=96,framerate=25/1 ! "+c.video+
			" name=pay0 audiotestsrc is-live=true ! audioconvert ! "+c.audio+" name=pay1")
	}
	port := camera.StartGStreamer(t, 0, pipelines...).Port
	for i, c := range cases {
		t.Run(c.want, func(t *testing.T) {
			r := mustPull(t, fmt.Sprintf("rtsp://admin:p%%40ss:w%%2Frd@127.0.0.1:%d/%d", port, i))
			last := map[bool]bridge.Frame{}
			for min(last[true].PTS, last[false].PTS) < time.Second/2 {
				f, err := r.Read()
				if err != nil || f.PTS > 20*time.Second {
					t.Fatalf("got %v at %v, want both tracks", err, f.PTS)
				}
				if before, ok := last[f.Format.Video]; ok && f.PTS < before.PTS {
					t.Errorf("%s: got %v after %v", f.Format.Codec, f.PTS, before.PTS)
				}
				last[f.Format.Video] = f
			}
			if got := last[true].Format.Codec + " " + last[false].Format.Codec; got != c.want {
				t.Errorf("got %s, want %s", got, c.want)
			}
		})
	}
}
