package encoder

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
	"github.com/sluicemedia/sluice/internal/media/frames"
)

const vp8Encoder = "libvpx"

// decoders lists the usable decoders of each codec, best first. ffmpeg's own "av1"
// decoder works only with hardware.
var decoders = map[string][]string{
	frames.H264: {"h264", "libopenh264"},
	frames.H265: {"hevc"},
	frames.VP8:  {"vp8", "libvpx"},
	frames.VP9:  {"vp9", "libvpx-vp9"},
	frames.AV1:  {"libdav1d", "libaom-av1"},
}

// presets holds each known encoder's options for the baseline profile without delay, and
// for IDR pictures where keyframes are forced. A -vf follows the scaler.
var presets = map[string]string{
	"libx264":           "-preset veryfast -tune zerolatency -profile:v baseline -forced-idr 1",
	"libopenh264":       "-profile:v constrained_baseline -rc_mode bitrate -allow_skip_frames 0",
	"h264_nvenc":        "-preset p3 -tune ull -profile:v baseline -rc cbr -zerolatency 1 -delay 0 -rc-lookahead 0 -forced-idr 1",
	"h264_qsv":          "-vf format=nv12 -preset veryfast -profile:v baseline -async_depth 1 -look_ahead 0 -forced_idr 1",
	"h264_vaapi":        "-vaapi_device /dev/dri/renderD128 -vf format=nv12,hwupload -profile:v constrained_baseline -async_depth 1",
	"h264_videotoolbox": "-profile:v baseline -realtime 1",
	vp8Encoder:          "-deadline realtime -cpu-used 8 -lag-in-frames 0",
}

// deviceOptions apply to the whole process, and must not be repeated for each output.
var deviceOptions = []string{"-vaapi_device", "-qsv_device", "-init_hw_device", "-filter_hw_device"}

// DescribeEncoders says which of the encoders with default options an ffmpeg has.
func DescribeEncoders(info ffmpeg.Info) string {
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(presets)), func(name string) bool { return !info.HasEncoder(name) })
	return "it has " + cmp.Or(strings.Join(names, ", "), "no known encoder")
}

// inputArgs returns the options of a live Matroska input. Default probing would delay the
// first frame by seconds, and each decoder thread adds a frame of delay.
func inputArgs(decoder string, maxPixels int, url string) []string {
	return append(ffmpeg.PixelLimit(maxPixels),
		"-probesize", "32", "-analyzeduration", "0", "-fpsprobesize", "0", "-threads", "1", "-copyts", "-noautorotate",
		"-protocol_whitelist", "pipe", "-c:v", decoder, "-f", "matroska", "-i", url,
	)
}

// outputArgs returns the options of one output, and those of the encoder's device.
func (l *Local) outputArgs(v Video) (device, output []string) {
	name := l.encoderFor(v.Codec)
	preset, _ := parseOptions(presets[name]) // a test parses them all
	options := override(commonOptions(name, v), preset)
	format := []string{"-f", "ivf"}
	if v.Codec == frames.H264 {
		options = override(options, l.options)
		format = []string{"-f", "flv", "-flvflags", "no_duration_filesize"}
	}
	output = []string{"-c:v", name, "-fps_mode", "passthrough", "-enc_time_base", "1:1000"}
	for _, o := range options {
		switch {
		case slices.Contains(deviceOptions, o.key()):
			device = append(device, o.name, o.value)
		case o.key() == "-vf":
			output = append(output, "-vf", scaleFilter(v)+","+o.value)
		default:
			output = append(output, o.name, o.value)
		}
	}
	return device, slices.Concat(output, []string{"-flush_packets", "1"}, format)
}

// commonOptions returns the options that follow from v.
func commonOptions(encoder string, v Video) []option {
	// Hardware encoders store the interval in 16 bits.
	const rareKeyframes = 1<<15 - 1
	rate := strconv.Itoa(v.Bitrate)
	options := []option{
		{"-vf", "format=yuv420p"},
		{"-threads", strconv.Itoa(threads(v.Width, v.Height, v.FPS))},
		{"-b:v", rate},
		{"-maxrate", rate},
		{"-bufsize", rate},
		{"-bf", "0"},
		{"-g", strconv.Itoa(cmp.Or(v.KeyInterval, rareKeyframes))},
	}
	if v.ForceKeys != "" {
		options = append(options, option{"-force_key_frames", v.ForceKeys})
	}
	switch encoder {
	case "libx264":
		params := fmt.Sprintf("scenecut=0:fps=%d/1000", int(max(v.FPS, 1)*1000))
		if v.KeyInterval == 0 {
			params += ":keyint=infinite"
		}
		options = append(options, option{"-x264-params", params})
	case "h264_videotoolbox": // these slow it down, and can make it hang; it keeps to -b:v without them
		options = slices.DeleteFunc(options, func(o option) bool { return o.name == "-maxrate" || o.name == "-bufsize" })
	case vp8Encoder: // equal bounds select a constant rate, and no keyframes at scene changes
		options = append(options, option{"-minrate", rate}, option{"-keyint_min", strconv.Itoa(cmp.Or(v.KeyInterval, rareKeyframes))})
	}
	return options
}

// scaleFilter keeps the matrix for H264, which can state it, because a conversion takes CPU time.
func scaleFilter(v Video) string {
	color := ":out_range=tv"
	if v.Codec == frames.VP8 {
		color = ffmpeg.ToBT601("bicubic") // its only color (RFC 6386 section 9.2)
	}
	scale := fmt.Sprintf("scale=%d:%d%s,setsar=1", v.Width, v.Height, color)
	if v.Labels != "" {
		scale = v.Labels + "," + scale
	}
	if v.start == 0 {
		return scale
	}
	return fmt.Sprintf("trim=start=%d.%03d,%s", v.start/1000, v.start%1000, scale)
}

// threads returns one thread for each 720p30 stream's worth of pixels. More would cost
// CPU and quality, and fewer may not keep up.
func threads(width, height int, fps float64) int {
	return min(1+int(float64(width*height)*fps/(1280*720*35)), 8)
}

// isSoftware reports whether an encoder runs on the CPU. ffmpeg names those after their
// library, and the others after their hardware API.
func isSoftware(encoder string) bool { return strings.HasPrefix(encoder, "lib") }
