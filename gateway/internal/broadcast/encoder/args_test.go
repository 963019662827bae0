package encoder

import (
	"errors"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
	"github.com/sluicemedia/sluice/internal/media/frames"
)

func validSpec() Spec {
	return Spec{
		Source: frames.Track{Kind: "video", Codec: frames.H264, Width: 1279, Height: 720},
		FPS:    30, Codec: frames.H264, Rungs: []Rung{{1280, 720, 2_500_000}, {640, 360, 700_000}},
	}
}

func TestValidate(t *testing.T) {
	if err := validSpec().Validate(); err != nil {
		t.Fatal(err)
	}
	for name, change := range map[string]func(*Spec){
		"audio":             func(s *Spec) { s.Source.Kind = "audio" },
		"source codec":      func(s *Spec) { s.Source.Codec = "h264 -i file" },
		"no size":           func(s *Spec) { s.Source.Height = 0 },
		"configuration":     func(s *Spec) { s.Source.Config = make([]byte, maxConfigSize+1) },
		"rotation":          func(s *Spec) { s.Source.Rotation = 45 },
		"codec":             func(s *Spec) { s.Codec = frames.AV1 },
		"no rate":           func(s *Spec) { s.FPS = 0 },
		"NaN":               func(s *Spec) { s.FPS = math.NaN() },
		"high rate":         func(s *Spec) { s.FPS = MaxFPS + 1 },
		"no rungs":          func(s *Spec) { s.Rungs = nil },
		"many rungs":        func(s *Spec) { s.Rungs = slices.Repeat(s.Rungs, maxRungs) },
		"odd side":          func(s *Spec) { s.Rungs[1].Width = 639 },
		"negative side":     func(s *Spec) { s.Rungs[1].Height = -2 },
		"upward":            func(s *Spec) { s.Rungs[0].Height = 722 },
		"no bit rate":       func(s *Spec) { s.Rungs[0].Bitrate = 0 },
		"negative interval": func(s *Spec) { s.KeyInterval = -1 },
		"negative start":    func(s *Spec) { s.Start = -1 },
	} {
		s := validSpec()
		change(&s)
		if !errors.Is(s.Validate(), ErrInvalid) {
			t.Errorf("%s: got %v, want ErrInvalid", name, s.Validate())
		}
	}
}

func TestSizeIsRefusedBeforeFFmpegRuns(t *testing.T) {
	for limit, want := range map[int]error{1279*720 - 1: ErrTooLarge, 1279 * 720: ffmpeg.ErrMissing} {
		l, _ := New(ffmpeg.New(ffmpeg.Off, nil), Config{MaxPixels: limit})
		if _, err := l.Start(t.Context(), validSpec()); !errors.Is(err, want) {
			t.Errorf("limit %d: got %v, want %v", limit, err, want)
		}
	}
}

func TestOperatorOptions(t *testing.T) {
	for _, tc := range []struct {
		encoder, args, codec string
		device               string
		want, unwanted       []string
	}{
		{
			"", "-preset fast -profile main -crf 30 -x264-params ref=2", frames.H264, "",
			[]string{"-c:v libx264", "-preset fast", "-profile main", "-crf 30", "scenecut=0:fps=30000/1000:keyint=infinite:ref=2"},
			[]string{"veryfast", "baseline"},
		},
		{
			"h264_vaapi", "-vaapi_device /dev/dri/renderD129", frames.H264, "-vaapi_device /dev/dri/renderD129",
			[]string{"-vf scale=640:360:out_range=tv,setsar=1,format=nv12,hwupload"},
			[]string{"yuv420p", "x264", "device"},
		},
		{"h264_other", "-filter:v format=nv12", frames.H264, "", []string{"-c:v h264_other", "setsar=1,format=nv12", "-bf 0"}, []string{"-preset", "-filter:v"}},
		{"h264_nvenc", "-preset p1", frames.VP8, "", []string{"-c:v libvpx", "-f ivf"}, []string{"p1", "nvenc"}},
	} {
		l, err := New(nil, Config{Encoder: tc.encoder, Args: tc.args})
		if err != nil {
			t.Fatal(err)
		}
		device, output := l.outputArgs(Video{Codec: tc.codec, Rung: Rung{640, 360, 700_000}, FPS: 30})
		got := strings.Join(output, " ")
		has := func(s string) bool { return strings.Contains(got, s) }
		if strings.Join(device, " ") != tc.device || slices.ContainsFunc(tc.unwanted, has) || slices.ContainsFunc(tc.want, func(s string) bool { return !has(s) }) {
			t.Errorf("%s %s: got %q and %s", tc.encoder, tc.args, device, got)
		}
	}
}

func TestInvalidConfig(t *testing.T) {
	for cfg, want := range map[Config]string{
		{Encoder: "-i"}:             "not the name",
		{Encoder: "libx264 -an"}:    "not the name",
		{Args: "-preset"}:           "no value",
		{Args: "-preset fast file"}: "not an option",
		{Args: "-b:v 1M"}:           "set by Sluice",
		{Args: "-i file"}:           "set by Sluice",
	} {
		if _, err := New(nil, cfg); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: got %v, want %q", cfg, err, want)
		}
	}
	for name, preset := range presets {
		if err := CheckArgs(preset); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestCost(t *testing.T) {
	s := Spec{Source: frames.Track{Codec: frames.H264, Width: 100, Height: 100}, FPS: 10, Rungs: []Rung{{Width: 100, Height: 100}, {Width: 50, Height: 50}}}
	// 125,000 pixels a second are encoded, and 100,000 decoded and scaled once.
	if got, want := (Speed{Encode: 500_000, Decode: 600_000, Device: 1_000_000}).Cost(s), (Cost{Cores: 0.5, Device: 0.125}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestOnlyVideoToolboxHasNoRateLimit(t *testing.T) {
	for name := range presets {
		isLimited := slices.ContainsFunc(commonOptions(name, Video{}), func(o option) bool { return o.name == "-maxrate" || o.name == "-bufsize" })
		if isLimited == (name == "h264_videotoolbox") {
			t.Errorf("%s: got a rate limit: %t", name, isLimited)
		}
	}
}
