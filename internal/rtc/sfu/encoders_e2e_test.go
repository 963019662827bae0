//go:build e2e && long

package sfu

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/pion/rtp"
	"github.com/pion/rtp/codecs"

	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// TestE2EEncoders checks keyframes and causes against two seconds from real encoders, which
// are asked for a keyframe each second.
func TestE2EEncoders(t *testing.T) {
	const (
		x264 = "libx264 -preset veryfast -x264-params scenecut=0:aud=1:bframes=0"
		x265 = "libx265 -preset ultrafast -x265-params log-level=error:pools=none:scenecut=0:repeat-headers=1"
		svt  = "libsvtav1 -preset 12 -b:v 100k -svtav1-params lp=1"
	)
	t.Setenv("SVT_LOG", "1")
	for _, tt := range []struct {
		name, codec, options string
		keyframes            int
		want                 Trouble
	}{
		{"H264 High", "H264", x264 + ":slices=3", 2, ""},
		{"H264 with filler data", "H264", x264 + ":nal-hrd=cbr -b:v 2M -maxrate 2M -bufsize 200k", 2, ""},
		{"H264 intra refresh", "H264", x264 + ":intra-refresh=1:ref=1", 1, ""},
		{"H264 open GOP", "H264", x264 + ":open-gop=1:bframes=2:b-adapt=0", 1, BFrames},
		{"H265 defaults", "H265", x265, 2, BFrames},
		{"H265 temporal layers, 10 bits", "H265", x265 + ":temporal-layers=3 -pix_fmt yuv444p10le", 2, BFrames},
		{"H265 CRA without B-frames", "H265", x265 + ":bframes=0:aud=1:hash=1", 2, ""},
		{"VP9", "VP9", "libvpx-vp9 -deadline realtime -cpu-used 8", 2, ""},
		{"AV1 random access", "AV1", svt, 2, ""},
		{"AV1 low delay", "AV1", svt + ":pred-struct=1:rc=2", 2, ""},
		{"AV1 from libaom", "AV1", "libaom-av1 -cpu-used 8 -lag-in-frames 0", 2, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			in := newStream(t, tt.codec)
			payloader := map[string]rtp.Payloader{
				"H264": &codecs.H264Payloader{DisableStapA: true}, "H265": &codecs.H265Payloader{},
				"VP9": &codecs.VP9Payloader{FlexibleMode: true}, "AV1": packetPerOBU{},
			}[tt.codec]
			for n, frame := range encodeFrames(t, tt.options) {
				in.frame(uint32(n)*3000, payloader.Payload(300, frame)...)
			}
			if got := strings.Fields(keys(in.live.packets())); len(got) != tt.keyframes {
				t.Errorf("got the keyframes %v, want %d", got, tt.keyframes)
			}
			wantTrouble(t, "publisher", in.claim.Diagnose(time.Now()), tt.want)
		})
	}
}

func encodeFrames(t *testing.T, options string) (frames [][]byte) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "data")
	list := recordingtest.FFmpeg(t, slices.Concat(
		strings.Fields("-v error -f lavfi -i testsrc2=s=160x96:r=25 -t 2 -map 0 -g 25 -keyint_min 25 -c:v "+options),
		[]string{"-f", "tee", "[f=data]" + file + "|[f=framecrc]pipe:1"})...)
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(list) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		size, err := strconv.Atoi(strings.TrimSpace(strings.Split(line, ",")[4]))
		if err != nil {
			t.Fatal(err)
		}
		frames, data = append(frames, data[:size]), data[size:]
	}
	return frames
}

// packetPerOBU starts a packet for each OBU, as OBS does for frames.
type packetPerOBU struct{}

func (packetPerOBU) Payload(mtu uint16, unit []byte) (payloads [][]byte) {
	for len(unit) > 0 {
		size, n := binary.Uvarint(unit[1:])
		end := 1 + n + int(size)
		payloads, unit = append(payloads, new(codecs.AV1Payloader).Payload(mtu, unit[:end])...), unit[end:]
	}
	return payloads
}
