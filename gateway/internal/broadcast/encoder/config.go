package encoder

import (
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"strings"

	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
)

// Defaults of Config.
const (
	DefaultEncoder   = "libx264"
	DefaultMaxPixels = ffmpeg.DefaultMaxPixels
)

// Config holds the operator's settings. Zero values mean the defaults.
type Config struct {
	Node      string // for Job.Node
	Encoder   string // ffmpeg's name of the H264 encoder
	Args      string // "-option value" pairs, which replace or add to the encoder's defaults
	MaxPixels int    // largest source, as width times height
	Log       *slog.Logger
}

var (
	encoderName = regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9_-]{0,63}$`)
	optionName  = regexp.MustCompile(`^-[a-zA-Z][a-zA-Z0-9_:-]*$`)
)

// CheckName returns an error unless name can be Config.Encoder.
func CheckName(name string) error {
	if name != "" && !encoderName.MatchString(name) {
		return fmt.Errorf("%q is not the name of an encoder, such as libx264 or h264_nvenc", name)
	}
	return nil
}

// CheckArgs returns an error unless args can be Config.Args.
func CheckArgs(args string) error {
	_, err := parseOptions(args)
	return err
}

// option is an ffmpeg option with its value.
type option struct{ name, value string }

// key returns the name without its stream specifier and under one of its aliases.
func (o option) key() string {
	name, _, _ := strings.Cut(o.name, ":")
	if name == "-filter" {
		return "-vf"
	}
	return name
}

// parseOptions parses Config.Args.
func parseOptions(text string) (options []option, err error) {
	// These would change the streams, or give every rung the same size or rate.
	reserved := []string{"-i", "-f", "-map", "-c", "-codec", "-vcodec", "-b", "-vb", "-s", "-r", "-filter_complex", "-lavfi", "-fps_mode", "-vsync"}
	for pair := range slices.Chunk(strings.Fields(text), 2) {
		o := option{name: pair[0]}
		switch {
		case !optionName.MatchString(o.name):
			return nil, fmt.Errorf("%q is not an option: write pairs such as -preset fast", o.name)
		case slices.Contains(reserved, o.key()):
			return nil, fmt.Errorf("%s is set by Sluice and cannot be changed", o.name)
		case len(pair) < 2:
			return nil, fmt.Errorf("%s has no value", o.name)
		}
		o.value = pair[1]
		options = append(options, o)
	}
	return options, nil
}

// override returns options with each of changes replacing the option of its name, or
// added at the end.
func override(options, changes []option) []option {
	options = slices.Clone(options)
	for _, c := range changes {
		i := slices.IndexFunc(options, func(o option) bool { return o.key() == c.key() })
		switch {
		case i < 0:
			options = append(options, c)
		case c.key() == "-x264-params":
			options[i].value += ":" + c.value // a list, in which the last entry wins
		default:
			options[i] = c
		}
	}
	return options
}
