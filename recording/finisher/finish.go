package finisher

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/base/osfile"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/media/matroska"
	"github.com/sluicemedia/sluice/internal/media/mp4"
	"github.com/sluicemedia/sluice/recording/spool"
)

// ErrNothing means that the spool files contain no usable frames.
var ErrNothing = errors.New("nothing was recorded")

// Formats of finished files.
const (
	formatMP4      = "mp4"
	formatWebM     = "webm"
	formatMatroska = "mkv"
)

// Job is the input of Finish.
type Job struct {
	Spools  []string      // paths, in the order of spool.List
	Dir     string        // output directory; files are named by part number and format, such as 0.mp4
	Started time.Time     // start of the recording; zero means the start of its first part
	Rejoin  time.Duration // a publisher that was absent for longer starts a new part
	Torn    spool.Reason  // reason to report for unterminated spool files; "" means spool.Killed
	// OnFrames, if not nil, is told of the frames that Finish holds in memory, as in spool.Read.
	OnFrames func(count int) error `json:"-"`
}

// Result is the output of Finish.
type Result struct {
	Parts []Part
	// Omitted describes recorded media that is in no part. It is nil if there is none.
	Omitted error
}

// Finish writes one file for each part. An error in one publisher's media does not
// affect the other parts. Finish returns ErrNothing if it wrote no part; any other
// error comes from the disk, ctx or job.OnFrames.
func Finish(ctx context.Context, job Job) (res Result, err error) {
	var files []*spool.File
	for _, name := range job.Spools {
		switch f, err := spool.Read(ctx, name, job.OnFrames); {
		case errors.Is(err, spool.ErrUnreadable):
			res.Omitted = errors.Join(res.Omitted, err)
		case err != nil:
			return res, err
		case slices.ContainsFunc(f.Streams, hasFrames):
			files = append(files, f)
		case f.Damages > 0, !f.Whole && job.Torn == spool.Damaged:
			res.Omitted = errors.Join(res.Omitted, fmt.Errorf("all of %s is damaged", filepath.Base(name)))
		}
	}
	alignLegs(files)
	for _, group := range group(files, job.Rejoin) {
		a := assemble(group, cmp.Or(job.Torn, spool.Killed))
		if job.Started.IsZero() {
			job.Started = time.Unix(0, int64(a.begin))
		}
		a.movie.Created = time.Unix(0, int64(a.begin))
		a.part.N, a.part.Start = len(res.Parts), a.movie.Created.Sub(job.Started).Milliseconds()
		switch err := a.write(ctx, group, job.Dir); {
		case err == nil:
			res.Parts = append(res.Parts, a.part)
		case ctx.Err() != nil || isDiskError(err):
			return res, err
		default:
			res.Omitted = errors.Join(res.Omitted, fmt.Errorf("%s: %w", a.part.Publication, err))
		}
	}
	if len(res.Parts) == 0 {
		return res, errors.Join(ErrNothing, res.Omitted)
	}
	return res, nil
}

func hasFrames(s *spool.Stream) bool {
	return len(s.Frames) > 0 && (s.Kind == spool.Audio || s.Kind == spool.Video)
}

func isDiskError(err error) bool {
	return errors.As(err, new(*os.PathError)) || errors.As(err, new(*os.LinkError))
}

// write writes the file of a part atomically.
func (a *assembly) write(ctx context.Context, files []*spool.File, dir string) error {
	if len(a.movie.Sources) >= math.MaxUint16 {
		return fmt.Errorf("finisher: %d spool files in one part", len(files))
	}
	for i, f := range files {
		source, err := osfile.Open(f.Name)
		if err != nil {
			return fmt.Errorf("finisher: %w", err)
		}
		defer func() { _ = source.Close() }() // it was only read
		a.movie.Sources[i] = source
	}
	format, write := a.container()
	if format == formatMP4 {
		if err := a.findConfigs(ctx); err != nil {
			return err
		}
	}
	a.part.Format, a.part.File = format, fmt.Sprintf("%d.%s", a.part.N, format)
	sum := newHasher(nil)
	err := spool.WriteFile(filepath.Join(dir, a.part.File), func(file io.Writer) error {
		return write(io.MultiWriter(checkWriter(ctx.Err), file, sum), &a.movie)
	})
	if err != nil {
		return fmt.Errorf("finisher: write %s: %w", a.part.File, err)
	}
	a.part.Seal = sum.finish()
	return nil
}

// container returns the most widely playable format that can hold the movie.
func (a *assembly) container() (format string, write func(io.Writer, *frames.Movie) error) {
	has := func(codecs ...string) bool {
		return slices.ContainsFunc(a.movie.Tracks, func(t frames.Track) bool { return slices.Contains(codecs, t.Codec) })
	}
	switch {
	case has(frames.PCMU, frames.PCMA, frames.G722), has(frames.AAC) && has(frames.VP8):
		return formatMatroska, matroska.Write
	case has(frames.VP8):
		return formatWebM, matroska.WriteWebM
	}
	return formatMP4, mp4.Write
}

// checkWriter discards its input and returns the function's error from each Write.
type checkWriter func() error

func (g checkWriter) Write(b []byte) (int, error) { return len(b), g() }
