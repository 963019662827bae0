package compose

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/sluicemedia/sluice/internal/base/atomicfile"
	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
	"github.com/sluicemedia/sluice/internal/media/frames"
)

// seekMargin is how far before a scene frames are still scaled. It exceeds the shortest
// pause that a manifest lists.
const seekMargin = 1500

// Every scene has the same parameter sets, so that they can be joined as they are. The matrix is
// that of WebRTC's sources.
const sceneEncoder = "-c:v libx264 -preset veryfast -crf 23 -bf 0 -g 60 -pix_fmt yuv420p " +
	"-x264-params stitchable=1:colorprim=bt709:transfer=bt709:colormatrix=smpte170m"

// encoderThreads leaves half of the cores alone. More than four gain little at these sizes.
func encoderThreads() int { return min(max(runtime.GOMAXPROCS(0)/2, 1), 4) }

// renderScenes encodes the scenes that have no file yet, and returns the files of all.
func (j *job) renderScenes(ctx context.Context, scenes []scene) (files []string, err error) {
	uses := j.planCopies(scenes) // by the remaining scenes
	for i := range scenes {
		sc := &scenes[i]
		tiles := sc.videoTiles()
		name, err := j.renderScene(ctx, sc)
		if errors.Is(err, ffmpeg.ErrMemory) && j.useCopies(sc, 0) {
			name, err = j.renderScene(ctx, sc)
		}
		if isExit(ctx, err) && j.hideUndecodable(ctx, sc) {
			name, err = j.renderScene(ctx, sc)
		}
		if err != nil {
			return nil, err
		}
		files = append(files, name)
		j.report(audioDone, videoDone, sc.first+sc.frames, j.frames())
		for _, t := range tiles {
			uses[t.source]--
			if uses[t.source] == 0 && j.copies[t.source] != "" {
				_ = os.Remove(j.copies[t.source]) // it only frees the space early
			}
		}
	}
	return files, nil
}

// isExit reports whether ffmpeg itself gave up.
func isExit(ctx context.Context, err error) bool {
	_, ok := errors.AsType[*ffmpeg.ExitError](err)
	return ok && ctx.Err() == nil
}

// hideUndecodable renders each video of a failed scene alone, and takes it from those tiles for
// which that fails too, so that one broken publisher does not cost everyone the composite.
// It reports whether there were any.
func (j *job) hideUndecodable(ctx context.Context, sc *scene) (found bool) {
	for i, t := range sc.tiles {
		if !t.hasVideo {
			continue
		}
		name, err := j.renderScene(ctx, &scene{first: sc.first, frames: sc.frames, tiles: []tile{t}})
		if err == nil {
			_ = os.Remove(name) // it only frees the space early
		} else if isExit(ctx, err) {
			sc.tiles[i].hasVideo, found = false, true
			if j.omitted[t.source] == "" {
				why := "ffmpeg could not show"
				if errors.Is(err, ffmpeg.ErrMemory) {
					why = "needs more memory than ffmpeg may use"
				}
				j.omitted[t.source] = fmt.Sprintf("%s, first at %.1f s", why, float64(sc.start())/1000)
			}
		}
	}
	return found
}

func (s *scene) videoTiles() []tile {
	return slices.DeleteFunc(slices.Clone(s.tiles), func(t tile) bool { return !t.hasVideo })
}

// renderScene returns the file of a scene, which is raw H264.
func (j *job) renderScene(ctx context.Context, sc *scene) (string, error) {
	labelFile := filepath.Join(j.Work, "labels.png")
	args := j.sceneArgs(sc, labelFile)
	// The name covers all that decides the content, in case the node was upgraded during the job.
	key := sha256.Sum256(fmt.Append(nil, j.info.Version, sc.first, sc.hidden, len(sc.tiles), args))
	name := filepath.Join(j.Work, fmt.Sprintf("scene-%d-%x.h264", sc.first, key[:8]))
	if exists(name) {
		return name, nil
	}
	if err := j.makeCopies(ctx, sc); err != nil {
		return "", err
	}
	labels, err := drawLabels(j.canvas, sc)
	if err == nil {
		err = os.WriteFile(labelFile, labels, 0o600)
	}
	if err != nil {
		return "", err
	}
	return name, atomicfile.Write(name, func(w io.Writer) error {
		var count frameCounter
		what := fmt.Sprintf("rendering from %.1f s", float64(sc.start())/1000)
		err := j.read(ctx, what, args, io.MultiWriter(w, observer(func(b []byte) error {
			count.add(b)
			j.report(audioDone, videoDone, sc.first+count.frames, j.frames())
			return nil
		})))
		if err == nil && count.frames != sc.frames { // all later video would be out of sync
			err = fmt.Errorf("%s: ffmpeg wrote %d frames instead of %d", what, count.frames, sc.frames)
		}
		return err
	})
}

// sceneArgs returns ffmpeg's arguments for a scene, without the output.
func (j *job) sceneArgs(sc *scene, labelFile string) []string {
	args, ownPictures := []string{"-copyts"}, ffmpeg.PixelLimit(j.canvas.X*j.canvas.Y)
	var graph strings.Builder
	fmt.Fprintf(&graph, "color=c=%s:s=%dx%d:r=%d,format=yuv420p[b0];", hex(backgroundColor), j.canvas.X, j.canvas.Y, frameRate)
	tiles := sc.videoTiles()
	for i, t := range tiles {
		s := t.source
		at := sc.start() - s.start
		args = append(args, fields("-noaccurate_seek -seek_timestamp 1")...)
		if at > seekMargin {
			args = append(args, "-ss", fmt.Sprintf("%dms", at))
		}
		if name := j.copies[s]; name != "" {
			args = append(slices.Concat(args, ownPictures, fields("-noautorotate -threads 1 -f matroska -i")), fileURL(name))
		} else {
			args = append(args, j.videoInput(s)...)
		}
		// overlay shows the latest frame, which may be from before the scene.
		fmt.Fprintf(&graph, "[%d:v:0]select='key+gte(t,%d/1000)',%s,setpts=PTS-90*(%d)[t%[1]d];",
			i, s.lastFrameBefore(at)-seekMargin, cutToMillis, at+halfFrame)
		drawTile(&graph, i, &t)
	}
	fmt.Fprintf(&graph, "[b%d][%[1]d:v]overlay[v]", len(tiles))
	args = append(append(args, ownPictures...), "-f", "png_pipe", "-i", fileURL(labelFile), "-filter_complex", graph.String())
	return append(args, fields("-map [v] -r %d -frames:v %d %s -threads %d -f h264", frameRate, sc.frames, sceneEncoder, encoderThreads())...)
}

// input returns the arguments that open the file of a part.
func (j *job) input(s *source) []string {
	format := "matroska"
	if s.Format == "mp4" {
		format = "mp4"
	}
	return append(fields("-protocol_whitelist file -threads 1 -f %s -i", format), fileURL(filepath.Join(j.Dir, s.File)))
}

// videoInput is input for decoding the video. A change of size must not restart the filters, and
// the rotation is left to them, because ffmpeg's own would not follow such a change.
func (j *job) videoInput(s *source) []string {
	args := fields("-an -reinit_filter 0 -noautorotate")
	if s.video.Codec == frames.VP9 && j.info.HasDecoder("libvpx-vp9") { // the native decoder outputs every spatial layer
		args = append(args, "-c:v", "libvpx-vp9")
	}
	return append(args, j.input(s)...)
}

// frameCounter counts the frames of a raw H264 stream that has one slice in each.
type frameCounter struct {
	frames int
	tail   []byte // the last bytes, which may begin a start code
}

func (c *frameCounter) add(b []byte) {
	const nonIDR, idr = 1, 5
	data := append(c.tail, b...) //nolint:gocritic // tail is replaced below
	for rest := data; ; {
		_, after, found := bytes.Cut(rest, []byte{0, 0, 1})
		if !found || len(after) == 0 {
			break
		}
		if kind := after[0] & 0x1f; kind == nonIDR || kind == idr {
			c.frames++
		}
		rest = after
	}
	c.tail = append(data[:0], data[max(0, len(data)-3):]...)
}
