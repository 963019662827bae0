package matroska

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/media/frames"
)

// Limits on clusters and cues. Finished files count in milliseconds, as the WebM
// container guidelines require.
const (
	maxClusterDuration = 5 * time.Second // longest cluster
	minClusterDuration = time.Second     // shortest cluster that a keyframe ends
	// maxCues keeps the index at the start of a long recording below 100 KB. Ten hours
	// have a seek point every nine seconds.
	maxCues = 4096
)

// webmCodecs lists the codecs that browsers play in WebM.
var webmCodecs = []string{frames.VP8, frames.VP9, frames.AV1, frames.Opus}

// Write writes a movie as Matroska, sequentially and with all tables before the frames,
// so that a partly downloaded file supports playback and seeking. Tracks without
// samples are omitted. Times are rounded to milliseconds; a frame that would collide
// with another of its track moves to the next millisecond. For video that begins late,
// see [frames.Movie.WithEarlyPictures].
func Write(w io.Writer, m *frames.Movie) error { return write(w, m, "matroska") }

// WriteWebM is like Write for WebM, which supports only VP8, VP9, AV1 and Opus.
func WriteWebM(w io.Writer, m *frames.Movie) error {
	for i, t := range m.Tracks {
		if !slices.Contains(webmCodecs, t.Codec) {
			return fmt.Errorf("matroska: track %d: WebM does not support %s", i, t.Codec)
		}
	}
	return write(w, m, "webm")
}

func write(w io.Writer, m *frames.Movie, docType string) error {
	p, err := newPlan(m.WithEarlyPictures())
	if err != nil {
		return err
	}
	head, err := p.head(docType)
	if err != nil {
		return err
	}
	out := bufio.NewWriterSize(w, 1<<18)
	if _, err := out.Write(head); err != nil {
		return fmt.Errorf("matroska: write: %w", err)
	}
	if err := p.writeClusters(out); err != nil {
		return err
	}
	if err := out.Flush(); err != nil {
		return fmt.Errorf("matroska: write: %w", err)
	}
	return nil
}

// plan is the assignment of a movie's samples to clusters.
type plan struct {
	movie    *frames.Movie // normalized
	track    int           // the track whose keyframes start clusters
	clusters []plannedCluster
	duration time.Duration
}

// plannedCluster describes a cluster to be written.
type plannedCluster struct {
	time   int64 // ms
	size   int   // of its body
	blocks int
	key    bool // it begins with a keyframe
}

func newPlan(m *frames.Movie) (*plan, error) {
	m, duration, err := normalize(m)
	if err != nil {
		return nil, err
	}
	p := &plan{movie: m, track: newIndex(m.Tracks).track, duration: duration}
	o := newOrder(m)
	for s := o.pop(); s != nil; s = o.pop() {
		p.add(s, m.Tracks[p.track].Kind == "video")
	}
	return p, nil
}

// add puts a sample into the last cluster or a new one.
func (p *plan) add(s *frames.Sample, video bool) {
	at := s.Time.Milliseconds()
	key := s.Key && int(s.Track) == p.track
	startNew := true
	if n := len(p.clusters); n > 0 {
		c := &p.clusters[n-1]
		lasted := time.Duration(at-c.time) * time.Millisecond
		// A reordered frame may have a time before the start of its cluster.
		startNew = lasted.Abs() >= maxClusterDuration || video && key && (!c.key || lasted >= minClusterDuration)
	}
	if startNew {
		p.clusters = append(p.clusters, plannedCluster{time: at, key: key, size: len(appendUint(nil, idTimestamp, 0, 8))})
	}
	c := &p.clusters[len(p.clusters)-1]
	c.blocks++
	var head [16]byte
	c.size += len(appendBlock(head[:0], 0, false, 0, int(s.Size))) + int(s.Size)
}

// head returns everything that precedes the clusters.
func (p *plan) head(docType string) ([]byte, error) {
	info := p.info(p.movie.Created)
	tracks, entries := beginElement(nil, idTracks)
	tracks, err := appendTracks(tracks, p.movie.Tracks, frameDurations(p.movie))
	if err != nil {
		return nil, err
	}
	endElement(tracks, entries)
	points, size := p.cuePoints()
	const seekHead = 8 + 3*seekEntry
	tracksAt := int64(seekHead + len(info))
	cuesAt := tracksAt + int64(len(tracks))
	clustersAt := cuesAt + int64(8+len(points)*cueSize)

	b := binary.BigEndian.AppendUint64(appendID(appendDocType(nil, docType), idSegment), 1<<56|uint64(clustersAt+size))
	b, seeks := beginElement(b, idSeekHead)
	b = appendSeek(b, idInfo, seekHead)
	b = appendSeek(b, idTracks, tracksAt)
	b = appendSeek(b, idCues, cuesAt)
	endElement(b, seeks)
	b = append(append(b, info...), tracks...)
	b, cues := beginElement(b, idCues)
	for _, c := range points {
		b = appendCue(b, p.track+1, c.time, clustersAt+c.offset)
	}
	endElement(b, cues)
	return b, nil
}

func (p *plan) info(created time.Time) []byte {
	b, info := beginElement(nil, idInfo)
	b = appendUint(b, idTimestampScale, uint64(time.Millisecond), 4)
	b = appendFloat(b, idDuration, float64(p.duration)/float64(time.Millisecond))
	if !created.IsZero() { // RFC 8794 section 7.6: nanoseconds since 2001
		b = appendUint(b, idDateUTC, uint64(created.Sub(time.Date(2001, 1, 1, 0, 0, 0, 0, time.UTC))), 8)
	}
	b = appendString(b, idMuxingApp, "Sluice")
	b = appendString(b, idWritingApp, "Sluice")
	endElement(b, info)
	return b
}

// cuePoints returns the seek points, with offsets from the first cluster, and the total
// size of the clusters.
func (p *plan) cuePoints() (cuePoints []point, size int64) {
	minInterval := (p.duration / maxCues).Milliseconds()
	for _, c := range p.clusters {
		if c.key && (len(cuePoints) == 0 || c.time-int64(cuePoints[len(cuePoints)-1].time) > minInterval) {
			cuePoints = append(cuePoints, point{uint64(c.time), size})
		}
		size += int64(4 + 8 + c.size)
	}
	return cuePoints, size
}

func (p *plan) writeClusters(w *bufio.Writer) error {
	var head, data []byte
	o := newOrder(p.movie)
	for _, c := range p.clusters {
		head = binary.BigEndian.AppendUint64(appendID(head[:0], idCluster), 1<<56|uint64(c.size))
		head = appendUint(head, idTimestamp, uint64(c.time), 8)
		for range c.blocks {
			s := o.pop()
			head = appendBlock(head, int(s.Track), s.Key, s.Time.Milliseconds()-c.time, int(s.Size))
			data = slices.Grow(data[:0], int(s.Size))[:s.Size]
			if n, err := p.movie.Sources[s.Source].ReadAt(data, s.Offset); n < len(data) {
				return fmt.Errorf("matroska: read sample at %s: %w", s.Time, err)
			}
			_, _ = w.Write(head) // errors are sticky, so the next Write reports this one
			if _, err := w.Write(data); err != nil {
				return fmt.Errorf("matroska: write: %w", err)
			}
			head = head[:0]
		}
	}
	return nil
}
