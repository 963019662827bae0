// Package recordingtest generates media for recording tests, sends it as RTP with
// configurable clock errors, and checks the resulting files with ffmpeg.
package recordingtest

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/pion/rtp"
	"github.com/pion/rtp/codecs"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/media/bitstream"
)

// Clip is one second of media that is sent in a loop. Video has 30 frames, of which the
// first is the only keyframe; audio has 50.
type Clip struct {
	Codec  webrtc.RTPCodecCapability
	Frames [][]byte
	Color  bitstream.Color // if it is not zero, a Sender states it with the keyframe
}

// Picture is the size and the bit rate of video.
type Picture struct{ Width, Height, Kbps int }

// Sizes that are cheap to encode.
var (
	Small = Picture{160, 96, 100}
	Large = Picture{320, 192, 400}
)

var encoders = map[string]string{
	"H264": "libx264 -preset ultrafast -tune zerolatency -profile:v baseline -threads 1",
	"H265": "libx265 -preset ultrafast -tune zerolatency -x265-params log-level=error:scenecut=0:info=0",
	"VP8":  "libvpx -deadline realtime -cpu-used 8",
	"VP9":  "libvpx-vp9 -deadline realtime -cpu-used 8 -lag-in-frames 0",
	"AV1":  "libaom-av1 -usage realtime -cpu-used 8 -lag-in-frames 0",
	"opus": "libopus -ac 2 -b:a 32k",
	"PCMU": "pcm_mulaw -af aresample=8000,asetnsamples=160",
	"PCMA": "pcm_alaw -af aresample=8000,asetnsamples=160",
	"G722": "g722 -ar 16000",
}

// Video encodes a moving test pattern that flashes white in the middle of the second.
func Video(t testing.TB, codec string, p Picture) *Clip {
	t.Helper()
	source := fmt.Sprintf("testsrc2=s=%dx%d:r=30,noise=alls=20:allf=t,drawbox=c=white:t=fill:enable='between(n,15,17)'", p.Width, p.Height)
	return encode(t, codec, source, 30, "-pix_fmt", "yuv420p", "-g", "30", "-keyint_min", "30", "-b:v", fmt.Sprint(p.Kbps, "k"))
}

// Plain is like Video with one colour, such as "red", instead of the pattern. Its top left
// corner, an eighth of each side, is yellow.
func Plain(t testing.TB, codec string, p Picture, color string) *Clip {
	t.Helper()
	source := fmt.Sprintf("color=%s:s=%dx%d:r=30,drawbox=c=yellow:t=fill:w=iw/8:h=ih/8,drawbox=c=white:t=fill:enable='between(n,15,17)'", color, p.Width, p.Height)
	return encode(t, codec, source, 30, "-pix_fmt", "yuv420p", "-g", "30", "-keyint_min", "30", "-sc_threshold", "0", "-b:v", fmt.Sprint(p.Kbps, "k"))
}

// Audio encodes silence with a beep that begins with the flash of Video.
func Audio(t testing.TB, codec string) *Clip {
	t.Helper()
	return encode(t, codec, "aevalsrc='0.8*sin(2*PI*1000*t)*between(t,0.5,0.6)':s=48000", 50)
}

// Tone encodes a continuous tone as Opus.
func Tone(t testing.TB) *Clip {
	t.Helper()
	return encode(t, "opus", "sine=f=440:r=48000", 50)
}

func encode(t testing.TB, codec, source string, count int, args ...string) *Clip {
	t.Helper()
	file := filepath.Join(t.TempDir(), "data")
	list := FFmpeg(t, slices.Concat(
		[]string{"-v", "error", "-f", "lavfi", "-i", source, "-t", "1.1", "-map", "0", "-c"}, strings.Fields(encoders[codec]), args,
		[]string{"-f", "tee", "[f=data]" + file + "|[f=framecrc]pipe:1"})...)
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	c := &Clip{Codec: capability(codec)}
	for _, row := range rows(list)[:count] {
		size, err := strconv.Atoi(row[4])
		if err != nil {
			t.Fatal(err)
		}
		c.Frames, data = append(c.Frames, data[:size:size]), data[size:]
	}
	return c
}

// FakeVideo returns H264 or VP8 with valid headers and undecodable data, without
// running ffmpeg. H264 has the size Large unless p is Small.
func FakeVideo(codec string, p Picture) *Clip {
	key, delta := []byte{0, 0, 0, 0x9d, 1, 0x2a, byte(p.Width), byte(p.Width >> 8), byte(p.Height), byte(p.Height >> 8)}, []byte{1, 0, 0}
	if codec == "H264" {
		size := []byte{0x05, 0x06, 0x64} // 20 by 12 macroblocks
		if p.Width == Small.Width {
			size = []byte{0x0a, 0x36, 0x40} // 10 by 6
		}
		key = slices.Concat([]byte{0, 0, 0, 1, 0x67, 0x42, 0xe0, 0x1f, 0xda}, size, []byte{0, 0, 0, 1, 0x68, 0xce, 0x3c, 0x80, 0, 0, 0, 1, 0x65, 0x88})
		delta = []byte{0, 0, 0, 1, 0x41, 0x9a}
	}
	c := &Clip{Codec: capability(codec)}
	for n := range 30 {
		c.Frames = append(c.Frames, slices.Concat(key, bytes.Repeat([]byte{byte(0x80 + n)}, p.Kbps*1000/8/30)))
		key = delta
	}
	return c
}

// FakeAudio is like FakeVideo for Opus.
func FakeAudio() *Clip {
	c := &Clip{Codec: capability("opus")}
	for n := range 50 {
		c.Frames = append(c.Frames, bytes.Repeat([]byte{0xfc, byte(0x80 + n)}, 20))
	}
	return c
}

func capability(codec string) webrtc.RTPCodecCapability {
	switch codec {
	case "opus":
		return webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeOpus, ClockRate: 48000, Channels: 2}
	case "PCMU", "PCMA", "G722":
		return webrtc.RTPCodecCapability{MimeType: "audio/" + codec, ClockRate: 8000}
	}
	return webrtc.RTPCodecCapability{MimeType: "video/" + codec, ClockRate: 90000}
}

// Kind returns "audio" or "video".
func (c *Clip) Kind() string { return c.Codec.MimeType[:len("audio")] }

func (c *Clip) payloader() rtp.Payloader {
	switch c.Codec.MimeType {
	case webrtc.MimeTypeH264:
		return &codecs.H264Payloader{}
	case webrtc.MimeTypeH265:
		return &codecs.H265Payloader{}
	case webrtc.MimeTypeVP8:
		return &codecs.VP8Payloader{EnablePictureID: true}
	case webrtc.MimeTypeVP9:
		return &codecs.VP9Payloader{}
	case webrtc.MimeTypeAV1:
		return &codecs.AV1Payloader{}
	}
	return &codecs.OpusPayloader{} // a packet for each frame
}
