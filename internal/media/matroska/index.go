package matroska

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/media/frames"
)

// maxPoints limits the index to 18 hours at one keyframe per second. Longer files have
// sparser seek points.
const maxPoints = 1 << 16

// index holds the seek points that are written at the end of a file. Writer and Reader
// compute it independently, with the same result.
type index struct {
	track       int // the track whose keyframes are seek points
	points      []point
	minInterval uint64 // least time between points, in ticks
	last        uint64 // latest time of any frame
}

type point struct {
	time   uint64 // in ticks
	offset int64  // of the cluster
}

// newIndex returns an index for the first video track, or for the first track if there
// is no video.
func newIndex(tracks []frames.Track) index {
	video := slices.IndexFunc(tracks, func(t frames.Track) bool { return t.Kind == "video" })
	return index{track: max(video, 0), minInterval: ticks(time.Second)}
}

func (x *index) add(cluster int64, track int, key bool, at time.Duration) {
	t := ticks(at)
	x.last = max(x.last, t)
	if !key || track != x.track || len(x.points) > 0 && t < x.points[len(x.points)-1].time+x.minInterval {
		return
	}
	if len(x.points) == maxPoints {
		for i := range maxPoints / 2 {
			x.points[i] = x.points[2*i]
		}
		x.points = x.points[:maxPoints/2]
		x.minInterval *= 2
	}
	x.points = append(x.points, point{t, cluster})
}

// appendCues appends the Cues element, unless there are no seek points.
func (x *index) appendCues(b []byte) []byte {
	if len(x.points) == 0 {
		return b
	}
	b, cues := beginChecked(b, idCues)
	for _, p := range x.points {
		b = appendCue(b, x.track+1, p.time, p.offset-segmentStart)
	}
	endChecked(b, cues)
	return b
}

// appendCue appends a CuePoint of cueSize bytes. time is in the file's ticks, and
// position is that of the cluster in the Segment.
func appendCue(b []byte, track int, time uint64, position int64) []byte {
	b = append(b, idCuePoint, 0x80|(cueSize-2))
	b = appendUint(b, idCueTime, time, 6)
	b = append(b, idCueTrackPositions, 0x80|11)
	b = appendUint(b, idCueTrack, uint64(track), 1)
	return appendUint(b, idCueClusterPosition, uint64(position), 6)
}

const cueSize = 2 + 8 + 2 + 11

// front returns the front of a closed file whose clusters end at the given offset and
// are followed by cues.
func (x *index) front(clusters int64, cues []byte) front {
	f := front{size: clusters + int64(len(cues)), duration: x.last}
	if len(cues) > 0 {
		f.cues = clusters
	}
	return f
}

// finish writes the index at the offset where the clusters end, and then the front.
// Players do not expect an index until the front refers to it.
func (x *index) finish(f File, clusters int64) error {
	cues := x.appendCues(nil)
	if _, err := f.WriteAt(cues, clusters); err != nil {
		return fmt.Errorf("matroska: write index: %w", errors.Join(err, f.Truncate(clusters)))
	}
	if _, err := f.WriteAt(x.front(clusters, cues).bytes(), 0); err != nil {
		return fmt.Errorf("matroska: write front: %w", err)
	}
	return nil
}
