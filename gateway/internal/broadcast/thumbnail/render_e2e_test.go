//go:build e2e

package thumbnail

import (
	"bytes"
	"context"
	"fmt"
	"image/jpeg"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/rtc/frameio"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// describe returns the size of a JPEG and the colours of its top left and bottom right corners.
func describe(b []byte, err error) string {
	if err != nil {
		return err.Error()
	}
	picture, err := jpeg.Decode(bytes.NewReader(b))
	if err != nil {
		return err.Error()
	}
	colour := func(x, y int) byte {
		r, g, b, _ := picture.At(x, y).RGBA()
		return ".RGYBMCW"[r>>15|g>>15<<1|b>>15<<2]
	}
	size := picture.Bounds().Size()
	return fmt.Sprintf("%dx%d %c%c", size.X, size.Y, colour(5, 5), colour(size.X-5, size.Y-5))
}

func TestE2EThumbnailShowsTheLatestFrame(t *testing.T) {
	// Red, and blue at the bottom in the last of ten frames, which follows B-frames.
	file := recordingtest.FFmpeg(t, strings.Fields("-v error -f lavfi -i color=red:s=480x270,drawbox=y=135:c=blue:t=fill:enable='eq(n,9)' "+
		"-frames:v 10 -c:v libx264 -preset veryfast -x264-params scenecut=0 -f flv -flvflags no_duration_filesize -")...)
	for _, path := range []string{"/usr/bin/ffmpeg", recordingtest.Program(t)}[:testwait.Size(1, 2)] {
		s := newService(t, path, 0)
		p := publish(t, s, "main", webrtc.MimeTypeH264)
		arrived, err := frameio.Tap(p.track, nil)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(arrived.Close)
		sendClip := func() { // and wait until the track has all of it
			r := frameio.NewFLVReader(strings.NewReader(file))
			for f, err := r.Read(); err == nil; f, err = r.Read() {
				p.send(f.Data)
			}
			ctx, cancel := context.WithTimeout(t.Context(), testwait.HangGuard)
			defer cancel()
			for range 10 {
				if _, err := arrived.Read(ctx); err != nil {
					t.Fatal(err)
				}
			}
		}
		shows := func(want string) {
			testwait.Eventually(t, "the thumbnail is "+want, func() bool { return describe(s.Get(t.Context(), "room", "main")) == want })
		}
		sendClip()
		shows("320x180 RB")

		// Nothing has arrived since, so no request needs ffmpeg.
		cpu := s.ffmpeg.CPU()
		s.entry(key{"room", "main", "main"}).made = time.Time{}
		var requests sync.WaitGroup
		for range 20 {
			requests.Go(func() { shows("320x180 RB") })
		}
		requests.Wait()
		if s.ffmpeg.CPU() != cpu {
			t.Error("ffmpeg ran again for the same frame")
		}

		p.SetRotation(90)
		sendClip()
		shows("180x320 BR")

		if _, err := s.rooms.Mute("room", "main", sfu.Muted{Video: true}); err != nil {
			t.Fatal(err)
		}
		if got := describe(s.Get(t.Context(), "room", "main")); !strings.Contains(got, "muted") {
			t.Errorf("got %s after a mute, want a problem", got)
		}
	}
}
