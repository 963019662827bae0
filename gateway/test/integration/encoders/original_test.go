//go:build e2e

package encoders_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/bluenviron/mediacommon/v2/pkg/formats/fmp4"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/rtmp"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	aacformat "github.com/sluicemedia/sluice/internal/base/aac"
	"github.com/sluicemedia/sluice/internal/base/retry"
	"github.com/sluicemedia/sluice/internal/base/rtptime"
	"github.com/sluicemedia/sluice/internal/media/mp4"
	"github.com/sluicemedia/sluice/internal/test/camera"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

// aacFrame returns frame n. Some exceed a packet of WebRTC.
func aacFrame(n int) []byte { return append(make([]byte, n%4*450), frame(aac, n).Data...) }

// publishAAC sends H264 and AAC by RTMP.
func publishAAC(t *testing.T, n fixture.Node, key string, f aacformat.Format) {
	t.Helper()
	audio := &bridge.Format{Codec: bridge.AAC, Rate: f.Rate, Channels: f.Channels, Config: f.Config()}
	w, err := connect(t, n, key, audio, h264)
	if err != nil {
		t.Fatal(err)
	}
	var sending sync.WaitGroup
	t.Cleanup(sending.Wait)
	sending.Go(func() {
		for pictures, sounds := 0, 0; retry.Sleep(t.Context(), frameTime) == nil; pictures++ {
			picture := frame(h264, pictures)
			_ = w.Write(picture) // the outputs notice
			for at := time.Duration(sounds) * f.FrameDuration(); at <= picture.PTS; at += f.FrameDuration() {
				_ = w.Write(bridge.Frame{Format: audio, PTS: at, DTS: at, Data: aacFrame(sounds)})
				sounds++
			}
		}
	})
}

// pullAAC is like publishAAC for a camera.
func pullAAC(r fixture.Room, f aacformat.Format) {
	device := camera.Numbered(sim.ClientEnv(r.T))
	device.Audio = camera.Track{RTPMap: fmt.Sprintf("MPEG4-GENERIC/%d/%d", f.Rate, f.Channels), Interval: f.FrameDuration(), Frame: func(n int) []byte {
		data := aacFrame(n)
		return append([]byte{0, 16, byte(len(data) >> 5), byte(len(data) << 3)}, data...)
	}}
	r.Call("", "PUT", "/v1/rooms/demo/sources/main", admin, `{"url":"`+device.Start(r.T)+`"}`)
}

// pushedAudio adds a destination that takes one connection. The result returns its audio so far,
// which must have the format.
func pushedAudio(r fixture.Room, format aacformat.Format) func() [][]byte {
	l, err := sim.ClientEnv(r.T).ListenTCP("127.0.0.1:0")
	if err != nil {
		r.T.Fatal(err)
	}
	received := make(chan bridge.Frame, 1<<13)
	go func() {
		defer l.Close()
		c, _ := l.Accept()
		r.T.Cleanup(func() { c.Close() })
		e, _ := rtmp.Handshake(c)
		stream, _ := e.Accept()
		for f, err := stream.Read(); err == nil; f, err = stream.Read() {
			if !f.Format.Video {
				received <- f
			}
		}
	}()
	r.Call("", "PUT", "/v1/rooms/demo/destinations/out", admin, `{"url":"rtmp://`+l.Addr().String()+`/live/key"}`)
	return func() (all [][]byte) {
		for range len(received) {
			f := <-received
			if !bytes.Equal(f.Format.Config, format.Config()) {
				r.T.Fatalf("the destination got %+v, want %+v", f.Format, format)
			}
			all = append(all, f.Data)
		}
		return all
	}
}

// hlsAudio follows the audio rendition for a time, and returns its frames.
func hlsAudio(r fixture.Room, format aacformat.Format, length time.Duration) (all [][]byte) {
	get := func(path string) string { return fixture.HLSGet(r.T, r.Node, "", path).Body }
	index := get(fixture.HLSIndex + fixture.HLSKey(r, viewer, ""))
	path, seen := fixture.HLSRenditions("demo", index)[0], map[string]bool{}
	for end := time.Now().Add(length); time.Now().Before(end); time.Sleep(time.Second) {
		list := fixture.HLSParse(path, get(path))
		var init fmp4.Init
		if err := init.Unmarshal(strings.NewReader(get(list.Init))); err != nil || int(init.Tracks[0].TimeScale) != format.Rate ||
			!strings.Contains(index, fmt.Sprintf(`CHANNELS="%d"`, format.Channels)) {
			r.T.Fatalf("got %v, %+v and\n%s\nwant %+v", err, init.Tracks, index, format)
		}
		for _, segment := range slices.DeleteFunc(list.Segments, func(s string) bool { return seen[s] }) {
			seen[segment] = true
			var parts fmp4.Parts
			if err := parts.Unmarshal([]byte(get(segment))); err != nil {
				r.T.Fatal(err)
			}
			for _, part := range parts {
				for _, s := range part.Tracks[0].Samples {
					all = append(all, s.Payload)
				}
			}
		}
	}
	return all
}

// recordedAudio ends the room's recording, which must be one part, and returns its audio.
func recordedAudio(r fixture.Room, format aacformat.Format) (all [][]byte) {
	r.Set(`{"record":"off"}`)
	client := fixture.RecordingClient{T: r.T, Node: r.Node, Token: "record-key-1"}
	list := client.Await("the recording is finished", fixture.AllEnded)
	if len(list) != 1 || len(list[0].Parts) != 1 || !list[0].Complete {
		r.T.Fatalf("got %+v, want one complete part", list)
	}
	file := client.Do(200, "GET", "/v1/recordings/"+list[0].ID+"/file", "").Body
	movie, err := mp4.Read(strings.NewReader(file), int64(len(file)))
	if err != nil || len(movie.Tracks) != 2 || !bytes.Equal(movie.Tracks[1].Config, format.Config()) {
		r.T.Fatalf("got %v and %+v, want video and %+v", err, list[0].Parts, format)
	}
	for _, s := range movie.Samples {
		if s.Track == 1 {
			all = append(all, []byte(file[s.Offset:][:s.Size]))
		}
	}
	return all
}

// wantRuns requires that each frame is silence or unchanged, and that the latter form runs without
// a missing frame, of at least the given lengths.
func wantRuns(t *testing.T, output string, all [][]byte, format aacformat.Format, want ...time.Duration) {
	t.Helper()
	var runs []time.Duration
	next := -1
	for _, data := range all {
		if bytes.Equal(data, format.Silence()) {
			next = -1
			continue
		}
		n := gatewaytest.FrameNumber(data)
		if !bytes.Equal(data, aacFrame(n)) {
			t.Fatalf("%s: frame %d has changed", output, n)
		}
		if n != next {
			runs = append(runs, 0)
		}
		next = n + 1
		runs[len(runs)-1] += format.FrameDuration()
	}
	if !slices.EqualFunc(runs, want, func(got, want time.Duration) bool { return got >= want }) {
		t.Errorf("%s: got runs of %v, want at least %v", output, runs, want)
	}
}

// The node has no ffmpeg.
func TestAACPassesUnchanged(t *testing.T) {
	t.Parallel()
	for _, format := range []aacformat.Format{{Rate: 44100, Channels: 1}, {Rate: 44100, Channels: 2}, {Rate: 48000, Channels: 1}, {Rate: 48000, Channels: 2}} {
		for _, protocol := range []string{"rtmp", "rtsp"} {
			t.Run(fmt.Sprint(protocol, format), func(t *testing.T) {
				sim.Run(t, func(t *testing.T) {
					r := fixture.StartRoom(t, fixture.WithRecording, fixture.WithDialLoopback)
					r.Set(`{"record":"auto","hls":true}`)
					pushed := pushedAudio(r, format)
					if protocol == "rtmp" {
						publishAAC(t, r.Node, r.StreamKey().Secret, format)
					} else {
						pullAAC(r, format)
					}
					time.Sleep(time.Second)
					wantRuns(t, "HLS", hlsAudio(r, format, 33*time.Second), format, 30*time.Second)
					wantRuns(t, "destination", pushed(), format, 30*time.Second)
					wantRuns(t, "recording", recordedAudio(r, format), format, 30*time.Second)
					r.WantText(r.Call("", "GET", "/v1/rooms/demo/publications", admin, ""),
						fmt.Sprintf(`"original":{"codec":"AAC","sample_rate":%d,"channels":%d,"converting":false}`, format.Rate, format.Channels))
				})
			})
		}
	}
}

// Without ffmpeg, the Opus is silence.
func TestCutsAndMutesKeepTheFormat(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		r, format := fixture.StartRoom(t, fixture.WithDialLoopback), aacformat.Format{Rate: 44100, Channels: 1}
		r.Set(`{"hls":true}`)
		pushed := pushedAudio(r, format)
		publishAAC(t, r.Node, r.StreamKey().Secret, format)
		time.Sleep(time.Second)
		publish(t, r.Node, "guest/"+r.StreamKey().Secret, opus, h264)
		var directing sync.WaitGroup
		directing.Go(func() {
			for _, step := range [][3]string{
				{"", admin, `{"program_audio":"guest"}`},
				{"", admin, `{"program_audio":null}`},
				{"/publications/main", "moderate-key", `{"muted":{"audio":true}}`},
				{"/publications/main", "moderate-key", `{"muted":{"audio":false}}`},
			} {
				time.Sleep(4 * time.Second)
				r.Call("", "PATCH", "/v1/rooms/demo"+step[0], step[1], step[2])
			}
		})
		const run = 4*time.Second - 100*time.Millisecond
		wantRuns(t, "HLS", hlsAudio(r, format, 24*time.Second), format, run, run, run)
		wantRuns(t, "destination", pushed(), format, run, run, run)
		directing.Wait()
	})
}

func TestOriginalFollowsTheRoom(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		c, format := startCluster(t, fixture.WithRecording), aacformat.Format{Rate: 48000, Channels: 2}
		c.Set(`{"record":"auto"}`)
		publishAAC(t, c.nodes[1], c.StreamKey().Secret, format)
		time.Sleep(5 * time.Second)
		c.Call("", "POST", "/v1/nodes/self/drain", admin, `{"deadline":"2m"}`)
		time.Sleep(15 * time.Second)
		c.WantText(c.Call("", "GET", "/v1/nodes/self/drain", admin, ""), `"drained"`)
		all := recordedAudio(fixture.Room{T: t, Node: c.nodes[1]}, format)
		sound := slices.DeleteFunc(all, func(data []byte) bool { return bytes.Equal(data, format.Silence()) })
		if got := time.Duration(len(sound)) * format.FrameDuration(); (got - 20*time.Second).Abs() > 100*time.Millisecond {
			t.Errorf("got %v of sound, want 20 s", got)
		}
	})
}

// The encoder's clock loses 3.6 s in the hour. Nothing reads the stream meanwhile.
func TestUnwatchedOriginalKeepsTheVideoClock(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		r := fixture.StartRoom(t)
		format := aacformat.Format{Rate: 8000, Channels: 1} // for few frames
		audio := &bridge.Format{Codec: bridge.AAC, Rate: format.Rate, Channels: format.Channels, Config: format.Config()}
		w, err := connect(t, r.Node, r.StreamKey().Secret, audio, h264)
		if err != nil {
			t.Fatal(err)
		}
		step := format.FrameDuration()
		for n := range int(time.Hour / step) {
			for _, f := range []bridge.Frame{frame(audio, n), frame(h264, n)} {
				f.PTS, f.DTS = time.Duration(n)*step, time.Duration(n)*step
				if err := w.Write(f); err != nil {
					t.Fatal(err)
				}
			}
			time.Sleep(step + step/1000)
		}
		follower, err := r.Node.Rooms().Follow("demo")
		if err != nil {
			t.Fatal(err)
		}
		defer follower.Close()
		offer := follower.Offers()[0]
		sound, reported, _ := offer.Original.Moment(time.Now())
		picture, _, _ := offer.Tracks[0].Moment(time.Now())
		if offset := rtptime.Duration(int64(sound), int64(format.Rate)) - rtptime.Duration(int64(picture), 90000); !reported || offset.Abs() > maxSyncError {
			t.Errorf("got the original's clock %v ahead of the video's (reported: %t), want at most %v", offset, reported, maxSyncError)
		}
	})
}
