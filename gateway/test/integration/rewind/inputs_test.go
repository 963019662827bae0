//go:build e2e

package rewind_test

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/bluenviron/mediacommon/v2/pkg/formats/fmp4"

	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/media/mp4"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// videoWithKeyframesAt is numbered video that has keyframes only at some seconds.
func videoWithKeyframesAt(seconds ...int) *recordingtest.Sender {
	video := fixture.NumberedVideo(0)
	number := video.Edit
	video.Edit = func(at time.Duration, f *recordingtest.Frame) {
		if f.N == 0 && !slices.Contains(seconds, int(at.Round(time.Second).Seconds())) {
			f.Data = video.Clip.Frames[1]
		}
		number(at, f)
	}
	return video
}

func TestRangeBeginsAtAKeyframe(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.WithDVR)
		n.CreateRoom(t, "", dvrRoom)
		fixture.HLSPublish(t, n, "demo", "", videoWithKeyframesAt(0, 2, 4, 8, 90))
		time.Sleep(100 * time.Second)
		start := fixture.DVRSpans(t, n)[0].From
		query := fixture.DVRRange(start.Add(72*time.Second), start.Add(85*time.Second))
		playlist := fixture.DVROpen(t, n, fixture.DVRIndex+query)
		// The keyframe at 4 s begins the piece that has the one at 8 s, unless that begins its own.
		if frames := fixture.FrameNumbers(playlist.Media(t, n)); frames[0] != 4*30 && frames[0] != 8*30 || !strings.Contains(playlist.Text, "TIME-OFFSET=6") {
			t.Errorf("got the frames %v in\n%s\nwant a keyframe first, and an offset to 72 s", runs(frames), playlist.Text)
		}
		if frames := fixture.FrameNumbers(fixture.HLSGet(t, n, "", fixture.DVRClip+query).Body); len(runs(frames)) != 1 || frames[0] != 8*30 {
			t.Errorf("got the frames %v in the clip, want those from 8 s on", runs(frames))
		}
	})
}

// TestListedSegmentsBeginWithKeyframes follows a growing playlist whose beginning expires.
func TestListedSegmentsBeginWithKeyframes(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.WithDVR)
		n.CreateRoom(t, "", `{"name":"demo","hls":true,"dvr":{"keep":60}}`)
		keyframes := []int{0, 10, 40, 48, 70, 80}
		fixture.HLSPublish(t, n, "demo", "", videoWithKeyframesAt(keyframes...))
		time.Sleep(12 * time.Second)
		seen, early := 0, fixture.DVROpen(t, n, fixture.DVRIndex)
		for round := range 12 {
			if round < 7 { // its target duration is too short for the second GOP, and must not change
				early = fixture.DVRLoad(t, n, early.Path)
			}
			p := fixture.DVROpen(t, n, fixture.DVRIndex)
			first, _ := strconv.Atoi(regexp.MustCompile(`MEDIA-SEQUENCE:(\d+)`).FindStringSubmatch(p.Text)[1])
			for i, path := range p.Segments {
				want := fmt.Sprintf("%d-%d", 30*keyframes[first+i], 30*keyframes[first+i+1]-1)
				if got := framesIn(fixture.HLSGet(t, n, "", path).Body); got != want {
					t.Fatalf("got the frames %s in %s of\n%s\nwant %s", got, path, p.Text, want)
				}
			}
			seen = first + len(p.Segments)
			time.Sleep(7 * time.Second)
		}
		if seen != len(keyframes)-1 {
			t.Errorf("got %d segments, want one for each complete GOP", seen)
		}
	})
}

// TestLateTrackHasNoGaps reconnects with a track that the span has not had.
func TestLateTrackHasNoGaps(t *testing.T) {
	t.Parallel()
	for late, first := range map[string]func() *recordingtest.Sender{"audio": fixture.HLSVideo, "source": fixture.HLSAudio} {
		sim.Run(t, func(t *testing.T) {
			n := fixture.Start(t, fixture.WithDVR)
			n.CreateRoom(t, "", dvrRoom)
			p := fixture.HLSPublish(t, n, "demo", "", first())
			time.Sleep(13 * time.Second)
			p.Close()
			fixture.HLSPublish(t, n, "demo", "", fixture.HLSVideo(), fixture.HLSAudio())
			time.Sleep(10 * time.Second)
			playlist := fixture.DVRLoad(t, n, strings.Replace(fixture.DVROpen(t, n, fixture.DVRIndex).Path, "source", late, 1))
			var parts fmp4.Parts
			for _, path := range playlist.Segments {
				if err := parts.Unmarshal([]byte(fixture.HLSGet(t, n, "", path).Body)); err != nil {
					t.Fatal(err)
				}
			}
			if strings.Contains(playlist.Text, "EXT-X-GAP") || len(parts) < max(3, len(playlist.Segments)) {
				t.Fatalf("got %d fragments in\n%s\nwant media in each segment", len(parts), playlist.Text)
			}
			end := int64(parts[0].Tracks[0].BaseTime)
			for i, part := range parts {
				const twoAudioFrames = 1920
				start := int64(part.Tracks[0].BaseTime)
				if max(start-end, end-start) > twoAudioFrames {
					t.Errorf("%s: got fragment %d at %d, want it at %d", late, i, start, end)
				}
				end = start
				for _, s := range part.Tracks[0].Samples {
					end += int64(s.Duration)
				}
			}
		})
	}
}

func TestShowShorterThanAGOP(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.WithDVR)
		n.CreateRoom(t, "", dvrRoom)
		video := videoWithKeyframesAt(0)
		video.To = 6 * time.Second
		p := fixture.HLSPublish(t, n, "demo", "", video)
		p.Wait()
		time.Sleep(100 * time.Millisecond)
		p.Close()
		time.Sleep(5 * time.Second)
		if got := runs(fixture.FrameNumbers(fixture.HLSGet(t, n, "", fixture.DVRClip+"?from=1m&to=now").Body)); !slices.Equal(got, []string{"0-179"}) {
			t.Errorf("got the frames %v, want all 180", got)
		}
	})
}

// TestLateLayerCostsNoBeginning has a second simulcast layer that starts with the same delay as a rung.
func TestLateLayerCostsNoBeginning(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.WithDVR)
		n.CreateRoom(t, "", dvrRoom)
		first := videoWithKeyframesAt(0, 4, 8, 12)
		late := &recordingtest.Sender{Clip: recordingtest.FakeVideo("H264", recordingtest.Large), RID: "h", From: 2 * time.Second}
		first.RID = "l"
		fixture.HLSPublish(t, n, "demo", "", first, late)
		time.Sleep(20 * time.Second)
		start := fixture.DVRSpans(t, n)[0].From
		if frames := fixture.FrameNumbers(fixture.HLSGet(t, n, "", fixture.DVRClip+fixture.DVRRange(start, start.Add(5*time.Second))).Body); len(frames) == 0 || frames[0] != 0 {
			t.Errorf("got the frames %v, want the first layer from its first frame on", runs(frames))
		}
		if index := fixture.HLSGet(t, n, "", fixture.HLSIndex).Body; strings.Count(index, "STREAM-INF") != 2 {
			t.Errorf("got the live index\n%s\nwant both layers", index)
		}
	})
}

func TestClipReachesNow(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.WithDVR)
		n.CreateRoom(t, "", dvrRoom)
		video := fixture.NumberedVideo(0)
		fixture.HLSPublish(t, n, "demo", "", video)
		time.Sleep(17500 * time.Millisecond)
		sent := video.Sent()
		if frames := fixture.FrameNumbers(fixture.HLSGet(t, n, "", fixture.DVRClip+"?from=3s&to=now").Body); len(frames) == 0 || frames[len(frames)-1] < sent-2 {
			t.Errorf("got the frames %v, want those up to %d", runs(frames), sent)
		}
	})
}

func TestClipKeepsSoundBeforeThePicture(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.WithDVR)
		n.CreateRoom(t, "", dvrRoom)
		p := fixture.HLSPublish(t, n, "demo", "", fixture.HLSAudio())
		time.Sleep(20 * time.Second)
		p.Close()
		fixture.HLSPublish(t, n, "demo", "", fixture.NumberedVideo(0), fixture.HLSAudio())
		time.Sleep(30 * time.Second)
		start := fixture.DVRSpans(t, n)[0].From
		body := fixture.HLSGet(t, n, "", fixture.DVRClip+fixture.DVRRange(start.Add(2*time.Second), start.Add(40*time.Second))).Body
		movie, err := mp4.Read(strings.NewReader(body), int64(len(body)))
		if err != nil {
			t.Fatal(err)
		}
		sound := 0
		for _, s := range movie.Samples {
			sound += int(s.Track)
		}
		if sound < 38*50-1 || len(fixture.FrameNumbers(body)) < 15*30 {
			t.Errorf("got %d frames of audio and %d of video, want 38 s of sound, and the picture", sound, len(fixture.FrameNumbers(body)))
		}
	})
}
