package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
	"github.com/sluicemedia/sluice/internal/base/osfile"
	"github.com/sluicemedia/sluice/internal/base/printable"
	"github.com/sluicemedia/sluice/recording"
	"github.com/sluicemedia/sluice/recording/compose"
)

// composeCmd holds the flags of `sluice recording compose`.
type composeCmd struct {
	Dir    string `arg:"" help:"A directory with recording.json and the files of its parts, such as 0.mp4."`
	Layout string `default:"grid" enum:"grid,speaker" env:"-" help:"grid, or speaker for a large picture of the active speaker."`
	To     string `default:"composite.mp4" placeholder:"FILE" env:"-" help:"File to write. It must not exist."`
	FFmpeg string `name:"ffmpeg" placeholder:"PATH" env:"SLUICE_FFMPEG" help:"The ffmpeg program. Empty: the one in PATH."`

	MaxPixels uint32 `name:"transcode-max-pixels" default:"8847360" placeholder:"N" env:"SLUICE_TRANSCODE_MAX_PIXELS" help:"Largest video to show, as width times height."`
}

func composeRecording(ctx context.Context, out *strings.Builder, cmd composeCmd, progress *progress) (err error) {
	m, err := readComposable(cmd.Dir)
	if err != nil {
		return err
	}
	if _, err := os.Lstat(cmd.To); err == nil {
		return fmt.Errorf("%s already exists: choose another name with --to", cmd.To)
	}
	work, err := os.MkdirTemp(filepath.Dir(cmd.To), ".compose-")
	if err != nil {
		return fmt.Errorf("write to the directory of --to: %w", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(work)) }()
	shown := -1
	result, err := (&compose.Composer{FFmpeg: ffmpeg.New(cmd.FFmpeg, nil).WithMaxPixels(int(cmd.MaxPixels))}).Compose(ctx, recording.ComposeJob{
		Parts: m.Parts, Layout: recording.Layout(cmd.Layout), Dir: cmd.Dir, Work: work, CheckSpace: func() error { return nil },
		Progress: func(done float64) {
			if percent := int(100 * done); percent != shown {
				shown = percent
				progress.show(fmt.Sprintf("composing: %d%%", percent))
			}
		},
	})
	if err == nil {
		err = osfile.Rename(result.Path, cmd.To)
	}
	if err == nil {
		fmt.Fprintf(out, "%s: %dx%d, %s\n", cmd.To, result.Width, result.Height, millis(result.Duration))
		for _, item := range result.Omitted {
			fmt.Fprintf(out, "omitted: %s\n", printable.String(item))
		}
	}
	return err
}

// readComposable reads the manifest in dir, and checks that the files of its parts are there.
func readComposable(dir string) (recording.Manifest, error) {
	m, err := recording.ReadManifest(dir)
	if errors.Is(err, os.ErrNotExist) || err == nil && len(m.Parts) == 0 {
		return m, fmt.Errorf("%s has no finished recording: save GET /v1/recordings/{id} there as recording.json once it is ready", dir)
	} else if err != nil {
		return m, err
	}
	for i := range m.Parts {
		p := &m.Parts[i]
		if info, err := os.Stat(filepath.Join(dir, p.File)); err != nil || info.Size() != p.Bytes {
			return m, fmt.Errorf("%s is missing or does not have %d bytes: save GET /v1/recordings/%s/files/%d under that name",
				printable.String(filepath.Join(dir, p.File)), p.Bytes, m.ID, p.N)
		}
	}
	return m, nil
}

// compositeText describes a composite, which may be nil, for a list.
func compositeText(c *recording.Composite) string {
	if c == nil {
		return "-"
	}
	return printable.String(string(c.State))
}
