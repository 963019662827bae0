package compose

import (
	"context"
	"fmt"
	"image"
	"io"
	"path/filepath"
	"slices"

	"github.com/sluicemedia/sluice/internal/base/atomicfile"
)

// Scenes read some parts from a copy, which is no larger than the canvas and has frequent keyframes
// and few reference frames. Copies are made one at a time, so each may take all of a child's memory.

const (
	// maxSeekCost is how many times a part may be decoded in vain, from a keyframe to the start
	// of a scene, before a copy with more keyframes is cheaper.
	maxSeekCost = 4
	// maxScenePixels is the sum of the videos above which a scene reads the large ones from copies.
	// With 16 reference frames each, decoding that many takes about half of a child's memory.
	maxScenePixels = maxTiles * 1280 * 720
)

// planCopies chooses the parts to copy. It returns how many scenes show each part.
func (j *job) planCopies(scenes []scene) (uses map[*source]int) {
	uses = make(map[*source]int)
	for i := range scenes {
		pixels := 0
		for _, t := range scenes[i].videoTiles() {
			uses[t.source]++
			pixels += t.source.pixels()
		}
		if pixels > maxScenePixels {
			j.useCopies(&scenes[i], j.canvas.X*j.canvas.Y)
		}
	}
	for s, n := range uses {
		if n > 2*maxSeekCost*max(1, s.video.Keyframes) { // a seek decodes half of a keyframe interval
			j.useCopy(s)
		}
	}
	return uses
}

// useCopies chooses copies for the videos of a scene that have more than the given pixels. It
// reports whether that changes any.
func (j *job) useCopies(sc *scene, above int) (changed bool) {
	for _, t := range sc.videoTiles() {
		if t.source.pixels() > above && j.copies[t.source] == "" {
			j.useCopy(t.source)
			changed = true
		}
	}
	return changed
}

func (j *job) useCopy(s *source) {
	j.copies[s] = filepath.Join(j.Work, fmt.Sprintf("seekable-%d.mkv", s.N))
}

// makeCopies writes the copies that a scene lacks. One that ffmpeg has given up is not tried again.
func (j *job) makeCopies(ctx context.Context, sc *scene) error {
	for _, t := range sc.videoTiles() {
		s := t.source
		err := j.copyErrors[s]
		if to := j.copies[s]; err == nil && to != "" && !exists(to) {
			if err = j.copySeekable(ctx, s, to); isExit(ctx, err) {
				j.copyErrors[s] = err
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// copySeekable encodes the video of a part again, with frequent keyframes.
func (j *job) copySeekable(ctx context.Context, s *source, to string) error {
	size := unrotated(j.canvas, s.video.Rotation)
	if w, h := s.video.Width, s.video.Height; w > 1 && h > 1 {
		shrink := max(1, float64(w)/float64(size.X), float64(h)/float64(size.Y))
		size = image.Pt(max(2, int(float64(w)/shrink)&^1), max(2, int(float64(h)/shrink)&^1))
	}
	var aspect float64
	if s.hasAspects {
		aspect = 1 // the scenes apply them
	}
	args := slices.Concat([]string{"-copyts"}, j.videoInput(s), []string{"-vf", cutToMillis + "," + fit(size, aspect)},
		fields("-map 0:v:0 -fps_mode vfr -enc_time_base 1:1000 -c:v libx264 -preset superfast -crf 20 -bf 0 -g 60 -threads %d", encoderThreads()),
		fields("-f matroska"))
	// Written to a pipe, the file has no index. A seek then reads up to its target, which is fast without decoding.
	return atomicfile.Write(to, func(w io.Writer) error { return j.read(ctx, "adding keyframes to "+s.File, args, w) })
}
