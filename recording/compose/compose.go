// Package compose renders the parts of a recording as one MP4 file, with ffmpeg.
//
// It mixes the audio first, which also tells who speaks when. From that and the manifest it
// plans scenes: spans of at most a minute in which the layout does not change. One ffmpeg
// encodes each scene, and a last one joins them and adds the audio. So the cost of a process
// does not grow with the recording, and a job resumes at the first scene that has no file.
//
// ffmpeg's arguments hold only numbers, constants and the paths of files. Names are drawn
// into an image here.
package compose

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"sync/atomic"

	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
	"github.com/sluicemedia/sluice/recording"
)

// The shares of a job's progress at which its steps end.
const audioDone, videoDone = 0.1, 0.98

// Composer implements recording.Composer.
type Composer struct {
	// FFmpeg should be a Tool of its own: a composite gives way to live media, so its CPU time
	// must not count as load.
	FFmpeg *ffmpeg.Tool

	spare atomic.Pointer[func() float64]
}

// LimitCPU keeps jobs, running ones included, to the number of cores that spare returns at the time.
func (c *Composer) LimitCPU(spare func() float64) { c.spare.Store(&spare) }

// spareCores returns how many cores a job may use now.
func (c *Composer) spareCores() float64 {
	if spare := c.spare.Load(); spare != nil {
		return (*spare)()
	}
	return float64(runtime.NumCPU())
}

// Check returns an error if ffmpeg is missing or lacks an encoder.
func (c *Composer) Check(ctx context.Context) error {
	_, err := c.probe(ctx)
	return err
}

func (c *Composer) probe(ctx context.Context) (ffmpeg.Info, error) {
	info, err := c.FFmpeg.Probe(ctx)
	if err != nil {
		return info, err
	}
	for _, name := range []string{"libx264", "aac"} {
		if !info.HasEncoder(name) {
			return info, fmt.Errorf("ffmpeg %s lacks the encoder %s", info.Version, name)
		}
	}
	return info, nil
}

// job is one call of Compose.
type job struct {
	*Composer
	recording.ComposeJob
	*timeline
	info ffmpeg.Info
	// copies names the parts whose video is read from a copy.
	copies     map[*source]string
	copyErrors map[*source]error
	// omitted says why the video of a part is not shown, as a clause that follows "which".
	omitted  map[*source]string
	progress float64 // the highest so far
}

// Compose renders a composite. It reuses the files that an interrupted call has left in spec.Work.
func (c *Composer) Compose(ctx context.Context, spec recording.ComposeJob) (out recording.Rendering, err error) {
	j := &job{Composer: c, ComposeJob: spec, copies: make(map[*source]string), copyErrors: make(map[*source]error), omitted: make(map[*source]string)}
	j.info, err = c.probe(ctx)
	if err != nil {
		return out, err
	}
	j.timeline, err = newTimeline(spec.Parts)
	if err != nil {
		return out, err
	}
	j.omitTooLarge()
	audio, levels, err := j.mixAudio(ctx)
	if err != nil {
		return out, err
	}
	video, err := j.renderScenes(ctx, j.plan(spec.Layout, levels))
	if err != nil {
		return out, err
	}
	out = recording.Rendering{Path: filepath.Join(spec.Work, "joined.mp4"), Width: j.canvas.X, Height: j.canvas.Y, Duration: j.duration}
	for _, s := range j.sources {
		if why := j.omitted[s]; why != "" {
			out.Omitted = append(out.Omitted, fmt.Sprintf("video of part %d (%s), which %s", s.N, s.Publication, why))
		}
	}
	return out, j.join(ctx, video, audio, out.Path)
}

// omitTooLarge hides the videos that exceed the limit on pixels at any time.
func (j *job) omitTooLarge() {
	for _, s := range j.sources {
		if limit := j.FFmpeg.MaxPixels(); s.pixels() > limit {
			j.omitted[s] = fmt.Sprintf("has %dx%d pixels and exceeds --transcode-max-pixels (%d)", s.video.Width, s.video.Height, limit)
			for i := range s.slots {
				s.slots[i] = min(s.slots[i], noVideo)
			}
		}
	}
}

// join writes the scenes and the audio to one MP4 file, with its index first.
func (j *job) join(ctx context.Context, scenes []string, audio, to string) error {
	// The scenes have no B-frames, so a frame's number gives its time.
	args := fields("-f h264 -r %d -i %s -f mp4 -i", frameRate, ffmpeg.InputURL(0))
	args = append(args, fileURL(audio))
	args = append(args, fields("-map 0:v -map 1:a -c copy -video_track_timescale 90000 -movflags +faststart -f mp4")...)
	err := j.feed(ctx, "joining the scenes", append(args, fileURL(to)), func(w io.Writer) error {
		for _, name := range scenes {
			if err := copyFile(w, name); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	return syncFile(to)
}

// report passes on the progress of a step that covers the shares from and to of the job.
func (j *job) report(from, to float64, done, total int) {
	j.progress = max(j.progress, from+(to-from)*min(1, float64(done)/float64(max(1, total))))
	j.Progress(j.progress)
}

func copyFile(w io.Writer, name string) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	_, err = io.Copy(w, f)
	return errors.Join(err, f.Close())
}

func syncFile(name string) error {
	f, err := os.OpenFile(name, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

func exists(name string) bool {
	_, err := os.Stat(name)
	return err == nil
}
