package finisher

import (
	"context"
	"fmt"
	"io"
	"sort"

	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/recording/spool"
)

// maxConfigs is the most sample entries that ffmpeg, and so Chromium, accepts in a track. The rest
// of a track with more stays under the last entry, with its parameter sets in the samples.
const maxConfigs = 1024

// maxConfigBytes limits their total size in the same way. One usually has 100 bytes, but can have 190 KB.
const maxConfigBytes = 4 << 20

// findConfigs lists where the configuration of the video changes, for MP4's sample entries. It also
// removes the parameter sets from H265 samples, as hvc1 requires (ISO/IEC 14496-15 section 8.4.1).
// Those of H264 stay, for players that read only the first entry.
func (a *assembly) findConfigs(ctx context.Context) error {
	m := &a.movie
	video := &m.Tracks[0]
	if video.Kind != spool.Video {
		return nil
	}
	type identity struct {
		width, height int
		config        string
	}
	known := make(map[identity]*frames.Track)
	describer, strip := frames.NewDescriber(video.Codec), video.Codec == frames.H265
	stripped, strippedSource := &excerpts{}, uint16(len(m.Sources))
	m.Sources = append(m.Sources, stripped)
	var size spool.Resize
	var data []byte
	var configBytes int
	for i, sizes := 0, a.sizes; i < len(m.Samples) && m.Samples[i].Track == 0; i++ {
		for ; len(sizes) > 0 && sizes[0].From <= i; sizes = sizes[1:] {
			size = sizes[0]
		}
		s := &m.Samples[i]
		if !s.Key && !strip {
			continue
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		data = append(data[:0], make([]byte, s.Size)...)
		if n, err := m.Sources[s.Source].ReadAt(data, s.Offset); n < len(data) {
			return fmt.Errorf("finisher: read frame %d: %w", i, err)
		}
		if t := describer.Describe(frames.Frame{Key: s.Key, Data: data}, size.Width, size.Height); t != nil {
			t.SetOuterColor(video.OuterColor()) // Chromium applies that of the last entry to all frames
			id := identity{t.Width, t.Height, string(t.Config)}
			if known[id] == nil && (len(known) == maxConfigs-1 || configBytes > maxConfigBytes) { // one is left for the track's own
				return nil
			} else if known[id] == nil {
				known[id] = t
				configBytes += len(t.Config)
			}
			m.Changes = append(m.Changes, frames.Change{From: i, To: known[id]})
		}
		if !strip {
			continue
		}
		begin, kept := stripped.size, 0
		for from, to := range describer.Sets() {
			stripped.add(m.Sources[s.Source], s.Offset+int64(kept), from-kept)
			kept = to
		}
		if kept > 0 {
			stripped.add(m.Sources[s.Source], s.Offset+int64(kept), len(data)-kept)
			s.Source, s.Offset, s.Size = strippedSource, begin, uint32(stripped.size-begin)
		}
	}
	return nil
}

// excerpts is a source that consists of ranges of other sources.
type excerpts struct {
	ranges []excerpt
	size   int64
}

type excerpt struct {
	source       io.ReaderAt
	offset, size int64 // in source
	start        int64 // in the excerpts
}

func (e *excerpts) add(source io.ReaderAt, offset int64, size int) {
	if size > 0 {
		e.ranges = append(e.ranges, excerpt{source, offset, int64(size), e.size})
		e.size += int64(size)
	}
}

// ReadAt implements io.ReaderAt.
func (e *excerpts) ReadAt(p []byte, at int64) (n int, err error) {
	first := sort.Search(len(e.ranges), func(i int) bool { return e.ranges[i].start+e.ranges[i].size > at })
	for _, r := range e.ranges[first:] {
		skip := at + int64(n) - r.start
		part := p[n:][:min(int64(len(p)-n), r.size-skip)]
		got, err := r.source.ReadAt(part, r.offset+skip)
		n += got
		if got < len(part) {
			return n, err
		}
		if n == len(p) {
			return n, nil
		}
	}
	return n, io.EOF
}
