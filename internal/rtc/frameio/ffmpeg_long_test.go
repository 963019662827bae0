//go:build e2e && long

package frameio

import (
	"bytes"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pion/rtp"

	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/media/packet"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// ffmpegs returns the distribution's ffmpeg and the newer one by name.
func ffmpegs(t *testing.T) map[string]string {
	t.Helper()
	return map[string]string{"system": "/usr/bin/ffmpeg", "newer": recordingtest.Program(t)}
}

// queueSink passes a Sender's packets to a queue.
type queueSink struct {
	queue *packetQueue
	seq   uint64
}

func (s *queueSink) Packet(p *rtp.Packet) {
	s.seq++
	s.queue.Write(&packet.Packet{Seq: 1<<16 + s.seq, Timestamp: p.Timestamp, Marker: p.Marker, Payload: p.Payload, Arrived: time.Now()})
}

func (*queueSink) Report(uint64, uint32) {}

// assemble sends a clip as RTP, with timestamps that wrap, and returns its frames.
func assemble(t *testing.T, clip *recordingtest.Clip) []Frame {
	t.Helper()
	r, err := newReader(clip.Kind(), clip.Codec, func() {})
	if err != nil {
		t.Fatal(err)
	}
	s := recordingtest.Sender{Clip: clip, To: time.Second}
	s.Run(t.Context(), time.Now().Add(-time.Minute), &queueSink{queue: &r.queue})
	got := (&sender{Reader: r}).ready()
	if len(got) != len(clip.Frames) {
		t.Fatalf("got %d frames, want %d", len(got), len(clip.Frames))
	}
	return got
}

// convert passes frames through ffmpeg, from the time start on, and returns their times and the output.
func convert(t *testing.T, ffmpeg string, in []Frame, start int64, output string) (times []int64, out *bytes.Reader) {
	t.Helper()
	var stream, stderr bytes.Buffer
	w, err := NewMatroskaWriter(&stream, *in[0].Track)
	if err != nil {
		t.Fatal(err)
	}
	if in[0].Track.Kind == "video" {
		w.SetFrameRate(30)
	}
	for i, f := range in {
		times = append(times, start+(f.Time-in[0].Time)*1000/int64(in[0].Track.Rate))
		if err := w.Write(times[i], f.Key, f.Data); err != nil {
			t.Fatal(err)
		}
	}
	cmd := exec.CommandContext(t.Context(), ffmpeg, strings.Fields(
		"-v error -xerror -probesize 32 -analyzeduration 0 -fpsprobesize 0 -threads 1 -copyts -f matroska -i pipe:0 "+output+" pipe:1")...)
	cmd.Stdin, cmd.Stderr = &stream, &stderr
	b, err := cmd.Output()
	if err != nil || stderr.Len() > 0 {
		t.Fatalf("ffmpeg: %v\n%s", err, &stderr)
	}
	return times, bytes.NewReader(b)
}

func TestE2EVideoKeepsItsTimes(t *testing.T) {
	const keep = "-fps_mode passthrough -enc_time_base 1:1000 -threads 1 "
	for _, codec := range []string{frames.H264, frames.H265, frames.VP8, frames.VP9, frames.AV1} {
		t.Run(codec, func(t *testing.T) {
			t.Parallel()
			in := assemble(t, recordingtest.Video(t, codec, recordingtest.Small))
			for name, ffmpeg := range ffmpegs(t) {
				t.Run(name, func(t *testing.T) {
					const start = 1<<31 - 500 // FLV's time wraps in the middle of the clip
					var want []int64
					var r packetReader
					var out *bytes.Reader
					if codec == frames.VP9 {
						want, out = convert(t, ffmpeg, in, start, keep+"-c:v libvpx -deadline realtime -cpu-used 8 -lag-in-frames 0 -f ivf")
						r = NewIVFReader(out)
					} else {
						want, out = convert(t, ffmpeg, in, start, keep+"-c:v libx264 -preset ultrafast -tune zerolatency -f flv -flvflags no_duration_filesize")
						r = NewFLVReader(out)
					}
					packets, err := readAll(r)
					var got []int64
					for _, p := range packets {
						got = append(got, p.Millis)
					}
					if err != nil || !slices.Equal(got, want) || !packets[0].Key || packets[1].Key {
						t.Errorf("got times %v, %v, want %v with a keyframe first", got, err, want)
					}
				})
			}
		})
	}
}

func TestE2EAudioKeepsItsLength(t *testing.T) {
	for _, codec := range []string{frames.Opus, frames.PCMU, frames.PCMA, frames.G722} {
		t.Run(codec, func(t *testing.T) {
			t.Parallel()
			in := assemble(t, recordingtest.Audio(t, codec))
			for name, ffmpeg := range ffmpegs(t) {
				t.Run(name, func(t *testing.T) {
					const start = 10_000
					_, out := convert(t, ffmpeg, in, start, "-ar 48000 -c:a aac -aac_coder fast -f flv -flvflags no_duration_filesize")
					r := NewFLVReader(out)
					packets, err := readAll(r)
					var length time.Duration
					for _, f := range in {
						length += in[0].Track.Duration(f.Data)
					}
					want := int(length*48000/time.Second+1023)/1024 + 1 // the encoder adds a frame of delay
					if err != nil || len(packets) != want || packets[1].Millis != start || len(r.Config()) < 2 {
						t.Errorf("got %d frames, %v, want %d with the second at %d ms", len(packets), err, want, start)
					}
				})
			}
		})
	}
}
